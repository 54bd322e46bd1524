#include "tests/bench/shards/host.h"

#include <rte_launch.h>
#include <sched.h>
#include <stdio.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/dpdk/eal.h"
#include "hostagent/dpdk/exchange.h"
#include "tests/bench/agent/world.h"
#include "tests/bench/shards/ports.h"
#include "tests/unit/common/dpdk/ring_port.h"

enum { N_VMS = 8, FLOOD_FLOWS = 1024, POOL_BUFFERS = 8191 };

static struct bench_world worlds[2];
static struct tape arrivals[N_ARRIVALS];
static struct tape answers[N_VMS];
static struct tape_port queues[2];
static struct tape_port vms[N_VMS];
static struct shards shards;
static struct view view;
static struct dpdk_rcu rcu;
static struct rte_mempool *pool;

// Records n frames of the VMs whose bits are set.
static struct tape record(enum bench_path path, uint32_t vm_bits, uint32_t n)
{
	struct agent_packet packets[AGENT_BURST];
	struct tape t = { .frames = memory_array(n, sizeof *t.frames) };
	CHECK(t.frames != NULL);
	while (t.n < n) {
		bench_world_fill(&worlds[0], path, packets, AGENT_BURST);
		for (const struct agent_packet *p = packets; p < packets + AGENT_BURST && t.n < n; p++) {
			const struct ip4_header *ip = (const struct ip4_header *)(p->frame + ETH_BYTES);
			const struct addr_ref dip = addr_ref_of_ip4(path == BENCH_REPLY ? ip->src : ip->dst);
			const uint16_t vm = agent_config_lookup_dip(worlds[0].config, dip);
			if (vm >= N_VMS || (vm_bits >> vm & 1) == 0)
				continue;
			CHECK(p->len <= sizeof t.frames->bytes);
			memcpy(t.frames[t.n].bytes, p->frame, p->len);
			t.frames[t.n++].len = (uint8_t)p->len;
		}
	}
	return t;
}

static void record_all(uint32_t n_flows)
{
	arrivals[TO_ALL] = record(BENCH_INBOUND, 0xff, n_flows);
	arrivals[TO_EVEN] = record(BENCH_INBOUND, 0x55, n_flows / 2);
	arrivals[TO_ODD] = record(BENCH_INBOUND, 0xaa, n_flows / 2);
	arrivals[FLOOD] = record(BENCH_NEW, 1, 64 * FLOOD_FLOWS);
	arrivals[FLOOD_AND_ODD] = record(BENCH_INBOUND, 0xaa, n_flows);
	for (uint32_t i = 0; i < n_flows; i += 2)
		arrivals[FLOOD_AND_ODD].frames[i] = arrivals[FLOOD].frames[i / 2 % arrivals[FLOOD].n];
	for (uint32_t vm = 0; vm < N_VMS; vm++)
		answers[vm] = record(BENCH_REPLY, 1u << vm, n_flows / N_VMS);
}

// Both tables hold all flows, so that a worker's table is no smaller with two workers than with one.
static void create_loop(uint8_t shard, uint32_t n_flows, uint16_t tap)
{
	const struct bench_options options = { .path = BENCH_INBOUND, .n_flows = n_flows, .n_vms = N_VMS, .huge = true };
	const struct snat_limits limits = snat_limits_default(n_flows);
	struct loop *l = shards.loops[shard] = memory_aligned(64, sizeof *l);
	shards.inboxes[shard] = inbox_create(2);
	CHECK(l != NULL && shards.inboxes[shard] != NULL);
	bench_world_init(&worlds[shard], &options, NULL);
	struct agent *a = &l->agent;
	*a = worlds[shard].agent;
	a->meters->volumes = &a->volumes;
	a->shard.index = shard;
	a->neighbors.is_fixed = true;
	a->settings.max_dip_evictable = FLOOD_FLOWS;
	a->fastpath = fastpath_create(a->flows.capacity, 7);
	a->fragments = agent_fragments_create(64, 7);
	CHECK(a->fastpath != NULL && a->fragments != NULL && snat_create(&limits, 7, 1, loop_now(), &a->snat, NULL) == 0);
	agent_set_now(a, l->tended = loop_now());
	for (uint32_t i = 0; i < a->flows.high_water; i++)
		flow_entry_see(&a->flows, &a->flows.entries[i]);
	agent_use_flows(a, &a->flows);
	l->tap = tap;
	l->pool = pool;
	l->rcu = &rcu;
	l->view = &view;
	l->vm_events_fd = -1;
	CHECK(hold_queue_init(&l->held, snat_slots(a->snat), 16) == 0 && snat_rings_init(&l->rings, NULL, NULL) == 0 &&
	      dpdk_poller_init(&l->poller, NULL) == 0);
	for (a->config = worlds[0].config; agent_review_flows(a);)
		continue;
}

// The workers get the first two CPUs that the process may use.
static bool start_eal(void)
{
	char lcores[64];
	cpu_set_t allowed;
	int cpus[2];
	uint32_t n = 0;
	CHECK(sched_getaffinity(0, sizeof allowed, &allowed) == 0);
	for (int cpu = 0; cpu < CPU_SETSIZE && n < 2; cpu++)
		if (CPU_ISSET(cpu, &allowed))
			cpus[n++] = cpu;
	if (n < 2) {
		fputs("shards-bench: it needs two CPUs\n", stderr);
		return false;
	}
	(void)text_format(lcores, sizeof lcores, "0@(%d,%d),1@%d,2@%d", cpus[0], cpus[1], cpus[0], cpus[1]);
	return ring_port_start_eal("shards-bench", lcores);
}

bool host_start(uint32_t n_flows)
{
	uint16_t tap;
	if (!start_eal())
		return false;
	struct rte_ring *from_host = ring_port_create_ring("from_host");
	struct rte_ring *to_host = ring_port_create_ring("to_host");
	pool = dpdk_pool_create(POOL_BUFFERS);
	CHECK(pool != NULL && ring_port_open("tap", &from_host, &to_host, 1, pool, &tap) && dpdk_rcu_init(&rcu, 2) == 0);
	for (shards.n = 0; shards.n < 2; shards.n++)
		create_loop((uint8_t)shards.n, n_flows, tap);
	record_all(n_flows);
	view = (struct view){ .config = worlds[0].config, .n_open = N_VMS };
	for (uint16_t vm = 0; vm < view.n_open; vm++) {
		view.open[vm] = vm;
		view.port[vm] = &vms[vm].port;
		view.mtu[vm] = 1500;
	}
	return true;
}

static void connect_ports(const struct host_case *c)
{
	const struct frame_port port = { .ops = &tape_port_ops, .pool = pool, .fd = -1 };
	view.generation++;
	shards.n_queues = c->queues[1] == NO_QUEUE ? 1 : 2;
	for (uint32_t vm = 0; vm < N_VMS; vm++) {
		worlds[0].config->shard_of_port[vm] = (uint8_t)(vm % c->n_workers);
		vms[vm] = (struct tape_port){ .port = port,
			                          .tape = vm == 0 && c->queues[0] >= FLOOD ? NULL : &answers[vm],
			                          .is_vm = true };
	}
	for (uint32_t i = 0; i < c->n_workers; i++) {
		struct loop *l = shards.loops[i];
		const struct tape *tape = &arrivals[c->queues[i]];
		queues[i] = (struct tape_port){ .port = port,
			                            .tape = tape->n > 0 ? tape : NULL,
			                            .next = shards.inboxes[1 - i],
			                            .shard = i,
			                            .at = i * tape->n / 2 };
		l->shards = c->n_workers > 1 ? &shards : NULL;
		l->agent.shard.n_others = (uint8_t)(c->n_workers - 1);
		l->lacks_queue = i >= shards.n_queues;
		l->uplink_frames = l->lacks_queue ? NULL : &queues[i].port;
		l->n_handed_over = 0;
		l->agent.counters = (struct agent_counters){ 0 };
		l->is_stopping = false;
	}
}

struct host_result host_run(const struct host_case *c, uint32_t duration_ms)
{
	struct host_result r = { 0 };
	double n_packets = 0;
	connect_ports(c);
	const struct mono_time began = loop_now();
	for (uint32_t i = 0; i < c->n_workers; i++)
		CHECK(c->queues[i] == NOTHING || rte_eal_remote_launch(loop_run, shards.loops[i], 1 + i) == 0);
	usleep(duration_ms * 1000);
	for (uint32_t i = 0; i < c->n_workers; i++)
		loop_stop(shards.loops[i]);
	const uint64_t elapsed_us = mono_elapsed_us(began, loop_now());
	rte_eal_mp_wait_lcore();
	for (uint32_t vm = 0; vm < N_VMS; vm++)
		n_packets += vms[vm].tape != NULL ? (double)vms[vm].n_sent : 0;
	for (uint32_t i = 0; i < c->n_workers; i++) {
		struct loop *l = shards.loops[i];
		n_packets += (double)queues[i].n_sent;
		r.handed_over += (double)l->n_handed_over;
		for (uint32_t reason = 0; reason < DROP_REASON_COUNT; reason++)
			r.n_dropped += l->agent.counters.drops[reason];
		if (l->shards != NULL)
			exchange_discard(l);
	}
	r.mpps = n_packets / (double)elapsed_us;
	r.handed_over /= n_packets > 0 ? n_packets : 1;
	return r;
}
