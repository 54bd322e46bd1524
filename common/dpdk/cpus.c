#include "common/dpdk/cpus.h"

#include <rte_config.h>
#include <string.h>
#include <unistd.h>

#include "common/base/text.h"

enum { KERNEL_CPUS_MAX = 8192, PATH_BYTES = 80 };

int cpus_read_allowed(cpu_set_t *ret_cpus)
{
	cpu_set_t all[KERNEL_CPUS_MAX / CPU_SETSIZE]; // the kernel refuses a mask without room for each possible CPU
	CPU_ZERO_S(sizeof all, all);
	(void)sched_getaffinity(0, sizeof all, all);
	*ret_cpus = all[0];
	return CPU_COUNT_S(sizeof all, all) - CPU_COUNT(ret_cpus);
}

const char *cpus_format(const cpu_set_t *cpus, char buf[CPUS_TEXT_BYTES])
{
	size_t n = 0;
	buf[0] = '\0';
	for (int cpu = 0; cpu < CPU_SETSIZE; cpu++) {
		if (!CPU_ISSET(cpu, cpus))
			continue;
		(void)text_format(buf + n, CPUS_TEXT_BYTES - n, "%s%d", n > 0 ? "," : "", cpu);
		n += strlen(buf + n);
	}
	return buf;
}

// This function and the next one look at the same files as DPDK.
static int node_of_cpu(int cpu)
{
	char path[PATH_BYTES];
	for (int node = 0; node < RTE_MAX_NUMA_NODES; node++) {
		(void)text_format(path, sizeof path, "/sys/devices/system/node/node%d/cpu%d", node, cpu);
		if (access(path, F_OK) == 0)
			return node;
	}
	return 0;
}

static bool is_cpu_online(int cpu)
{
	char path[PATH_BYTES];
	(void)text_format(path, sizeof path, "/sys/devices/system/cpu/cpu%d/topology/core_id", cpu);
	return access(path, F_OK) == 0;
}

static bool is_on_known_node(int cpu)
{
	const int node = node_of_cpu(cpu);
	for (int known = 0; known < RTE_MAX_LCORE; known++)
		if (node_of_cpu(known) == node)
			return true;
	return false;
}

void cpus_add_known_node(cpu_set_t *cpus)
{
	int first = 0;
	while (first < CPU_SETSIZE && !CPU_ISSET(first, cpus))
		first++;
	if (is_on_known_node(first))
		return;
	for (int cpu = 0; cpu < RTE_MAX_LCORE; cpu++) {
		if (is_cpu_online(cpu)) {
			CPU_SET(cpu, cpus);
			return;
		}
	}
}
