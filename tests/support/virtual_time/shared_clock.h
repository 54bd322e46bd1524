// The memory that the timekeeper shares with all processes on virtual time (virtual_time.h).
#pragma once

#include <signal.h>
#include <stdatomic.h>
#include <stdint.h>
#include <sys/types.h>

#define SHARED_CLOCK_VARIABLE "ANANTA_VIRTUAL_CLOCK" // in the environment: the path to map
#define SHARED_CLOCK_SIGNAL (SIGRTMAX - 1) // wakes a sleeper
#define NS_PER_S 1000000000ULL

#define DEADLINE_NONE 0
#define DEADLINE_REACHED 1

enum { SLEEPERS_MAX = 128, SUSPENDED_MAX = 8 };

// A thread in a wait with a timeout. It claims the slot and sets the deadline; the timekeeper replaces that by DEADLINE_REACHED.
struct sleeper {
	_Atomic pid_t tid; // 0: the slot is free
	_Atomic pid_t pid;
	_Atomic uint64_t deadline_ns;
};

struct shared_clock {
	pid_t timekeeper;
	uint64_t boot_ns; // CLOCK_REALTIME minus CLOCK_MONOTONIC
	_Atomic uint64_t now_ns; // CLOCK_MONOTONIC; only the timekeeper writes it
	_Atomic pid_t suspended[SUSPENDED_MAX]; // 0: free; each is a futex
	struct sleeper sleepers[SLEEPERS_MAX];
};

// A test may give each of its machines a file with this content, and change it at any time.
#define MACHINE_CLOCK_VARIABLE "ANANTA_MACHINE_CLOCK" // in the environment: the path to map
struct machine_clock {
	_Atomic int64_t skipped_s; // has passed without any timer noticing, as if the machine had been suspended
	_Atomic int64_t error_s; // of its wall clock
};

// Puts this process on the clock that the environment names. Without one it stays on real time.
void shared_clock_attach(void);
