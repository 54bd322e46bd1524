// The virtual clock, and the threads of all programs as fibers of one real thread.
//
// A fiber runs until it waits. The clock moves only when all of them wait. main() is a fiber, too, and has no process.
#pragma once

#include <stdint.h>

#define MS_US 1000ULL
#define SECOND_US 1000000ULL
#define NEVER UINT64_MAX

struct fiber;
struct process;

extern uint64_t world_us;
extern struct process *current_process; // NULL: the model itself runs

struct fiber *fiber_start(struct process *p, void (*run)(void *arg), void *arg);
void fiber_join(const struct fiber *f);

// A channel is any address on which both sides agree. False: the deadline had already come.
bool fiber_wait(const void *channel, uint64_t deadline_us);
void fiber_wake(const void *channel);
void fiber_sleep(uint64_t us);

// Does not return if the caller is one of them.
void fibers_end(const struct process *p);
