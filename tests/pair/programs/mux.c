// The mux's worker reads the CPU's counter, so the model calls its loop iterations with the virtual clock.
#include "common/io/os/clock.h"
#include "mux/dpdk/workers.h"
#include "mux/io/heap.h"
#include "mux/io/segment/link_groups.h"
#include "tests/pair/os/fibers.h"
#include "tests/pair/programs/replace.h"

#define LONGEST_SLEEP_US 100000

static int run_worker(void *loop)
{
	struct loop *l = loop;
	while (!l->all->is_stopping)
		if (loop_turn(l, mono_from_us(clock_us(CLOCK_MONOTONIC))) == 0)
			dpdk_poller_wait(&l->poller, NULL, l->idx, LONGEST_SLEEP_US);
	return 0;
}

REPLACE(loop_start, int, struct loop *l, unsigned lcore, struct error *err)
{
	l->is_running = true;
	l->tended = mono_from_us(clock_us(CLOCK_MONOTONIC));
	return rte_eal_remote_launch(run_worker, l, lcore);
}

// The worker is created at time 0.
REPLACE(rte_get_tsc_hz, uint64_t, void)
{
	return UINT64_MAX;
}

REPLACE(link_groups_join, bool, struct link_groups *g, uint32_t links, uint32_t slot, const struct ip_addr *vip)
{
	return true;
}

SKIP(heap_configure, void);
SKIP(heap_use_hugepages, void);
