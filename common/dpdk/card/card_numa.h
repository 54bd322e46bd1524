// Keeps a program's threads and memory on the NUMA node of its card, unless the operator has chosen otherwise.
//
// The operator chooses CPUs by lcores in "eal" or by an affinity mask, and memory by --socket-mem or by a memory policy. The node's memory is
// preferred, not required: when it is used up, another node's is taken.
#pragma once

#include <sched.h>

#include "common/dpdk/cpus.h"
#include "common/io/node/node_config.h"

#define CARD_NUMA_NONE (-1) // as in sysfs, and DPDK's SOCKET_ID_ANY

struct card_numa {
	int node;
	cpu_set_t cpus;
	char cpu_list[CPUS_TEXT_BYTES]; // "0-7,16-23"
};

// Reads the NUMA node of an interface or a PCI address, and the node's CPUs, from `root`/sys. A bond or VLAN has the
// node that all NICs below it share.
struct card_numa card_numa_read(const char *root, const char *card);

// Reads the machine's CPUs of one kind, such as "online" or "isolated", from `root`/sys.
cpu_set_t card_numa_read_cpus(const char *root, const char *kind);

// How the program was started.
struct card_numa_start {
	const struct node_config *node;
	uint32_t n_threads; // that each need a CPU
	cpu_set_t allowed;
	bool has_memory_policy;
};

struct card_numa_plan {
	bool moves_threads;
	cpu_set_t cpus; // to these
	int memory_node; // CARD_NUMA_NONE: memory is left alone
	const char *threads_text; // for the log
	const char *memory_text;
};

// Decides where the program's threads and memory go, given the NIC's node and the operator's choices. It is pure.
struct card_numa_plan card_numa_plan(const struct card_numa *card, const struct card_numa_start *start);

// Reads the uplink's NUMA node, applies card_numa_plan, and logs the result. Call it before the program has other
// threads or large tables, which inherit the placement.
void card_numa_place(const char *root, const struct node_config *node, uint32_t n_workers);

// Prints the NUMA line of `--probe` to standard error.
void card_numa_print(const char *card);
