// Three muxes on Nodes, and one VIP.
#include <stdlib.h>

#include "manager/clients/kubernetes/core/site/mux_drains.h"
#include "tests/support/suite.h"

enum { N = 3 };

static const struct ip_addr vip_addr = { { 0xfd, [15] = 99 } };

static struct world {
	struct store state;
	struct node_info infos[N];
	struct kube_node nodes[N];
	struct announce_status reports[N];
	struct site_mux muxes[N];
} w;

static void put_vip(bool stays_at_first_node)
{
	struct endpoint e = { .n_dips = 1, .dips = &(struct endpoint_dip){ .dip = w.infos[0].addr } };
	const struct vip_config vip = {
		.vip = vip_addr, .stays_at_holder = stays_at_first_node, .n_endpoints = 1, .endpoints = &e
	};
	struct change c = { .key = object_key_of_addr(OBJECT_VIP, &vip_addr), .vip = vip_config_clone(&vip) };
	ck_assert_int_eq(store_apply(&w.state, &c), 0);
}

static void begin_world(void)
{
	store_fini(&w.state);
	w = (struct world){ 0 };
	store_init(&w.state);
	for (int i = 0; i < N; i++) {
		w.infos[i] = (struct node_info){ .name = { (char)('a' + i) }, .addr = { { 0xfd, [15] = (uint8_t)(1 + i) } } };
		w.muxes[i] = (struct site_mux){ &w.infos[i], &w.nodes[i], { .announce = &w.reports[i] }, true };
	}
	put_vip(false);
}

// NULL ends it.
static void set_drain(int i, const char *cause)
{
	struct change c = { .key = object_key_of_name(OBJECT_MUX_DRAIN, w.infos[i].name), .is_delete = cause == NULL };
	if (cause != NULL)
		ck_assert(text_copy(c.mark.cause, sizeof c.mark.cause, cause));
	ck_assert_int_eq(store_apply(&w.state, &c), 0);
}

// Runs rounds until nothing changes, and returns the names of the drained muxes.
static const char *settle(void)
{
	static char names[N + 1];
	const struct site_muxes all = { &w.state, w.muxes, N };
	for (int round = 0; round <= N; round++) {
		enum site_mux_step steps[N];
		for (int i = 0; i < N; i++) {
			steps[i] = site_mux_step(&all, &w.muxes[i]);
			ck_assert(steps[i] == SITE_MUX_STAYS || (round < N && site_muxes_need_review(&all)));
		}
		for (int i = 0; i < N; i++)
			if (steps[i] != SITE_MUX_STAYS)
				set_drain(i, steps[i] == SITE_MUX_DRAIN ? site_mux_cause(&w.muxes[i]) : NULL);
	}
	memset(names, 0, sizeof names);
	for (int i = 0; i < N; i++) {
		const struct object_key key = object_key_of_name(OBJECT_MUX_DRAIN, w.infos[i].name);
		if (store_lookup_mark(&w.state, &key) != NULL)
			names[strlen(names)] = w.infos[i].name[0];
	}
	return names;
}

START_TEST(a_mux_is_drained_only_while_one_on_a_better_node_announces)
{
	begin_world();
	w.nodes[0].is_labelled = w.nodes[1].is_labelled = w.nodes[2].is_labelled = true;
	w.nodes[1].rank = KUBE_NODE_CORDONED;
	ck_assert_str_eq(settle(), "");
	w.nodes[0].rank = KUBE_NODE_UNREADY;
	ck_assert_str_eq(settle(), "a");
	w.nodes[2].is_labelled = false;
	ck_assert_str_eq(settle(), "ab");
	w.muxes[2].is_announcing = false;
	ck_assert_str_eq(settle(), "a");
	memset(w.nodes, 0, sizeof w.nodes);
	ck_assert_str_eq(settle(), "");
	w.nodes[2].rank = KUBE_NODE_UNREADY;
	w.muxes[2].means.announce = NULL;
	ck_assert_str_eq(settle(), "");
}
END_TEST

START_TEST(the_drain_of_an_operator_stays_and_a_holder_keeps_its_mux)
{
	begin_world();
	set_drain(1, "");
	w.nodes[0].is_labelled = true;
	ck_assert_str_eq(settle(), "ab");
	w.reports[2].undelivered_vips = 1;
	ck_assert_str_eq(settle(), "b");
	w.reports[2].undelivered_vips = 0;
	put_vip(true);
	ck_assert_str_eq(settle(), "b");
}
END_TEST

// Bit 0 of a mux's methods lets it use the segment, and bit 1 BGP.
static void put_pool(const int methods[N])
{
	struct listed_name names[N] = { { "a" }, { "b" }, { "c" } };
	struct advertisement all[2 * N + 1] = { { .by = ADVERTISE_NONE } };
	struct pool pool = { .name = "p",
		                 .n_ranges = 1,
		                 .ranges = &(struct addr_range){ .first = vip_addr, .last = vip_addr },
		                 .n_advertisements = 1,
		                 .advertisements = all };
	for (int i = 0; i < 2 * N; i++)
		if ((methods[i / 2] >> i % 2 & 1) != 0)
			all[pool.n_advertisements++] = (struct advertisement){ .by = i % 2 == 0 ? ADVERTISE_SEGMENT : ADVERTISE_BGP,
				                                                   .n_muxes = 1,
				                                                   .muxes = &names[i / 2] };
	struct change c = { .key = object_key_of_name(OBJECT_POOL, "p"),
		                .pool = fields_clone(&pool_record, &pool, sizeof pool) };
	ck_assert_int_eq(store_apply(&w.state, &c), 0);
}

START_TEST(the_only_mux_of_a_subnet_stays)
{
	begin_world();
	w.nodes[0].is_labelled = true;
	w.state.settings.announces_on_segment = true;
	for (int is_by_pool = 0; is_by_pool < 2; is_by_pool++) {
		for (int i = 0; i < N; i++)
			w.reports[i] = (struct announce_status){ .routing = ROUTING_NONE,
				                                     .subnet6 = { { w.infos[i].addr, i == 0 ? 64 : 126 }, true } };
		ck_assert_str_eq(settle(), "");
		w.reports[2].subnet6.prefix.bits = 64;
		ck_assert_str_eq(settle(), "a");
		put_pool((int[]){ 1, 1, 1 });
	}
}
END_TEST

START_TEST(no_drain_takes_a_method_of_announcement_away)
{
	unsigned seed = test_seed();
	begin_world();
	for (int round = 0; round < 300; round++) {
		int methods[N];
		for (int i = 0; i < N; i++) {
			methods[i] = rand_r(&seed) % 4;
			w.nodes[i].rank = rand_r(&seed) % (KUBE_NODE_LEAVING + 1);
			w.nodes[i].is_labelled = rand_r(&seed) % 2;
		}
		put_pool(methods);
		const char *drained = settle();
		int left = 0;
		for (int i = 0; i < N; i++)
			left |= strchr(drained, 'a' + i) == NULL ? methods[i] : 0;
		ck_assert_int_eq(left, methods[0] | methods[1] | methods[2]);
		ck_assert_uint_lt(strlen(drained), N);
	}
}
END_TEST

SUITE_MAIN("kubernetes-mux-drains", the_only_mux_of_a_subnet_stays,
           a_mux_is_drained_only_while_one_on_a_better_node_announces,
           the_drain_of_an_operator_stays_and_a_holder_keeps_its_mux, no_drain_takes_a_method_of_announcement_away)
