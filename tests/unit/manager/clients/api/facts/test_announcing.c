// Which VIPs count as announced, and what the managers require for "announce".
#include "tests/support/suite.h"

#include "manager/clients/api/facts/mux_verdict.h"
#include "common/model/objects/feature.h"
#include "manager/clients/api/explain/explain_steps.h"
#include "manager/clients/api/facts/route_view.h"
#include "manager/clients/api/status/evaluate.h"
#include "manager/core/state/rules.h"
#include "manager/clients/documents/json_values.h"
#include "tests/support/vip_builder.h"

START_TEST(a_mux_with_routes_of_its_own_is_doubted_only_inside_its_subnet)
{
	static const struct {
		enum routing routing;
		bool inside, outside;
	} rows[] = { { ROUTING_UNKNOWN, true, true },
		         { ROUTING_BGP, true, true },
		         { ROUTING_OTHER, false, true },
		         { ROUTING_NONE, false, false } };
	const struct ip_addr inside = test_addr("10.0.0.80");
	const struct ip_addr outside = test_addr("203.0.113.1");
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		const struct announce_status mux = { .routing = rows[i].routing,
			                                 .subnet = { { test_addr("10.0.0.31"), 24 }, true } };
		ck_assert(announce_is_possible(&mux, &inside, false) == rows[i].inside);
		ck_assert(announce_is_possible(&mux, &outside, false) == rows[i].outside);
	}
}
END_TEST

START_TEST(the_verdict_on_a_mux_follows_its_report_then_its_means_then_its_state)
{
	enum report { NOTHING, HELD, ASKED_AND_HELD, NO_BGP, NO_SUBNET };
	static const struct {
		const char *what, *state;
		enum routing routing;
		enum report report;
		bool is_on_segment;
		enum mux_verdict want;
	} rows[] = {
		{ "the usual case", "announcing", ROUTING_BGP, HELD, false, VERDICT_ANNOUNCES },
		{ "a tenant sees only the state", "announcing", ROUTING_UNKNOWN, NOTHING, false, VERDICT_ANNOUNCES },
		{ "the state alone is no route", "announcing", ROUTING_NONE, NOTHING, false, VERDICT_NO_MEANS },
		{ "a static route", "announcing", ROUTING_NONE, HELD, false, VERDICT_ANNOUNCES },
		{ "a tenant sees no means", "announcing", ROUTING_UNKNOWN, NO_BGP, false, VERDICT_NO_MEANS },
		{ "nor the subnets", "announcing", ROUTING_UNKNOWN, NO_SUBNET, true, VERDICT_NO_MEANS },
		{ "a plan moves it to the segment", "announcing", ROUTING_NONE, NO_BGP, true, VERDICT_STANDS_BY },
		{ "BGP holds no segment VIP", "announcing", ROUTING_BGP, NOTHING, true, VERDICT_STANDS_BY },
		{ "the holder", "isolated", ROUTING_BGP, ASKED_AND_HELD, true, VERDICT_ANNOUNCES },
		{ "routes stay during a drain", "draining", ROUTING_BGP, NOTHING, false, VERDICT_DRAINS },
		{ "it has handed over", "draining", ROUTING_BGP, NOTHING, true, VERDICT_OUT_OF_SERVICE },
		{ "no router hears it", "isolated", ROUTING_BGP, NOTHING, false, VERDICT_OUT_OF_SERVICE },
		{ "drained", "drained", ROUTING_BGP, NOTHING, false, VERDICT_OUT_OF_SERVICE },
		{ "down", "down", ROUTING_UNKNOWN, NOTHING, false, VERDICT_OUT_OF_SERVICE },
		{ "busy", "unreachable", ROUTING_UNKNOWN, NOTHING, false, VERDICT_NO_ANSWER },
	};
	struct ip_addr vip = test_addr("10.0.0.80");
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		const enum report report = rows[i].report;
		struct vip_run run = { vip, vip, .is_on_segment = report == NO_SUBNET };
		struct node_status mux = { .arrivals = { .vip = vip, .is_held = report == ASKED_AND_HELD },
			                       .announce = { .routing = rows[i].routing,
			                                     .subnet = { { test_addr("10.0.0.31"), 24 }, true },
			                                     .n_held = report == HELD,
			                                     .held = &vip,
			                                     .n_unannounced = report == NO_BGP || report == NO_SUBNET,
			                                     .unannounced = &run } };
		(void)text_copy(mux.state, sizeof mux.state, rows[i].state);
		const struct store store = { .settings.announces_on_segment = rows[i].is_on_segment };
		ck_assert_msg(mux_verdict_of(&mux, &store, &(struct vip_config){ .vip = vip }) == rows[i].want, "%s",
		              rows[i].what);
	}
}
END_TEST

START_TEST(explain_passes_a_packet_only_if_a_mux_may_attract_it)
{
	static const struct {
		const char *state; // of the first mux. The second one is down
		enum routing routing;
		const char *want;
	} rows[] = { { "announcing", ROUTING_BGP, "passed" },
		         { "draining", ROUTING_BGP, "passed" },
		         { "drained", ROUTING_BGP, "dropped" },
		         { "announcing", ROUTING_NONE, "dropped" } };
	static struct explain_trace t;
	struct change put = test_put_vip(test_empty_vip("203.0.113.1"));
	struct store state;
	store_init(&state);
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct node_status muxes[] = { { .name = "mux1", .role = ROLE_MUX, .announce.routing = rows[i].routing },
			                           { .name = "mux2", .role = ROLE_MUX, .state = "down" } };
		const struct node_list nodes = { .n = 2, .items = muxes };
		(void)text_copy(muxes[0].state, sizeof muxes[0].state, rows[i].state);
		t = (struct explain_trace){ .query.dst = put.vip->vip, .state = &state, .vip = put.vip, .muxes = &nodes };
		json_t *steps = explain_steps_make(&t);
		ck_assert_str_eq(json_get_text(json_array_get(steps, 0), "outcome"), rows[i].want);
		json_decref(steps);
	}
	store_fini(&state);
	change_fini(&put);
}
END_TEST

static void evaluate(const struct node_list *nodes, struct findings *f)
{
	struct status_facts facts = { .state = &(struct store){ 0 }, .nodes = nodes };
	const struct vip_facts of_vips = status_facts_of_vips(&facts);
	bool has_more;
	ck_assert_int_eq(vip_verdict_list_suspects(&of_vips, &facts.suspects, &has_more), 0);
	ck_assert_int_eq(evaluate_announcing(&facts, f), 0);
	addr_list_fini(&facts.suspects);
}

START_TEST(a_vip_is_unannounced_only_if_every_mux_that_counts_says_so)
{
	static const struct {
		bool is_on_segment;
		const char *state, *first, *last; // of the second mux. The first one lists 10.0.0.10 to 10.0.0.20
		const char *object, *words;
	} rows[] = {
		{ true, "announcing", "10.0.0.21", "10.0.0.30", NULL, NULL },
		{ true, "announcing", "10.0.0.10", "10.0.0.10", "vip 10.0.0.10", "announces it: " },
		{ true, "announcing", "10.0.0.15", "10.0.0.30", "vip 10.0.0.15", "up to 10.0.0.20" },
		{ true, "drained", "10.0.0.21", "10.0.0.30", "vip 10.0.0.10", "up to 10.0.0.20" },
		{ false, "drained", "10.0.0.21", "10.0.0.30", "vip 10.0.0.10", "up to 10.0.0.20" },
		{ false, "down", "10.0.0.21", "10.0.0.30", NULL, NULL },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct vip_run runs[] = {
			{ test_addr("10.0.0.10"), test_addr("10.0.0.20"), .is_on_segment = rows[i].is_on_segment },
			{ test_addr(rows[i].first), test_addr(rows[i].last), .is_on_segment = rows[i].is_on_segment }
		};
		struct node_status muxes[2];
		struct findings f = { 0 };
		for (int m = 0; m < 2; m++) {
			muxes[m] = (struct node_status){
				.role = ROLE_MUX, .announce = { .routing = ROUTING_NONE, .n_unannounced = 1, .unannounced = &runs[m] }
			};
			(void)text_copy(muxes[m].state, sizeof muxes[m].state, m == 0 ? "announcing" : rows[i].state);
		}
		const struct node_list nodes = { .n = 2, .items = muxes };
		evaluate(&nodes, &f);
		ck_assert_uint_eq(f.n, rows[i].object != NULL);
		if (rows[i].object != NULL) {
			ck_assert_str_eq(f.items[0].object, rows[i].object);
			ck_assert_ptr_nonnull(strstr(f.items[0].text, rows[i].words));
		}
		findings_fini(&f);
	}
}
END_TEST

START_TEST(muxes_never_answer_for_a_vip_that_its_host_announces)
{
	const struct store store = { .settings.announces_on_segment = true };
	struct error err = { 0 };
	struct vip_config *vip = test_empty_vip("10.0.0.80");
	vip->vm.dip = test_addr("10.1.1.11");
	ck_assert(store_is_on_segment(&store, vip));
	vip->vm.is_direct = true;
	ck_assert(!store_is_on_segment(&store, vip));
	vip->announce = ANNOUNCE_SEGMENT;
	ck_assert_int_eq(vip_config_validate(vip, &err), 0);
	ck_assert(!store_is_on_segment(&store, vip));
	vip_config_destroy(vip);
}
END_TEST

START_TEST(a_vip_is_undelivered_only_if_every_mux_with_routes_says_so)
{
	static const struct {
		const char *state; // of the first mux. The second one lists the VIP
		enum routing routing;
		uint32_t n_listed, n_findings;
	} rows[] = { { "announcing", ROUTING_BGP, 1, 1 },     { "announcing", ROUTING_BGP, 0, 0 },
		         { "announcing", ROUTING_UNKNOWN, 0, 0 }, { "announcing", ROUTING_NONE, 0, 1 },
		         { "drained", ROUTING_BGP, 0, 1 },        { "down", ROUTING_UNKNOWN, 0, 1 } };
	struct ip_addr vip = test_addr("192.0.2.9");
	const struct node_status lister = { .role = ROLE_MUX,
		                                .state = "announcing",
		                                .announce = {
											.routing = ROUTING_BGP, .n_undelivered = 1, .undelivered = &vip } };
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct node_status muxes[] = { lister, lister };
		const struct node_list nodes = { .n = 2, .items = muxes };
		struct findings f = { 0 };
		(void)text_copy(muxes[0].state, sizeof muxes[0].state, rows[i].state);
		muxes[0].announce.routing = rows[i].routing;
		muxes[0].announce.n_undelivered = rows[i].n_listed;
		evaluate(&nodes, &f);
		ck_assert_uint_eq(f.n, rows[i].n_findings);
		ck_assert(route_view_is_undelivered(&nodes, &vip) == (f.n > 0));
		findings_fini(&f);
	}
}
END_TEST

START_TEST(an_aggregate_hides_a_withdrawal_while_it_is_announced)
{
	char text[ROUTE_VIEW_TEXT_BYTES];
	struct aggregate aggregate = { .route = { { test_addr("203.0.113.0"), 24 }, true }, .is_announced = true };
	struct node_status mux = { .role = ROLE_MUX,
		                       .state = "announcing",
		                       .announce = { .n_aggregates = 1, .aggregates = &aggregate } };
	const struct node_list nodes = { .n = 1, .items = &mux };
	struct vip_config *vip = test_empty_vip("203.0.113.77");
	struct change mark = { .key = { .kind = OBJECT_VIP_BLACKHOLE, .addr = vip->vip } };
	struct store state;
	store_init(&state);
	ck_assert_ptr_null(route_view_explain_cover(&nodes, &state, vip, text));
	ck_assert_ptr_null(route_view_warn_of_cover(&nodes, vip, text));
	ck_assert_int_eq(store_apply(&state, &mark), 0);
	ck_assert_ptr_nonnull(route_view_explain_cover(&nodes, &state, vip, text));
	aggregate.is_announced = false;
	ck_assert_ptr_null(route_view_explain_cover(&nodes, &state, vip, text));
	vip->on_overload = OVERLOAD_BLACKHOLE;
	ck_assert_ptr_nonnull(route_view_warn_of_cover(&nodes, vip, text));
	aggregate.route.prefix.bits = 26;
	ck_assert_ptr_null(route_view_warn_of_cover(&nodes, vip, text));
	store_fini(&state);
	vip_config_destroy(vip);
}
END_TEST

START_TEST(a_gap_follows_from_the_advertisement_and_the_means_of_the_mux)
{
	static const struct {
		const char *vip, *name; // of an interface or a peer
		enum advertise by;
		enum announce_gap want;
	} rows[] = {
		{ "10.9.0.80", "", ADVERTISE_NONE, GAP_UNUSED },
		{ "10.9.0.80", "", ADVERTISE_SEGMENT, GAP_NONE },
		{ "10.8.0.80", "", ADVERTISE_SEGMENT, GAP_OFF_LINK },
		{ "10.8.0.80", "eth1", ADVERTISE_SEGMENT, GAP_NONE },
		{ "10.9.0.80", "eth2", ADVERTISE_SEGMENT, GAP_NO_INTERFACE },
		{ "10.9.0.255", "", ADVERTISE_SEGMENT, GAP_NO_HOST_ADDRESS },
		{ "fd00::80", "", ADVERTISE_SEGMENT, GAP_NO_ADDRESS },
		{ "10.8.0.80", "", ADVERTISE_BGP, GAP_NONE },
		{ "10.9.0.80", "up", ADVERTISE_BGP, GAP_ON_LINK },
		{ "10.8.0.80", "down", ADVERTISE_BGP, GAP_NO_SESSION },
		{ "10.8.0.80", "ttl", ADVERTISE_BGP, GAP_TTL_SECURITY },
		{ "10.8.0.80", "six", ADVERTISE_BGP, GAP_SESSION_FAMILY },
		{ "10.8.0.80", "edge", ADVERTISE_BGP, GAP_PEER_INTERFACE },
		{ "10.8.0.80", "other", ADVERTISE_BGP, GAP_NO_PEER },
	};
	static const struct store store;
	const struct bgp_session sessions[] = { { .name = "down" },
		                                    { .router = test_addr("10.9.0.2"), .name = "edge", .is_up = true },
		                                    { .name = "up", .is_up = true },
		                                    { .name = "ttl", .suspects_ttl = true },
		                                    { .name = "six", .is_up = true, .lacks_ip4 = true } };
	struct mux_interface nics[] = { { .name = "eth0" }, { { { test_addr("10.9.0.1"), 24 }, true }, "eth1" } };
	const struct announce_status announce = { .routing = ROUTING_BGP,
		                                      .subnet = { { test_addr("10.0.0.31"), 24 }, true },
		                                      .n_interfaces = 2,
		                                      .interfaces = nics };
	const struct mux_means mux = { &announce, sessions, 5, false };
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct listed_name name = { "" };
		const bool has_name = text_copy(name.name, sizeof name.name, rows[i].name) && name.name[0] != '\0';
		struct advertisement a = { .by = rows[i].by,
			                       .interfaces = &name,
			                       .peers = &name,
			                       .n_interfaces = has_name && rows[i].by == ADVERTISE_SEGMENT,
			                       .n_peers = has_name };
		struct vip_config vip = { .vip = test_addr(rows[i].vip),
			                      .announced = { &a, 1, .is_by_pool = true, .on_segment = a.by == ADVERTISE_SEGMENT,
			                                     .by_bgp = a.by == ADVERTISE_BGP } };
		ck_assert_msg(announce_gaps_worst(announce_gaps_find(&mux, &store, &vip)) == rows[i].want, "row %zu", i);
		vip.announced.n_own = 0;
		ck_assert(announce_gaps_level(announce_gaps_find(&mux, &store, &vip)) == LEVEL_NO_MEANS);
	}
}
END_TEST

static uint32_t count_findings(const struct announce_gaps gaps[2])
{
	struct vip_run runs[2];
	struct node_status muxes[2];
	struct findings f = { 0 };
	for (int m = 0; m < 2; m++) {
		const bool has_means = announce_gaps_level(gaps[m]) != LEVEL_NO_MEANS;
		const bool is_impaired = has_means && announce_gaps_worst(gaps[m]) != GAP_NONE;
		runs[m] = (struct vip_run){ test_addr("10.0.0.80"), test_addr("10.0.0.80"), .is_on_segment = true,
			                        .segment_gap = gaps[m].segment, .route_gap = gaps[m].route };
		muxes[m] = (struct node_status){ .role = ROLE_MUX,
			                             .state = "announcing",
			                             .announce = { .n_unannounced = !has_means,
			                                           .unannounced = &runs[m],
			                                           .n_impaired = is_impaired,
			                                           .impaired = &runs[m] } };
	}
	const struct node_list nodes = { .n = 2, .items = muxes };
	evaluate(&nodes, &f);
	const uint32_t n = f.n;
	findings_fini(&f);
	return n;
}

START_TEST(a_vip_with_both_methods_has_one_finding_if_neither_works_at_any_mux)
{
	static const uint8_t segment[] = { GAP_NONE, GAP_NOT_SELECTED, GAP_NO_INTERFACE, ANNOUNCE_GAPS };
	static const uint8_t route[] = { GAP_NONE, GAP_NOT_SELECTED, GAP_NO_BGP, GAP_NO_SESSION };
	for (uint32_t i = 0; i < 256; i++) {
		const struct announce_gaps g[] = { { segment[i % 4], route[i / 4 % 4] },
			                               { segment[i / 16 % 4], route[i / 64] } };
		ck_assert_uint_eq(count_findings(g), memchr(g, GAP_NONE, sizeof g) == NULL);
	}
}
END_TEST

SUITE_MAIN("announcing", a_gap_follows_from_the_advertisement_and_the_means_of_the_mux,
           a_vip_with_both_methods_has_one_finding_if_neither_works_at_any_mux,
           a_vip_is_undelivered_only_if_every_mux_with_routes_says_so,
           an_aggregate_hides_a_withdrawal_while_it_is_announced, explain_passes_a_packet_only_if_a_mux_may_attract_it,
           the_verdict_on_a_mux_follows_its_report_then_its_means_then_its_state,
           a_mux_with_routes_of_its_own_is_doubted_only_inside_its_subnet,
           a_vip_is_unannounced_only_if_every_mux_that_counts_says_so,
           muxes_never_answer_for_a_vip_that_its_host_announces)
