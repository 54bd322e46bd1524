// Cooperative yielding: long work on an event loop's thread lets urgent work run in between.
//
// Code that runs once for each item of a large input calls yield_point. Every YIELD_POINTS calls, the thread's handler
// runs. The interrupted work is half done at that moment, so a handler must not change or free any of its data.
// Cost: a decrement. Threads: each has its own handler, and none at first. Handlers do not nest.
#pragma once

#define YIELD_POINTS 256

// Sets the calling thread's yield handler. With NULL, the thread does not yield.
void yield_set_handler(void (*handler)(void *user), void *user);
// Runs the thread's yield handler on every YIELD_POINTS-th call, unless the handler is already running.
void yield_point(void);
