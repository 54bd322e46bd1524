// The CPUs on which the threads of a mux or an agent run, and how DPDK is told about them.
//
// DPDK keeps CPUs in a cpu_set_t, so the programs use only those with a number below 1,024.
// Threads: any.
#pragma once

#include <sched.h>

#define CPUS_TEXT_BYTES (CPU_SETSIZE * sizeof "1023") // any set fits

// Reads the CPU affinity of the calling thread. Returns the number of its CPUs that a cpu_set_t cannot hold.
int cpus_read_allowed(cpu_set_t *ret_cpus);

// Formats a CPU set like "0,1,5", and returns `buf`. It writes no ranges, because DPDK reads a range that begins at
// RTE_MAX_LCORE as its last CPU alone.
const char *cpus_format(const cpu_set_t *cpus, char buf[CPUS_TEXT_BYTES]);
