// agent-bench: cycles per packet of the agent's own code (agent_inbound, agent_outbound), on packets in memory.
//
// Each round measures one burst of the path, on frames that were just written (warm), of random flows (cold). The
// output shows how the bursts are distributed. Fastpath takes turns with the same packets of flows that do not use it.
#include <stdio.h>
#include <stdlib.h>
#include <valgrind/callgrind.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/packet/ethernet.h"
#include "hostagent/core/path/network/port.h"
#include "tests/bench/agent/large.h"
#include "tests/bench/agent/report.h"
#include "tests/bench/agent/site.h"
#include "tests/bench/agent/site_config.h"
#include "tests/bench/common/machine.h"

#define TEND_US 10000u // how often the data plane looks for flows that have expired (hostagent/dpdk/loop.c)
#define SYN_LIFE_US \
	34000000u // until a connection attempt without an answer is forgotten, with half a sweep of the table
#define SYN_OUT_LIFE_US 244000000u // the same of one that a VM began

// As hostagent/dpdk/loop_members.c does it. All VMs are in one network.
static HOT_PATH void pass_ports(const struct agent_config *c, const struct agent_packet *packets, uint32_t n,
                                enum port_direction direction)
{
	const struct agent_network *network = c->network_of_port[0];
	for (const struct agent_packet *p = packets; p != packets + n; p++)
		CHECK(network_port_swap(c, network, direction, p->frame, p->len) == DROP_NONE);
}

APART static void measure_members(struct agent *a, enum bench_path path, struct agent_packet *packets, uint32_t n)
{
	if (bench_is_outbound(path)) {
		pass_ports(a->config, packets, n, PORT_FROM_VM);
		agent_outbound(a, packets, n);
	} else {
		agent_inbound(a, packets, n);
		pass_ports(a->config, packets, path == BENCH_CHAIN ? 0 : n, PORT_TO_VM);
	}
}

void bench_measured(struct bench_world *w, enum bench_path path, struct agent_packet *packets, uint32_t n);

// What is measured; callgrind finds it by its name (tests/bench/check-instructions).
__attribute__((noipa)) void bench_measured(struct bench_world *w, enum bench_path path, struct agent_packet *packets,
                                           uint32_t n)
{
	if (w->has_members)
		measure_members(&w->agent, path, packets, n);
	else if (bench_is_outbound(path))
		agent_outbound(&w->agent, packets, n);
	else
		agent_inbound(&w->agent, packets, n);
}

static void check_verdicts(enum bench_path path, const struct agent_packet *packets, uint32_t n)
{
	bool to_uplink = (bench_is_outbound(path) && path != BENCH_SNAT_REFUSED) || path == BENCH_CHAIN;
	for (uint32_t i = 0; i < n; i++)
		CHECK(packets[i].verdict == (to_uplink ? AGENT_TO_UPLINK : AGENT_TO_VM));
}

// How the same packets go without Fastpath.
static enum bench_path ordinary_path(enum bench_path path)
{
	return path == BENCH_DIRECT ? BENCH_BESIDE_DIRECT : BENCH_BESIDE_DIRECT_REPLY;
}

// The mean of a burst of each direction.
static uint64_t measure_site(struct bench_world *w, uint32_t n)
{
	struct agent_packet packets[AGENT_BURST];
	uint64_t took = 0;
	for (int is_outbound = 0; is_outbound <= 1; is_outbound++) {
		site_fill(w->site, is_outbound, packets, n);
		const uint64_t began = cycles_now();
		bench_measured(w, is_outbound ? BENCH_REPLY : BENCH_INBOUND, packets, n);
		took += cycles_now() - began;
		site_check(w->site, is_outbound, packets, n);
	}
	return took / 2;
}

static uint64_t measure_path(struct bench_world *w, const struct bench_options *o, enum bench_path path)
{
	struct agent_packet packets[AGENT_BURST];
	if (w->site != NULL)
		return measure_site(w, o->burst);
	bench_world_fill(w, path, packets, o->burst);
	for (uint32_t i = 0; w->has_members && bench_is_outbound(path) && i < o->burst; i++)
		network_port_show(w->config, packets[i].port, packets[i].frame, packets[i].len); // as a member sends it
	uint64_t began = cycles_now();
	bench_measured(w, path, packets, o->burst);
	uint64_t took = cycles_now() - began;
	check_verdicts(path, packets, o->burst);
	return took;
}

// How much time passes with a burst: where flows begin, as much as keeps their number; else what bursts take when there is always one.
static double us_of_burst(const struct bench_options *o, uint64_t cycles, double tsc_ghz)
{
	double per_flow = (double)o->burst / o->n_flows;
	if (o->path == BENCH_NEW)
		return SYN_LIFE_US * per_flow;
	return o->path == BENCH_SNAT_NEW ? SYN_OUT_LIFE_US * per_flow : (double)cycles / (tsc_ghz * 1000);
}

// Flows that have expired go, as the data plane would do it by now.
static uint64_t tend(struct bench_world *w, double *us)
{
	uint64_t elapsed_us = (uint64_t)*us;
	if (elapsed_us < TEND_US)
		return 0;
	*us -= (double)elapsed_us;
	struct mono_time now = mono_from_us(w->agent.now.us + elapsed_us);
	agent_set_now(&w->agent, now);
	uint64_t began = cycles_now();
	agent_expire_flows(&w->agent, now, elapsed_us);
	return cycles_now() - began;
}

static void measure(struct bench_world *w, const struct bench_options *o, double tsc_ghz, struct bench_figures *f)
{
	uint64_t n_expired = w->agent.counters.flows_expired;
	uint64_t total = 0;
	double us = 0;
	f->path.n = f->ordinary.n = 0;
	for (uint32_t round = 0; round < o->n_rounds; round++) {
		uint64_t cycles = measure_path(w, o, o->path);
		samples_add(&f->path, (double)cycles / o->burst);
		total += cycles;
		if (bench_is_direct(o->path))
			samples_add(&f->ordinary, (double)measure_path(w, o, ordinary_path(o->path)) / o->burst);
		if (o->has_expiry) {
			us += us_of_burst(o, cycles, tsc_ghz);
			total += tend(w, &us);
		} else if (bench_makes_flows(o->path)) {
			bench_world_retire(w, o->burst);
		}
	}
	f->mean = (double)total / o->n_rounds / o->burst;
	f->n_expired = w->agent.counters.flows_expired - n_expired;
}

static void count_instructions(struct bench_world *w, const struct bench_options *o)
{
	CALLGRIND_START_INSTRUMENTATION;
	for (uint32_t round = 0; round < o->n_rounds; round++) {
		(void)measure_path(w, o, o->path);
		if (bench_makes_flows(o->path))
			bench_world_retire(w, o->burst);
	}
	printf("%lu packets\n", (unsigned long)o->n_rounds * o->burst * (w->site != NULL ? 2 : 1));
}

// Of the flow table, with all that belongs to it.
static double bytes_per_flow(const struct bench_options *o)
{
	uint32_t n = o->n_flows;
	size_t only_ip6 = flow_table_persistent_bytes(n) - flow_table_persistent_bytes_ip4(n);
	return (double)(flow_table_bytes(n) - (o->is_ip6 || o->path == BENCH_SITE ? 0 : only_ip6)) / n;
}

static void measure_and_report(struct bench_world *w, const struct bench_options *o)
{
	struct bench_figures f = { .path = samples_create(o->n_rounds), .ordinary = samples_create(o->n_rounds) };
	struct machine m;
	machine_read(&m);
	f.bytes_per_flow = bytes_per_flow(o);
	measure(w, o, m.tsc_ghz, &f); // the first time to warm up
	measure(w, o, m.tsc_ghz, &f);
	CHECK(!bench_is_direct(o->path) || w->agent.counters.fastpath_packets > 0 || bench_is_answer(o->path));
	CHECK(o->path != BENCH_VM || w->agent.counters.whole_inbound_packets > 0);
	CHECK(o->path != BENCH_VM_REPLY || w->agent.counters.whole_outbound_packets > 0);
	bench_report(o, &f);
	samples_destroy(&f.path);
	samples_destroy(&f.ordinary);
}

int main(int argc, char **argv)
{
	static struct bench_world world;
	struct bench_options o = bench_options_read(argc, argv);
	bench_world_init(&world, &o, o.path == BENCH_SITE ? site_fill_store : NULL);
	world.site = o.path == BENCH_SITE ? site_create(&world) : NULL;
	if (o.counts_instructions)
		count_instructions(&world, &o);
	else if (o.frame_bytes > 0)
		bench_large(&world, &o);
	else
		measure_and_report(&world, &o);
	memory_free(world.site);
	bench_world_fini(&world);
	return EXIT_SUCCESS;
}
