// The mux's part: tables_pair as mux/io/control/control.c uses it, and a worker that sends bursts to random VIPs through the pipeline.
#include <string.h>

#include "common/base/check.h"
#include "common/base/hash.h"
#include "tests/bench/common/machine.h"
#include "tests/bench/config/cluster.h"
#include "tests/bench/config/measures.h"
#include "tests/unit/mux/fixture.h"

#define BURST 32

struct mux_bench {
	const struct bench_options *options;
	struct fixture *f;
	struct tables_change change;
	struct tables_update update;
	uint64_t random; // of the worker, as what follows
	struct test_frame frame;
	uint8_t buffers[BURST][TEST_HEADROOM + 128];
};

static void send_burst(void *state, const void *tables)
{
	struct mux_bench *b = state;
	struct mux_frame frames[BURST];
	for (uint32_t i = 0; i < BURST; i++) {
		uint8_t *data = b->buffers[i] + TEST_HEADROOM;
		const struct ip_addr vip = bench_vip((uint32_t)(hash_mix64(++b->random) % b->options->n_vips));
		memcpy(data, test_data(&b->frame), b->frame.len);
		store32(data + 30, ip_addr_to_v4(&vip));
		frames[i] = (struct mux_frame){ .data = data, .len = b->frame.len };
	}
	mux_pipeline_burst(&b->f->worker, tables, frames, BURST);
	CHECK(frames[0].verdict == MUX_TO_UPLINK);
}

static const void *prepare(void *state, struct change_list *changes)
{
	static const struct lease_list no_leases;
	struct mux_bench *b = state;
	struct store *store = &b->f->store;
	uint32_t n_ignored;
	CHECK(tables_change_init(&b->change, store, changes, false) == 0);
	CHECK(store_apply_update(store, changes, false, store->version + 1) == 0);
	b->update =
		(struct tables_update){ .store = store, .change = &b->change, .leases = &no_leases, .handles = b->f->handles };
	CHECK(tables_pair_prepare(&b->f->pair, &b->update, &n_ignored) == 0);
	return b->f->pair.spare;
}

static void follow(void *state)
{
	struct mux_bench *b = state;
	tables_pair_turn(&b->f->pair, &b->update);
	tables_change_fini(&b->change);
}

void bench_mux(const struct bench_options *o, double tsc_ghz, struct config_figures *ret_figures)
{
	static struct mux_bench b;
	const struct test_tuple tuple = {
		.src = "198.51.100.7", .dst = "203.0.0.1", .src_port = 40000, .dst_port = BENCH_PORT
	};
	b.options = o;
	b.f = fixture_create(MUX_ADDRESS);
	b.frame = test_tcp(&tuple, TCP_ACK, NULL, 6);
	bench_fill_store(&b.f->store, o);
	const double before_mb = bench_memory_mb();
	const uint64_t began = cycles_now();
	fixture_rebuild(b.f);
	ret_figures->build_ms = (double)(cycles_now() - began) / (tsc_ghz * 1e6);
	ret_figures->memory_mb = bench_memory_mb() - before_mb;
	const struct bench_subject subject = { .options = o,
		                                   .state = &b,
		                                   .store = &b.f->store,
		                                   .tables = b.f->pair.live,
		                                   .prepare = prepare,
		                                   .follow = follow,
		                                   .work = send_burst };
	bench_changes(&subject, tsc_ghz, ret_figures);
	fixture_destroy(b.f);
}
