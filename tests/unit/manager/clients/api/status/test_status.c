// The census against what `status` finds in the whole state, the bounds of the overview, and where explain's steps end.
#include "tests/support/suite.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/model/limits.h"
#include "manager/clients/api/events/events.h"
#include "manager/clients/api/explain/explain_steps.h"
#include "manager/clients/api/status/cluster_map.h"
#include "manager/clients/api/status/evaluate.h"
#include "manager/clients/api/status/overview.h"
#include "manager/clients/api/status/summary.h"
#include "manager/core/queries/vip_grade_counts.h"
#include "tests/support/seed.h"
#include "tests/unit/manager/objects.h"

static struct cluster_state state;
static struct traffic_judge judge;
static struct traffic_findings reply;
static const struct cluster_view managers = { 1, { { .has_answered = true, .reply.is_leader = true } } };

__attribute__((format(printf, 1, 2))) static bool try_apply(const char *format, ...)
{
	char text[512];
	struct apply_result result;
	va_list args;
	va_start(args, format);
	CHECK(text_vformat(text, sizeof text, format, args));
	va_end(args);
	if (apply_text(&state, text, &result, &(struct error){ 0 }) != 0)
		return false;
	apply_result_fini(&result);
	return true;
}

static void begin(void)
{
	ck_assert_int_eq(cluster_state_init(&state), 0);
	must_apply(&state, "schema 17 ; cluster 7 ; host host0 10.0.0.20 ; host host1 10.0.0.21 ; "
	                   "dip 10.1.1.1 host1 vm1 if1 02:00:00:00:00:01");
}

static void forget_reply(void)
{
	memory_free(reply.items);
	memory_free(reply.census.worst);
	reply = (struct traffic_findings){ 0 };
}

static void end(void)
{
	forget_reply();
	traffic_judge_fini(&judge);
	cluster_state_fini(&state);
}

// As a tenant, or as an operator for NULL. Returns the number of requests.
static uint32_t copy_vip_counts(const char *tenant)
{
	struct grant_tenant name = { 0 };
	const struct grant grant = { .n_tenants = 1, .tenants = &name };
	const struct sight sight = { .state = &state,
		                         .role = tenant != NULL ? IDENTITY_TENANT : IDENTITY_OPERATOR,
		                         .grant = &grant };
	uint32_t n = 0;
	(void)text_copy(name.name, sizeof name.name, tenant != NULL ? tenant : "");
	for (forget_reply(); !reply.census.is_known; n++)
		CHECK(vip_grade_counts_collect(&state, &sight, &judge, &reply) == 0);
	return n;
}

// ---- the census ----

static uint32_t below(uint32_t n)
{
	return (uint32_t)random() % n;
}

// The state refuses some of these changes.
static void change_at_random(void)
{
	static const char *const options[] = { "", "refuse=1 ", "withdraw=1 " };
	const uint32_t vip = 1 + below(6);
	const uint32_t dip = 1 + below(4);
	const char *sign = below(3) == 0 ? "" : "-";
	switch (below(9)) {
	case 0:
	case 1:
		try_apply("vip 203.0.113.%u t%u %sweb tcp 80 probe=80 10.1.1.%u:%u 10.1.1.%u:%u", vip, below(2),
		          options[below(3)], dip, vip, dip % 4 + 1, vip);
		break;
	case 2:
	case 3: try_apply("dip 10.1.1.%u host%u vm%u if%u 02:00:00:00:00:0%u", dip, dip % 2, dip, dip, dip); break;
	case 4: try_apply("%s%u", below(2) == 0 ? "-vip 203.0.113." : "-dip 10.1.1.", dip); break;
	case 5: try_apply("%sdrain 10.1.1.%u", sign, dip); break;
	case 6: try_apply("%sgone host%u", sign, dip % 2); break;
	case 7: try_apply("%sunhealthy 10.1.1.%u 203.0.113.%u tcp 80", sign, dip, vip); break;
	default: try_apply("%sdivert 203.0.113.%u", sign, vip);
	}
}

static uint32_t count_vips_with_findings(const struct status_facts *facts)
{
	struct findings f = { 0 };
	json_t *vips = json_object();
	CHECK(evaluate_vips(facts, &f) == 0);
	for (uint32_t i = 0; i < f.n; i++)
		json_object_set(vips, f.items[i].command, json_true());
	const size_t n = json_object_size(vips);
	json_decref(vips);
	findings_fini(&f);
	return (uint32_t)n;
}

START_TEST(after_any_changes_the_census_counts_what_status_finds)
{
	struct node_status mux = { .role = ROLE_MUX, .state = "announcing" };
	const struct status_facts facts = { .managers = &managers,
		                                .state = &state.store,
		                                .nodes = &(struct node_list){ .n = 1, .items = &mux } };
	const struct vip_grade_counts *c = &reply.census;
	uint32_t n_mixed = 0;
	srandom((unsigned)test_seed());
	begin();
	for (uint32_t round = 0; round < 3000; round++) {
		struct status_summary s;
		for (uint32_t n = 1 + below(3); n > 0; n--)
			change_at_random();
		if (round % 500 == 0)
			replace_by_snapshot(&state);
		status_summarise(&facts, &s);
		copy_vip_counts("t0");
		const struct vip_grade_counts other = *c;
		copy_vip_counts("t1");
		ck_assert(other.n_vips + c->n_vips == s.n_vips && other.n_down + c->n_down == s.n_vips_in[VIP_STATE_DOWN]);
		copy_vip_counts(NULL);
		ck_assert(c->n_down == s.n_vips_in[VIP_STATE_DOWN] && c->n_away == s.n_vips_in[VIP_STATE_AWAY] &&
		          c->n_reduced == s.n_vips_in[VIP_STATE_REDUCED]);
		ck_assert_uint_eq(c->n_worst, count_vips_with_findings(&facts));
		n_mixed += c->n_down > 0 && c->n_away > 0 && c->n_reduced > 0;
	}
	ck_assert_uint_gt(n_mixed, 0);
	end();
}
END_TEST

START_TEST(thousands_of_broken_vips_are_graded_once_and_hide_no_other_fault)
{
	const struct vip_grade_counts *c = &reply.census;
	struct event_list events = { 0 };
	begin();
	for (uint32_t i = 0; i < 3000; i++)
		CHECK(try_apply("vip 198.18.%u.%u big web tcp 80 10.2.%u.%u:80", i / 200, 1 + i % 200, i / 200, 1 + i % 200));
	must_apply(&state, "vip 203.0.113.1 shop web tcp 80 10.1.1.1:80 10.1.1.2:80");
	ck_assert_uint_gt(copy_vip_counts(NULL), 1);
	ck_assert_uint_eq(copy_vip_counts("*"), 1);
	ck_assert(c->n_down == 3000 && c->n_reduced == 1 && c->n_worst == VIP_COUNTS_EXAMPLES + 1);
	ck_assert_uint_eq(c->n_unlisted, 3000 - VIP_COUNTS_EXAMPLES);

	struct traffic_failure failure = { .key = { addr_of("203.0.113.1"), addr_of("10.1.1.1"), 80, 6,
		                                        TRAFFIC_OF_ENDPOINT },
		                               .cause = TRAFFIC_REFUSED,
		                               .n_failed = 9 };
	traffic_judge_on_report(&judge, &state.store, (struct failure_origin){ "host1", false },
	                        &(struct traffic_failures){ true, 1, &failure }, mono_from_us(1000000));
	traffic_judge_step(&judge, &state.store, mono_from_us(2000000), TEST_TIME_MS + 60000, &events);
	copy_vip_counts("shop");
	ck_assert(c->n_vips == 1 && c->n_failing == 1 && c->n_down + c->n_reduced + c->n_unlisted == 0 && reply.n == 1);
	copy_vip_counts("big");
	ck_assert_uint_eq(c->n_failing + reply.n, 0);
	event_list_fini(&events);
	end();
}
END_TEST

// ---- the overview ----

static json_t *overview_of(const struct node_list *nodes, bool is_partial)
{
	const struct status_facts facts = { .managers = &managers,
		                                .state = &state.store,
		                                .nodes = nodes,
		                                .is_partial = is_partial,
		                                .totals = { .is_known = true, .n_vips = 1 } };
	struct findings f;
	ck_assert_int_eq(findings_make(&facts, &f), 0);
	json_t *overview = overview_make(&facts, &f, &(struct node_list){ 0 });
	findings_fini(&f);
	return overview;
}

START_TEST(the_overview_of_the_largest_cluster_is_small_and_counts_each_host_once)
{
	enum { N_AWAY = 3000, N = LIMIT_MUXES + N_AWAY + 1 };
	static struct bgp_session sessions[BGP_SESSIONS_MAX];
	struct host_path path = { .host = "left-out", .ip4 = PATH_SILENT };
	const struct node_list nodes = { N, memory_array(N, sizeof *nodes.items) };
	begin();
	for (uint8_t i = 0; i < BGP_SESSIONS_MAX; i++)
		sessions[i] = (struct bgp_session){ .router = { { 0x20, 1, i } }, .is_up = i + 1 < BGP_SESSIONS_MAX };
	for (uint32_t i = 0; i + 1 < N; i++) {
		nodes.items[i] = (struct node_status){ .role = ROLE_AGENT, .state = "unreachable" };
		if (i < LIMIT_MUXES)
			nodes.items[i] = (struct node_status){ .role = ROLE_MUX,
				                                   .state = "announcing",
				                                   .n_paths = 1,
				                                   .paths = &path,
				                                   .n_sessions = BGP_SESSIONS_MAX,
				                                   .sessions = sessions };
		(void)text_format(nodes.items[i].name, NAME_BYTES, "node%05u", i);
	}
	nodes.items[N - 1] = (struct node_status){ "well", ROLE_AGENT, "ready", .n_alike = 10000 - N_AWAY - 1 };
	json_t *overview = overview_of(&nodes, false);
	const json_t *map = json_object_get(overview, "map");
	const json_t *groups = json_object_get(map, "host_groups");
	ck_assert_uint_lt(json_dumpb(overview, NULL, 0, JSON_COMPACT), LIMIT_MUXES << 10); // the map has every mux
	ck_assert_str_eq(json_get_text(overview, "verdict"), "fail");
	ck_assert_uint_eq(json_get_number(overview, "more_findings"), N_AWAY - OVERVIEW_FINDINGS_PER_KIND);
	ck_assert_uint_eq(json_array_size(json_object_get(map, "routers")), MAP_ROUTERS_MAX);
	ck_assert_str_eq(json_get_text(json_array_get(json_object_get(map, "routers"), 0), "health"), "fail");
	ck_assert_str_eq(json_get_text(json_array_get(json_object_get(map, "hosts"), 0), "name"), "left-out");
	ck_assert_uint_eq(json_array_size(groups), 2);
	ck_assert_uint_eq(json_get_number(json_array_get(groups, 0), "count"), N_AWAY - (MAP_FAULTY_HOSTS_MAX - 1));
	ck_assert_uint_eq(json_get_number(json_array_get(groups, 1), "count"), 10000 - N_AWAY - 1);
	json_decref(overview);
	memory_free(nodes.items);
	end();
}
END_TEST

START_TEST(a_tenant_is_alarmed_only_when_no_mux_is_left)
{
	static const struct {
		uint32_t n_muxes;
		bool is_tenant;
		const char *verdict;
	} rows[] = { { 2, false, "fail" }, { 2, true, "ok" }, { 1, true, "fail" } };
	struct node_status muxes[] = { { "mux1", ROLE_MUX, .state = "down" }, { "mux2", ROLE_MUX, .state = "announcing" } };
	begin();
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		json_t *overview = overview_of(&(struct node_list){ rows[i].n_muxes, muxes }, rows[i].is_tenant);
		ck_assert_str_eq(json_get_text(overview, "verdict"), rows[i].verdict);
		json_decref(overview);
	}
	end();
}
END_TEST

START_TEST(without_a_leader_the_overview_says_so_and_counts_nothing)
{
	static const struct cluster_view follower = { 1, { { .has_answered = true } } };
	const struct status_facts facts = { .managers = &follower, .is_partial = true };
	struct findings f;
	ck_assert_int_eq(findings_make(&facts, &f), 0);
	json_t *overview = overview_make(&facts, &f, &(struct node_list){ 0 });
	ck_assert_str_eq(json_get_text(json_array_get(json_object_get(overview, "findings"), 0), "what"), "no-leader");
	ck_assert(json_is_null(json_object_get(overview, "vips")));
	json_decref(overview);
	findings_fini(&f);
}
END_TEST

// ---- events ----

START_TEST(lost_events_are_counted_also_from_the_middle)
{
	struct event_ring ring;
	ck_assert_int_eq(event_ring_init(&ring), 0);
	event_ring_append(&ring, &(struct cluster_event){ 0 }, TEST_TIME_MS);
	for (uint32_t i = 1; i < EVENTS_KEPT + 5; i++)
		event_ring_append(&ring, &(struct cluster_event){ .tenant = "loud" }, TEST_TIME_MS);
	ck_assert_uint_eq(event_ring_after(&ring, 0)->seq, 1);
	ck_assert_uint_eq(event_ring_count_lost(&ring, 0), 5);
	ck_assert_uint_eq(event_ring_count_lost(&ring, 5), 1);
	ck_assert_uint_eq(event_ring_count_lost(&ring, 6), 0);
	ck_assert_uint_eq(event_ring_count_lost(&ring, UINT64_MAX), 0);
	event_ring_fini(&ring);
}
END_TEST

START_TEST(a_vip_matches_only_as_a_whole_address)
{
	static const char *const causes[] = { "2001:db8::1 tcp 80", "of 2001:db8::1: down", "2001:db8::10",
		                                  "2001:db8::1:2" };
	json_t *args = json_pack("{s:s}", "vip", "2001:DB8:0::1");
	for (size_t i = 0; i < sizeof causes / sizeof *causes; i++) {
		json_t *event = json_pack("{s:s}", "cause", causes[i]);
		ck_assert_int_eq(events_match(event, args), i < 2);
		json_decref(event);
	}
	json_decref(args);
}
END_TEST

// ---- explain ----

// A step with a warning ends in "!".
static void expect_way(const struct explain_trace *t, const char *want)
{
	char way[256] = "";
	json_t *steps = explain_steps_make(t);
	for (size_t i = 0; i < json_array_size(steps); i++) {
		const json_t *s = json_array_get(steps, i);
		ck_assert_str_ne(json_get_text(s, "text"), "");
		(void)text_format(way + strlen(way), sizeof way - strlen(way), "%s%s %s%s", i > 0 ? ", " : "",
		                  json_get_text(s, "place"), json_get_text(s, "outcome"),
		                  json_get_text(s, "warning")[0] != '\0' ? "!" : "");
	}
	json_decref(steps);
	ck_assert_str_eq(way, want);
}

START_TEST(the_steps_mark_where_a_packet_ends)
{
	static struct explain_trace t;
	struct node_status mux = { "mux1", ROLE_MUX, .state = "announcing" };
	struct node_list muxes = { 1, &mux };
	begin();
	must_apply(&state, "vip 203.0.113.1 shop web tcp 80 probe=80 10.1.1.1:80");
	must_apply(&state, "unhealthy 10.1.1.1 203.0.113.1 tcp 80 cause=refused");
	t = (struct explain_trace){ .state = &state.store,
		                        .vip = store_vip(&state.store, 0),
		                        .muxes = &muxes,
		                        .query = { .protocol = 6, .dst_port = 80 },
		                        .err = { .code = ERR_TIMEOUT, .text = "no answer" } };
	expect_way(&t, "router passed, mux unknown");
	t.has_mux = true;
	t.at_mux.verdict = EXPLAIN_SENT;
	expect_way(&t, "router passed, mux passed, host unknown");
	t.is_unattached = true;
	expect_way(&t, "router passed, mux passed, host dropped");
	t.err.code = 0;
	t.n_hops = 2;
	t.hops[0].answer.verdict = EXPLAIN_SENT;
	t.hops[1].answer = (struct explain_answer){ EXPLAIN_DELIVERED, .dip = addr_of("10.1.1.1"), .back = EXPLAIN_SENT };
	expect_way(&t, "router passed, mux passed, host passed, host passed, vm delivered!");
	t.n_hops = 0;
	mux.announce.routing = ROUTING_NONE;
	t.at_mux = (struct explain_answer){ EXPLAIN_ANSWERED, .reason = "no_endpoint" };
	expect_way(&t, "router dropped, mux dropped");

	t.is_outbound = true;
	t.query.src = addr_of("10.1.1.1");
	t.n_hops = 1;
	expect_way(&t, "vm passed, host passed, router passed, mux dropped");
	t.has_mux = false;
	t.hops[0].answer.verdict = EXPLAIN_HELD;
	expect_way(&t, "vm passed, host held");
	end();
}
END_TEST

SUITE_MAIN("api-status", after_any_changes_the_census_counts_what_status_finds,
           thousands_of_broken_vips_are_graded_once_and_hide_no_other_fault,
           the_overview_of_the_largest_cluster_is_small_and_counts_each_host_once,
           a_tenant_is_alarmed_only_when_no_mux_is_left, without_a_leader_the_overview_says_so_and_counts_nothing,
           lost_events_are_counted_also_from_the_middle, a_vip_matches_only_as_a_whole_address,
           the_steps_mark_where_a_packet_ends)
