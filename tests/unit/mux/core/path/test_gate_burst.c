// The gate says of a burst what it says of its frames one by one: random bursts over random VIPs, access lists and limits.
#include "tests/support/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/base/memory.h"
#include "common/model/fields.h"
#include "mux/core/path/gate.h"
#include "tests/unit/mux/fixture.h"
#include "tests/unit/mux/random_frames.h"

enum { N_BURSTS = 2000, N_RULES = 60 };

// Of the clients that random_frame makes, and some that it does not.
static void put_list(struct endpoint *e, bool is_v4, unsigned *seed)
{
	e->access = memory_array(N_RULES, sizeof *e->access);
	for (uint32_t i = 0; i < N_RULES; i++) {
		struct access_rule *r = &e->access[e->n_access++];
		r->allows = pick(seed, 2) == 0;
		if (is_v4) {
			r->prefix = (struct ip_prefix){ ip_addr_from_v4(be32_from(0xc6336400u + i * 4)), (uint8_t)(31 - i % 2) };
			continue;
		}
		r->prefix = (struct ip_prefix){ { { 0x20, 0x01, 0x0d, 0xb8, 0, 0xc } }, 127 };
		r->prefix.addr.bytes[15] = (uint8_t)(i * 4);
	}
}

static void policy(struct vip_config *vip, bool has_limits, unsigned *seed)
{
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		if (pick(seed, 2) == 0)
			put_list(&vip->endpoints[i], ip_addr_is_v4(&vip->vip), seed);
	for (uint32_t i = 0; i < vip_limits_record.n_fields && (has_limits || pick(seed, 4) == 0); i++)
		field_set_number(&vip_limits_record.fields[i], &vip->limits, 200 * vip_limits_record.fields[i].least);
	ck_assert_int_eq(vip_config_validate(vip, NULL), 0);
}

static struct fixture *with_policies(unsigned seed)
{
	struct fixture *f = fixture_create(MUX_ADDRESS);
	for (unsigned i = 0; i < N_VIPS; i++) {
		struct vip_config *vip = pick(&seed, 2) == 0 ? test_random_vip(&seed, i + 1) : test_random_vip6(&seed, i + 1);
		if (pick(&seed, 3) > 0 || i < 2)
			policy(vip, i < 2, &seed);
		fixture_put_vip(f, vip);
	}
	return f;
}

static struct gate *create_gate(const struct fixture *f)
{
	struct gate *g = memory_array(1, sizeof *g);
	gate_init(g, 0, f->worker.now);
	return g;
}

static void ask_both(struct fixture *staged, struct gate *g, struct fixture *scalar, struct gate *h, unsigned *seed)
{
	static struct test_frame frames[MUX_BURST_MAX];
	struct mux_frame burst[MUX_BURST_MAX];
	const uint32_t n = 1 + pick(seed, MUX_BURST_MAX);
	uint64_t want = 0;
	for (uint32_t i = 0; i < n; i++) {
		frames[i] = random_frame(seed, 20);
		random_damage(&frames[i], seed);
		burst[i] = (struct mux_frame){ .data = test_data(&frames[i]), .len = frames[i].len };
		want |= (uint64_t)(gate_ask(h, &scalar->worker, scalar->tables, burst[i].data, burst[i].len) == DROP_NONE) << i;
	}
	ck_assert_uint_eq(gate_ask_burst(g, &staged->worker, staged->tables, burst, n), want);
	staged->worker.now.us += 1000;
	scalar->worker.now.us += 1000;
}

// Adds to `drops` what was dropped.
static void compare_in_a_world(unsigned *seed, uint64_t drops[DROP_REASON_COUNT])
{
	struct fixture *staged = with_policies(*seed);
	struct fixture *scalar = with_policies(*seed);
	struct gate *g = create_gate(staged);
	struct gate *h = create_gate(scalar);
	for (int i = 0; i < N_BURSTS; i++) {
		const bool is_overloaded = i % 100 >= 80;
		g->overload.state = h->overload.state = is_overloaded ? OVERLOAD_POLICED : OVERLOAD_NONE;
		g->level = h->level = is_overloaded ? 1000ull << FAIR_SHARE_SHIFT : FAIR_SHARE_UNLIMITED;
		g->window = h->window = 1 + (uint32_t)i / 20;
		g->n_active = i % 20 == 0 ? 0 : g->n_active;
		h->n_active = i % 20 == 0 ? 0 : h->n_active;
		ask_both(staged, g, scalar, h, seed);
	}
	const struct mux_counters *c = &staged->worker.counters;
	ck_assert_mem_eq(c, &scalar->worker.counters, sizeof *c);
	ck_assert_mem_eq(&staged->vips, &scalar->vips, sizeof staged->vips);
	ck_assert_mem_eq(g->meters, h->meters, sizeof g->meters);
	for (int i = 0; i < DROP_REASON_COUNT; i++)
		drops[i] += c->drops[i];
	memory_free(g);
	memory_free(h);
	fixture_destroy(staged);
	fixture_destroy(scalar);
}

START_TEST(a_burst_is_let_in_as_its_frames_are_one_by_one)
{
	unsigned seed = test_seed();
	uint64_t drops[DROP_REASON_COUNT] = { 0 };
	int n_worlds = 0;
	// In some worlds hardly a frame is for a VIP with a list, or with limits: another one is made until each reason was tested.
	while (drops[DROP_ACCESS_DENIED] <= 200 || drops[DROP_OVER_VIP_PPS] <= 100 || drops[DROP_OVER_FAIR_SHARE] <= 100) {
		ck_assert_int_lt(n_worlds++, 20);
		compare_in_a_world(&seed, drops);
	}
}
END_TEST

SUITE_MAIN("mux gate burst", a_burst_is_let_in_as_its_frames_are_one_by_one)
