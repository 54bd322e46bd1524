// Virtual time for a test program and every process that it starts.
//
// The clock stands still while any thread of the process tree can make progress. When all of them are asleep, it jumps to the earliest
// deadline and wakes the threads that wait for it. Computing, disk access and being descheduled or stopped therefore take no time: a test
// sees the same timeouts on a fast machine, a loaded one and under a sanitizer, and waiting costs only the timers that fire meanwhile.
// Threads still run in parallel, so events of the same instant may come in any order.
//
// A test program gets all this by being declared VIRTUAL (ananta_test). The product's code and binaries are unchanged:
//
//   timekeeper.c    forks before main(). The parent moves the clock, and the child is the test.
//   process_tree.c  tells the timekeeper, from /proc, whether the whole tree is asleep.
//   interpose.c     is a shared library, preloaded into all descendants. It replaces clock_gettime, gettimeofday and time, and the
//                   timeouts of epoll_wait, epoll_pwait, poll, nanosleep, usleep and sleep. That covers libuv, OpenSSL and libraft.
//
// Rules for a test:
//
// - Wait by blocking. A loop that polls without sleeping (UV_RUN_NOWAIT, WNOHANG, one request after another) stops the clock for ever.
//   Put clock_sleep() into it, which costs no real time.
// - Work takes no time, not even a commit of Raft. Where timestamps must differ, sleep in between.
// - Do not wait for anything that runs on the kernel's clock or outside the tree, since virtual time races ahead meanwhile: timerfd,
//   setitimer, SO_RCVTIMEO, select, pthread_cond_timedwait, TCP retransmissions, carrier changes, the TSC. File times are real, too.
// - Keep Raft's data under $TMPDIR, which is a private directory on tmpfs. On a disk libraft writes asynchronously, and nobody is awake
//   while such a write is in flight. The directory is removed at the end unless ANANTA_KEEP_TMPDIR is set.
// - Statically linked programs ignore the preloaded library and stay on the real clock.
// - Keep a test below 35 virtual minutes, the longest duration that libcheck can report.
//
// A jump costs about 0.2 ms of CPU time. To debug a test, use gdb's "set follow-fork-mode child".
#pragma once

#include <sys/types.h>

// Returns when every other thread of the tree is asleep. No time passes. Use it before asserting that something has not happened.
void virtual_time_settle(void);

// Makes a process hang while time goes on: its waits do not return until it is resumed. SIGSTOP cannot do that, because the clock waits
// for a stopped process.
void virtual_time_suspend(pid_t pid);
void virtual_time_resume(pid_t pid);
