// Marks calls that may keep a thread from its event loop for long, so that a watchdog does not take them for a hang.
// Every netlink request is one: it waits for a kernel lock that any program on the machine can hold for seconds.
//
// Threads: each has its own observer, and none at first. Marks may nest.
#pragma once

typedef void (*long_work_fn)(bool begins, void *user); // must leave errno as it is

// Sets the function that is called when long work begins and ends on this thread. NULL removes the observer.
void long_work_observe(long_work_fn observer, void *user);
void long_work_begin(void);
void long_work_end(void);
