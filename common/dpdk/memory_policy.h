// From which NUMA node this thread gets its memory (set_mempolicy(2)). New threads inherit the policy.
#pragma once

#include <linux/mempolicy.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <unistd.h>

#define MEMORY_NODES_MAX 1024

struct memory_policy {
	int mode;
	uint64_t nodes[MEMORY_NODES_MAX / 64];
};

static inline struct memory_policy memory_policy_read(void)
{
	struct memory_policy policy = { .mode = MPOL_DEFAULT };
	(void)syscall(SYS_get_mempolicy, &policy.mode, policy.nodes, (unsigned long)MEMORY_NODES_MAX, nullptr, 0UL);
	return policy;
}

// Returns the NUMA node that this thread prefers for its memory, or -1 if it prefers none.
static inline int memory_policy_preferred(void)
{
	const struct memory_policy policy = memory_policy_read();
	for (int node = 0; policy.mode == MPOL_PREFERRED && node < MEMORY_NODES_MAX; node++)
		if ((policy.nodes[node / 64] >> node % 64 & 1) != 0)
			return node;
	return -1;
}

// Makes this thread prefer memory from a NUMA node. Returns false if the kernel refuses.
static inline bool memory_policy_prefer(int node)
{
	struct memory_policy policy = { .mode = MPOL_PREFERRED };
	policy.nodes[node / 64] = 1ULL << node % 64;
	return syscall(SYS_set_mempolicy, policy.mode, policy.nodes, (unsigned long)MEMORY_NODES_MAX) == 0;
}
