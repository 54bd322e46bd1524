// Tells whether all descendants of this process are asleep, from what the scheduler shows in /proc.
//
// A thread is asleep when it is off the run queue in an interruptible wait, or has exited. One that is runnable, stopped or waiting for a
// disk is not. Threads cannot all be inspected at one instant, and one may wake another that was inspected before it. So there are two
// passes, and the second one proves that no thread has been scheduled since the first.
#pragma once

#include <stdint.h>
#include <sys/types.h>

enum { PROCESS_TREE_THREADS_MAX = 256 };

struct tree_thread {
	pid_t tid;
	int stat_fd;
	int schedstat_fd;
	int syscall_fd;
	uint64_t activity; // when it was last seen off the run queue
	bool is_listed; // by the current walk
};

struct process_tree {
	int loadavg_fd;
	int softnet_fd;
	int cgroup_fd;
	long last_pid; // the machine's newest when `threads` was last proven complete
	uint32_t n_threads;
	struct tree_thread threads[PROCESS_TREE_THREADS_MAX];
};

// False if the kernel lacks CONFIG_PROC_CHILDREN or CONFIG_SCHED_INFO. The caller must be a subreaper, or orphans leave the tree.
bool process_tree_init(struct process_tree *t);

// The first pass. False: some thread is awake.
bool process_tree_seems_asleep(struct process_tree *t);

// The second pass. True: all threads slept throughout the time between the passes, and nothing was on its way to wake one.
bool process_tree_stayed_asleep(struct process_tree *t);
