// The plan and the progress of a drain, and the bounds of an address's JSON.
#include "manager/clients/api/addresses/address_json.h"
#include "manager/clients/api/addresses/drain_plan.h"
#include "manager/clients/api/addresses/drain_progress.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/objects.h"

static struct cluster_state state;
static struct ip_addr dip;

static void begin(void)
{
	ck_assert_int_eq(cluster_state_init(&state), 0);
	must_apply(&state, "schema 17 ; cluster 7 ; host host1 10.0.0.21 ; host host2 10.0.0.22");
	must_apply(&state, "dip 10.1.1.11 host1 vm1 if1 02:00:00:00:00:01 ; dip 10.1.2.11 host2 vm2 if1 02:00:00:00:00:02");
	must_apply(&state, "vip 203.0.113.10 shop drain_s=60 web tcp 80 probe=80 10.1.1.11:80 10.1.2.11:80");
	dip = addr_of("10.1.1.11");
}

static void assert_losses(size_t n_listed, size_t n)
{
	json_t *plan = json_object();
	drain_plan_begin(plan);
	for (uint32_t i = 0; i < state.store.vips.n; i++)
		drain_plan_add_endpoints(plan, &state.store, store_vip(&state.store, i), &(struct addr_list){ 1, 1, &dip });
	ck_assert_uint_eq(json_array_size(json_object_get(plan, "without_capacity")), n_listed);
	ck_assert_uint_eq(json_get_number(plan, "n_without_capacity"), n);
	json_decref(plan);
}

static void add_lonely_vip(uint32_t i)
{
	char text[96];
	(void)text_format(text, sizeof text, "vip 203.0.114.%u shop web tcp 80 10.1.1.11:80", i);
	must_apply(&state, text);
}

START_TEST(a_dip_that_cannot_serve_is_no_capacity)
{
	static const char *const faults[] = { "unhealthy 10.1.2.11 203.0.113.10 tcp 80",
		                                  "unhealthy 10.1.2.11 cause=missing", "gone host2", "drain 10.1.2.11",
		                                  "-dip 10.1.2.11" };
	for (size_t i = 0; i < sizeof faults / sizeof *faults; i++) {
		begin();
		must_apply(&state, "vip 203.0.113.11 shop other tcp 80 10.1.3.11:80");
		assert_losses(0, 0);
		must_apply(&state, faults[i]);
		assert_losses(1, 1);
		cluster_state_fini(&state);
	}
}
END_TEST

START_TEST(a_plan_counts_what_it_does_not_list)
{
	begin();
	for (uint32_t i = 1; i <= DRAIN_LOSSES_MAX + 1; i++) {
		add_lonely_vip(i);
		assert_losses(i < DRAIN_LOSSES_MAX ? i : DRAIN_LOSSES_MAX, i);
	}
	cluster_state_fini(&state);
}
END_TEST

START_TEST(an_address_says_when_it_leaves_out_vips)
{
	begin();
	for (uint32_t n = 2; n <= 3; n++) {
		struct address_view view = { .state = &state.store, .hosts = &(struct node_list){ 0 }, .n_vips_most = 2 };
		add_lonely_vip(n);
		ck_assert_int_eq(address_view_index(&view, NULL), 0);
		json_t *address = address_json_make(&view, store_lookup_dip(&state.store, &dip));
		ck_assert_uint_eq(json_array_size(json_object_get(address, "vips")), 2);
		ck_assert(json_get_flag(address, "more_vips") == (n == 3));
		json_decref(address);
		addr_index_fini(&view.holders);
	}
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_drain_ends_when_nothing_can_come_or_its_time_has_passed)
{
	static const struct {
		uint32_t n_reported;
		uint32_t flows;
		bool is_settled;
		uint32_t after_ms;
		const char *end;
	} cases[] = {
		{ 1, 0, true, 0, "empty" },
		{ 1, 0, false, 0, "" },
		{ 0, 0, true, 0, "" },
		{ 1, 1, true, 59999, "" },
		{ 1, 1, true, 60000, "drain-time-passed" },
		{ 0, 0, false, 60000, "drain-time-passed" },
	};
	begin();
	must_apply(&state, "drain 10.1.1.11");
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		struct dip_status status = { .dip = dip, .flows = cases[i].flows };
		const struct node_status host = { .n_dips = cases[i].n_reported, .dips = &status };
		const struct drain_facts facts = { &state.store, &host, cases[i].is_settled, TEST_TIME_MS + cases[i].after_ms };
		enum drain_end end;
		json_t *progress = drain_make_progress(&facts, &dip, &(struct ip_addr){ 0 }, &end);
		ck_assert_str_eq(json_get_text(progress, "end"), cases[i].end);
		json_decref(progress);
	}
	cluster_state_fini(&state);
}
END_TEST

SUITE_MAIN("api-drains", a_dip_that_cannot_serve_is_no_capacity, a_plan_counts_what_it_does_not_list,
           an_address_says_when_it_leaves_out_vips, a_drain_ends_when_nothing_can_come_or_its_time_has_passed)
