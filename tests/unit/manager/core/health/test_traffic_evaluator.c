// From the failures that nodes report to findings, events and what anantactl makes of them.
#include "tests/support/suite.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/io/rpc/status_report.h"
#include "manager/clients/api/metrics/traffic_metrics.h"
#include "manager/clients/api/facts/traffic_rates.h"
#include "manager/core/health/traffic_evaluator.h"
#include "tests/support/vip_builder.h"
#include "tests/support/wall_builder.h"
#include "tests/unit/manager/objects.h"

#define VIP "203.0.113.10"

static struct cluster_state state;
static struct traffic_judge judge;
static struct mono_time now;
static uint32_t n_events;
static struct traffic_failure failures[TRAFFIC_FAILURES_MAX + 1];

static struct ip_addr dip_of(uint32_t i)
{
	char text[IP_ADDR_TEXT_BYTES];
	(void)text_format(text, sizeof text, "10.1.%u.%u", 1 + i / 200, 1 + i % 200);
	return addr_of(text);
}

static void put(struct change c)
{
	ck_assert_int_eq(store_apply(&state.store, &c), 0);
	change_fini(&c);
}

// Its endpoints have the ports from 80 on. The test may alter it.
static struct vip_config *put_vip(const char *addr, uint32_t n_endpoints, uint32_t n_dips)
{
	struct vip_config *vip = memory_array(1, sizeof *vip);
	*vip = (struct vip_config){ .vip = addr_of(addr),
		                        .tenant = "shop",
		                        .n_endpoints = n_endpoints,
		                        .endpoints = memory_array(n_endpoints, sizeof *vip->endpoints) };
	for (uint32_t i = 0; i < n_endpoints; i++) {
		struct endpoint *e = &vip->endpoints[i];
		*e = (struct endpoint){
			.protocol = TRAFFIC_TCP, .port = 80 + i, .n_dips = n_dips, .dips = memory_array(n_dips, sizeof *e->dips)
		};
		for (uint32_t k = 0; k < n_dips; k++)
			e->dips[k] = (struct endpoint_dip){ .dip = dip_of(k), .port = 8080, .weight = 1 };
	}
	put((struct change){ .key = object_key_of_addr(OBJECT_VIP, &vip->vip), .vip = vip });
	return vip;
}

static struct vip_config *begin(uint32_t n_dips)
{
	char text[IP_ADDR_TEXT_BYTES];
	ck_assert_int_eq(cluster_state_init(&state), 0);
	must_apply(&state, "schema 5 ; cluster 7 ; host host1 10.0.0.21 ; host host2 10.0.0.22");
	for (uint32_t i = 0; i < n_dips; i++) {
		const struct ip_addr dip = dip_of(i);
		put(test_put_dip(ip_addr_format(&dip, text), "host1", "vm"));
	}
	now = mono_from_us(1000000);
	n_events = 0;
	return put_vip(VIP, 1, n_dips);
}

static void end(void)
{
	traffic_judge_fini(&judge);
	cluster_state_fini(&state);
}

static struct traffic_failure failure(uint32_t dip, enum traffic_outcome cause, uint32_t n)
{
	return (struct traffic_failure){ .key = { addr_of(VIP), dip_of(dip), 80, TRAFFIC_TCP, TRAFFIC_OF_ENDPOINT },
		                             .cause = cause,
		                             .n_failed = n };
}

static uint32_t report(const char *node, uint32_t n)
{
	return traffic_judge_on_report(&judge, &state.store, (struct failure_origin){ node, node[0] == 'm' },
	                               &(struct traffic_failures){ true, n, failures }, now);
}

static void pass(uint32_t seconds)
{
	for (; seconds > 0; seconds--) {
		struct event_list events = { 0 };
		now = mono_add_us(now, 1000000);
		traffic_judge_step(&judge, &state.store, now, TEST_TIME_MS + now.us / 1000, &events);
		for (uint32_t i = 0; i < events.n; i++, n_events++)
			event_ring_append(&state.events, &events.items[i], TEST_TIME_MS);
		event_list_fini(&events);
	}
}

static struct traffic_findings list(struct findings_request request)
{
	struct traffic_findings page;
	ck_assert_int_eq(traffic_evaluator_list(&judge, &(struct sight){ &state, IDENTITY_VIEWER, NULL }, &request, &page),
	                 0);
	return page;
}

// A second later.
static const char *verdict(void)
{
	pass(1);
	const struct traffic_findings page = list((struct findings_request){ .vip = addr_of(VIP) });
	const char *name = page.n > 0 ? traffic_finding_name(page.items) : "";
	memory_free(page.items);
	return name;
}

static const char *verdict_on(struct traffic_failure f)
{
	failures[0] = f;
	ck_assert_uint_eq(report(f.key.kind == TRAFFIC_OF_WHOLE ? "mux1" : "host1", 1), 0);
	return verdict();
}

START_TEST(a_finding_takes_three_failures_at_one_dip_or_at_a_fair_part_of_them)
{
	static const struct {
		uint32_t n_dips, n_failing, n_each;
		bool has_served;
		enum traffic_outcome cause;
		const char *want;
	} rows[] = {
		{ 1, 1, 2, true, TRAFFIC_REFUSED, "" },
		{ 1000, 1, 3, true, TRAFFIC_REFUSED, "clients-refused" },
		{ 4, 2, 1, false, TRAFFIC_INCOMPLETE, "" },
		{ 4, 3, 1, true, TRAFFIC_INCOMPLETE, "no-return-path" },
		{ 12, 3, 1, true, TRAFFIC_LIMITED, "dip-limited" },
		{ 13, 3, 1, true, TRAFFIC_LIMITED, "" },
		{ 1000, 7, 1, false, TRAFFIC_UNANSWERED, "" },
		{ 1000, 8, 1, false, TRAFFIC_UNANSWERED, "clients-unanswered" },
		{ 1000, 99, 2, true, TRAFFIC_UNANSWERED, "" },
		{ 1, 1, 99, true, TRAFFIC_WALLED, "" },
		{ 1, 1, 3, false, TRAFFIC_WALLED, "clients-denied" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		begin(rows[i].n_dips);
		for (uint32_t k = 0; k < rows[i].n_failing; k++) {
			failures[k] = failure(k, rows[i].cause, rows[i].n_each);
			failures[k].has_ever_served = rows[i].has_served;
		}
		ck_assert_uint_eq(report("host1", rows[i].n_failing), 0);
		ck_assert_msg(strcmp(verdict(), rows[i].want) == 0, "row %zu", i);
		ck_assert_uint_eq(n_events, rows[i].want[0] != '\0' && rows[i].cause != TRAFFIC_WALLED);
		end();
	}
}
END_TEST

START_TEST(a_repair_ends_a_finding_without_further_traffic)
{
	struct vip_config *vip = begin(1);
	ck_assert_str_eq(verdict_on(failure(0, TRAFFIC_REFUSED, 3)), "clients-refused");
	vip->endpoints[0].dips[0].port = 8081;
	ck_assert_str_eq(verdict(), "");
	pass(10);
	failures[0].age_s = 10;
	ck_assert_str_eq(verdict_on(failures[0]), "");
	ck_assert_str_eq(verdict_on(failure(0, TRAFFIC_REFUSED, 4)), "clients-refused");

	put(test_put_group("shop", "web", "in tcp 80 from 0.0.0.0/0"));
	put(test_put_policy("10.1.1.1", "shop", "web"));
	ck_assert_str_eq(verdict_on(failure(0, TRAFFIC_WALLED, 3)), "port-blocked");
	put(test_put_group("shop", "web", "in tcp 8081 from 192.0.2.0/24"));
	ck_assert_str_eq(verdict(), "");

	vip->limits.syn_per_s = 10;
	ck_assert_str_eq(verdict_on((struct traffic_failure){ .key = { .vip = vip->vip, .kind = TRAFFIC_OF_WHOLE },
	                                                      .cause = TRAFFIC_LIMITED,
	                                                      .n_failed = 9 }),
	                 "vip-limited");
	ck_assert_uint_eq(report("host1", 0), 0);
	pass(1);
	ck_assert_str_eq(verdict_on(failure(0, TRAFFIC_INCOMPLETE, 3)), "vip-limited");
	vip->limits.syn_per_s = 1000;
	ck_assert_str_eq(verdict(), "");
	pass(TRAFFIC_EVALUATOR_CALM_S);
	ck_assert_uint_eq(judge.endpoints.n + judge.n_faults, 0);
	end();
}
END_TEST

START_TEST(failures_that_a_probe_has_found_or_that_udp_may_have_are_ignored)
{
	struct endpoint *e = begin(1)->endpoints;
	struct change_list marks =
		changes_of("unhealthy 10.1.1.1 " VIP " tcp 80 cause=refused ; -unhealthy 10.1.1.1 " VIP " tcp 80");
	put(marks.items[0]);
	ck_assert_str_eq(verdict_on(failure(0, TRAFFIC_REFUSED, 3)), "");
	put(marks.items[1]);
	ck_assert_str_eq(verdict(), "");
	change_list_fini(&marks);
	e->protocol = failures[0].key.protocol = TRAFFIC_UDP;
	ck_assert_str_eq(verdict_on(failures[0]), "clients-refused");
	e->ignores_refusals = true;
	ck_assert_str_eq(verdict(), "");
	failures[0].cause = TRAFFIC_UNANSWERED;
	ck_assert_str_eq(verdict_on(failures[0]), "");
	end();
}
END_TEST

START_TEST(failures_count_while_a_probe_of_another_port_fails_at_all_dips)
{
	begin(2)->endpoints->probe = (struct probe){ .type = PROBE_HTTP, .port = 10256 };
	struct change_list marks = changes_of("unhealthy 10.1.1.1 " VIP " tcp 80 ; unhealthy 10.1.1.2 " VIP " tcp 80");
	put(marks.items[0]);
	ck_assert_str_eq(verdict_on(failure(0, TRAFFIC_REFUSED, 3)), "");
	put(marks.items[1]);
	pass(10);
	ck_assert_str_eq(verdict_on(failure(0, TRAFFIC_REFUSED, 4)), "clients-refused");
	change_list_fini(&marks);
	end();
}
END_TEST

START_TEST(a_node_speaks_only_of_its_own_dips_and_only_while_it_lives)
{
	begin(1);
	failures[0] = failure(0, TRAFFIC_REFUSED, 3);
	failures[1] = failure(0, TRAFFIC_OUTCOMES, 3);
	ck_assert_uint_eq(report("host2", 1) + report("mux1", 1), 2);
	ck_assert_uint_eq(judge.endpoints.n, 0);
	ck_assert_uint_eq(report("host1", 2), 1);
	ck_assert_uint_eq(report("host2", 0), 0);
	pass(TRAFFIC_FAILURE_S);
	ck_assert_str_eq(verdict(), "clients-refused");
	pass(TRAFFIC_REFRESH_S);
	ck_assert_str_eq(verdict(), "");
	end();
}
END_TEST

START_TEST(neither_flapping_nor_a_new_leader_repeats_events)
{
	begin(1);
	for (int i = 0; i < 50; i++) {
		ck_assert_str_eq(verdict_on(failure(0, TRAFFIC_REFUSED, 3)), "clients-refused");
		report("host1", 0);
		ck_assert_str_eq(verdict(), "");
		pass(60);
	}
	ck_assert_uint_eq(n_events, 5);
	for (int is_over = 0; is_over < 2; is_over++) {
		traffic_judge_fini(&judge);
		traffic_evaluator_recall(&judge, &state.events, now, TEST_TIME_MS);
		pass(10);
		report("host1", !is_over);
		pass(10);
		ck_assert_uint_eq(n_events, 5 + is_over);
	}
	end();
}
END_TEST

START_TEST(many_findings_come_in_pages_and_make_few_events)
{
	enum { N = TRAFFIC_FINDINGS_PER_REPLY + 1 };
	begin(1);
	put_vip(VIP, N, 1);
	for (uint32_t i = 0; i < N; i++) {
		failures[i] = failure(0, TRAFFIC_REFUSED, 3);
		failures[i].key.port += i;
	}
	report("host1", N);
	pass(1 + TRAFFIC_EVALUATOR_EVENT_S);
	ck_assert_uint_eq(n_events, TRAFFIC_EVALUATOR_EVENTS_BURST + 1);
	const struct traffic_findings first = list((struct findings_request){ 0 });
	const struct traffic_findings second = list((struct findings_request){ .after = first.items[first.n - 1].key });
	ck_assert(first.n == N - 1 && first.has_more && second.n == 1 && !second.has_more);
	memory_free(first.items);
	memory_free(second.items);
	end();
}
END_TEST

START_TEST(a_node_reports_notable_changes_at_once_and_nothing_while_all_is_well)
{
	struct failure_report last = { 0 };
	struct traffic_failures all = { true, 0, failures };
	ck_assert(!failure_report_take(&last, &all, 99000));
	for (uint32_t n = all.n = 1; n <= 8; n++) {
		failures[0] = failure(0, TRAFFIC_WALLED, n);
		ck_assert_int_eq(failure_report_take(&last, &all, 100000), n <= 4 || n == 8);
	}
	ck_assert(failure_report_take(&last, &all, 110000));
	failures[0].age_s = 11;
	ck_assert(!failure_report_take(&last, &all, 120000));
	all.n = 0;
	ck_assert(failure_report_take(&last, &all, 120000));

	for (uint32_t i = 0; i <= TRAFFIC_FAILURES_MAX; i++)
		failures[i] = failure(i, i < TRAFFIC_FAILURES_MAX ? TRAFFIC_WALLED : TRAFFIC_REFUSED, 1);
	all = failure_report_select(failures, TRAFFIC_FAILURES_MAX + 1);
	ck_assert(all.n == TRAFFIC_FAILURES_MAX && all.items[0].cause == TRAFFIC_REFUSED);
	memory_free(all.items);
}
END_TEST

START_TEST(the_metrics_of_dips_end_at_their_limit)
{
	char *text;
	size_t n_text;
	uint32_t n_series = 0;
	begin(0);
	put_vip(VIP, 10, TRAFFIC_METRICS_ROWS_MAX / 10);
	const struct vip_config *beyond = put_vip("203.0.113.11", 1, 1);
	struct traffic_metrics t = traffic_metrics_plan(metrics_create(), &state.store);
	ck_assert(t.n_omitted == 1 && ip_addr_equal(&t.ask.below, &beyond->vip));
	struct traffic_row row = { .key.vip = beyond->vip };
	ck_assert_uint_eq(traffic_page_select(&t.ask, &row, 1).n_rows, 0);
	for (uint32_t i = 0; i <= TRAFFIC_METRICS_ROWS_MAX; i++)
		traffic_metrics_add_row(&(struct traffic_row){ .key = failure(i, 0, 0).key, .n_punted = 1 }, "host1", &t);
	FILE *out = open_memstream(&text, &n_text);
	ck_assert_int_eq(metrics_write(t.metrics, out), 0);
	fclose(out);
	for (const char *at = text; (at = memchr(at, '{', text + n_text - at)) != NULL; at++)
		n_series++;
	ck_assert_uint_eq(n_series, TRAFFIC_METRICS_ROWS_MAX * TRAFFIC_METRICS_ROW_SERIES);
	free(text);
	metrics_destroy(t.metrics);
	end();
}
END_TEST

START_TEST(rates_leave_out_a_host_that_has_restarted_or_missed_a_reading)
{
	static const uint64_t begun[][2] = { { 10, 30 }, { 500, 2 }, { 0, 900 }, { 700, 0 } };
	struct traffic_reading readings[2] = { { .at_ms = 1000 }, { .at_ms = 3000 } };
	const struct ip_addr vip = addr_of(VIP);
	for (uint32_t i = 0; i < 8; i++)
		if (begun[i / 2][i % 2] != 0)
			traffic_reading_add(
				&(struct traffic_row){ .key = failure(i / 2, 0, 0).key, .counts = { .begun = begun[i / 2][i % 2] } },
				"", &readings[i % 2]);
	json_t *rates = traffic_rates_make(&readings[0], &readings[1], &vip);
	ck_assert_int_eq(json_integer_value(json_object_get(rates, "connections_per_s")), 10);
	json_decref(rates);
	traffic_reading_fini(&readings[0]);
	traffic_reading_fini(&readings[1]);
}
END_TEST

SUITE_MAIN("traffic judge", a_finding_takes_three_failures_at_one_dip_or_at_a_fair_part_of_them,
           a_repair_ends_a_finding_without_further_traffic,
           failures_that_a_probe_has_found_or_that_udp_may_have_are_ignored,
           failures_count_while_a_probe_of_another_port_fails_at_all_dips,
           a_node_speaks_only_of_its_own_dips_and_only_while_it_lives, neither_flapping_nor_a_new_leader_repeats_events,
           many_findings_come_in_pages_and_make_few_events,
           a_node_reports_notable_changes_at_once_and_nothing_while_all_is_well, the_metrics_of_dips_end_at_their_limit,
           rates_leave_out_a_host_that_has_restarted_or_missed_a_reading)
