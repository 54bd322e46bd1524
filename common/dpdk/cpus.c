#include "common/dpdk/cpus.h"

#include <string.h>

#include "common/base/text.h"

enum { KERNEL_CPUS_MAX = 8192 };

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
		text_format(buf + n, CPUS_TEXT_BYTES - n, "%s%d", n > 0 ? "," : "", cpu);
		n += strlen(buf + n);
	}
	return buf;
}
