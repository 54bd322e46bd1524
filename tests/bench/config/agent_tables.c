// The agent's part: its two snapshots as hostagent/io/control/control.c uses them, on a host whose VMs are in every endpoint, which no other host
// has it as hard as; and a worker that asks what inbound packets of new connections ask.
#include "common/base/check.h"
#include "common/base/hash.h"
#include "hostagent/core/config/config.h"
#include "tests/bench/common/machine.h"
#include "tests/bench/config/cluster.h"
#include "tests/bench/config/measures.h"

#define BURST 32
#define PORTS_MAX 64

struct agent_bench {
	const struct bench_options *options;
	struct store store;
	struct addr_handles *handles;
	struct agent_config *live;
	struct agent_config *spare;
	struct config_change change;
	uint64_t random; // of the worker
};

static void ask(void *state, const void *tables)
{
	struct agent_bench *b = state;
	const struct agent_config *c = tables;
	for (uint32_t i = 0; i < BURST; i++) {
		const uint32_t vip = (uint32_t)(hash_mix64(++b->random) % b->options->n_vips);
		const struct ip_addr addr = bench_vip(vip);
		const struct ip_addr local = bench_vm(vip);
		const be32 dip = ip_addr_to_v4(&local);
		CHECK(agent_config_lookup_dip(c, addr_ref_of_ip4(dip)) != AGENT_NO_PORT);
		CHECK(agent_config_lookup_endpoint(c, addr_ref_of_ip4(ip_addr_to_v4(&addr)), be16_from(BENCH_PORT),
		                                   IP_PROTO_TCP, addr_ref_of_ip4(dip)) != NULL);
	}
}

static struct agent_config *create(const struct agent_bench *b, const struct agent_config *previous)
{
	struct agent_config *c;
	CHECK(agent_config_create(&b->store, BENCH_HOST, PORTS_MAX, b->handles, previous, &c, NULL) == 0);
	return c;
}

static const void *prepare(void *state, struct change_list *changes)
{
	struct agent_bench *b = state;
	CHECK(config_change_init(&b->change, &b->store, changes, false) == 0);
	CHECK(store_apply_update(&b->store, changes, false, b->store.version + 1) == 0);
	CHECK(agent_config_update(b->spare, &b->store, BENCH_HOST, b->handles, &b->change, b->live) == 0);
	return b->spare;
}

static void follow(void *state)
{
	struct agent_bench *b = state;
	struct agent_config *before = b->live;
	b->live = b->spare;
	b->spare = before;
	CHECK(agent_config_update(b->spare, &b->store, BENCH_HOST, b->handles, &b->change, b->live) == 0);
	config_change_fini(&b->change);
}

void bench_agent(const struct bench_options *o, double tsc_ghz, struct config_figures *ret_figures)
{
	static struct agent_bench b;
	b.options = o;
	b.handles = addr_handles_create();
	store_init(&b.store);
	bench_fill_store(&b.store, o);
	const double before_mb = bench_memory_mb();
	const uint64_t began = cycles_now();
	b.live = create(&b, NULL);
	b.spare = create(&b, b.live);
	ret_figures->build_ms = (double)(cycles_now() - began) / (tsc_ghz * 1e6);
	ret_figures->memory_mb = bench_memory_mb() - before_mb;
	const struct bench_subject subject = { .options = o,
		                                   .state = &b,
		                                   .store = &b.store,
		                                   .tables = b.live,
		                                   .prepare = prepare,
		                                   .follow = follow,
		                                   .work = ask };
	bench_changes(&subject, tsc_ghz, ret_figures);
	agent_config_destroy(b.live);
	agent_config_destroy(b.spare);
	store_fini(&b.store);
	addr_handles_destroy(b.handles);
}
