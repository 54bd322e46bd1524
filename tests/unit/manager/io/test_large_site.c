// What a manager tells operators about a site that is large, or too large for it.
#include "common/model/conditions/conditions.h"
#include "manager/core/distribution/distribution.h"
#include "manager/io/peers/event_service.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/roster.h"
#include "manager/io/queries/nodes_batch.h"
#include "tests/support/suite.h"

#include "common/base/check.h"
#include "tests/unit/manager/inner_manager.h"

static struct inner_manager m;

// Commits one command with a change for each of the hosts from `first` on: "host", "gone" or "-gone".
static void change_hosts(const char *verb, uint32_t first, uint32_t n)
{
	static char text[500 * 48];
	text[0] = '\0';
	for (uint32_t i = first; i < first + n; i++) {
		char addr[IP_ADDR_TEXT_BYTES] = "";
		const size_t used = strlen(text);
		if (strcmp(verb, "host") == 0)
			CHECK(text_format(addr, sizeof addr, "10.1.%u.%u", i / 200, i % 200 + 1));
		CHECK(text_format(text + used, sizeof text - used, "%s h%u %s ; ", verb, i, addr));
	}
	inner_manager_commit(&m, text);
}

static uint64_t manager_counter(const char *name)
{
	static struct inner_answer answer;
	inner_manager_ask(&m, &(struct message){ .type = MESSAGE_CLUSTER_REQUEST }, &answer);
	RUN_UNTIL(&m.loop, answer.n > 0);
	return counter_value(answer.reply.cluster.counters, answer.reply.cluster.n_counters, name, UINT64_MAX);
}

START_TEST(a_manager_reports_when_the_site_outgrows_its_limit_of_open_files)
{
	inner_manager_begin(&m);
	m.server->max_conns = 122;
	change_hosts("host", 0, 80);
	ck_assert_uint_eq(manager_counter("descriptors_missing"), 0);
	change_hosts("host", 80, 8);
	ck_assert_uint_eq(manager_counter("descriptors_missing"), 9);
	inner_manager_end(&m);
}
END_TEST

// ---- events ----

static uint64_t seen_seq;

static void run_for(uint32_t ms)
{
	const uint64_t until_ms = clock_ms(CLOCK_MONOTONIC) + ms;
	RUN_UNTIL(&m.loop, clock_ms(CLOCK_MONOTONIC) >= until_ms);
}

// Returns the events of this type since the site began, and stores the cause of the last one.
static uint32_t count_events(enum event_type type, const char *object, const char **ret_cause)
{
	const struct event_ring *ring = &m.server->machine.state.events;
	uint32_t n = 0;
	for (const struct cluster_event *e = event_ring_after(ring, seen_seq); e != NULL;
	     e = event_ring_after(ring, e->seq)) {
		if (!event_is(e, type) || (object != NULL && strcmp(e->object, object) != 0))
			continue;
		n++;
		if (ret_cause != NULL)
			*ret_cause = e->cause;
	}
	return n;
}

// The leader marks no host by itself.
static void begin_site(enum summaries_setting summaries, uint32_t n_hosts)
{
	char text[64];
	inner_manager_begin(&m);
	CHECK(text_format(text, sizeof text, "settings 60 host_gone_ms=0 summaries=%d", summaries));
	inner_manager_commit(&m, text);
	for (uint32_t first = 0; first < n_hosts; first += 500)
		change_hosts("host", first, n_hosts - first < 500 ? n_hosts - first : 500);
	seen_seq = m.server->machine.state.events.last_seq;
}

START_TEST(a_rack_that_fails_and_returns_is_a_few_events)
{
	const char *cause = "";
	begin_site(SUMMARIES_ON, 500);
	for (uint32_t first = 0; first < 400; first += 50)
		change_hosts("gone", first, 50);
	change_hosts("-gone", 0, 400);
	RUN_UNTIL(&m.loop, count_events(EVENT_EVENT_SUMMARY, NULL, NULL) == 2);
	ck_assert_uint_eq(count_events(EVENT_EVENT_STORM, "hosts", NULL), 1);
	ck_assert_uint_eq(count_events(EVENT_HOST_GONE, NULL, NULL), 3);
	ck_assert_uint_eq(count_events(EVENT_HOST_BACK, NULL, NULL), 3);
	ck_assert_uint_eq(count_events(EVENT_EVENT_SUMMARY, "host-gone", &cause), 1);
	ck_assert_msg(strstr(cause, "397 more: h3, h4, h5,") == cause, "%s", cause);

	inner_manager_commit(&m, "vip 203.0.113.10 shop web tcp 80 10.2.1.11:80"); // other kinds still pass
	ck_assert_uint_eq(count_events(EVENT_VIP_APPLIED, NULL, NULL), 1);
	ck_assert_uint_eq(count_events(EVENT_ALL_ABSENT, NULL, NULL), 1);
	inner_manager_end(&m);
}
END_TEST

START_TEST(a_site_of_any_size_summarises_a_storm_unless_a_setting_says_otherwise)
{
	static const struct {
		enum summaries_setting summaries;
		uint32_t n_hosts;
		uint32_t n_gone;
		bool is_storm;
	} rows[] = {
		{ SUMMARIES_DEFAULT, 100, 32, false }, { SUMMARIES_DEFAULT, 100, 33, true },
		{ SUMMARIES_OFF, 10001, 200, false },  { SUMMARIES_ON, 100, 32, false },
		{ SUMMARIES_ON, 100, 33, true },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		begin_site(rows[i].summaries, rows[i].n_hosts);
		change_hosts("gone", 0, 20);
		change_hosts("gone", 20, rows[i].n_gone - 20);
		ck_assert_uint_eq(count_events(EVENT_EVENT_STORM, NULL, NULL), rows[i].is_storm);
		ck_assert_uint_eq(count_events(EVENT_HOST_GONE, NULL, NULL), rows[i].is_storm ? 20 : rows[i].n_gone);
		inner_manager_end(&m);
	}
}
END_TEST

START_TEST(many_muxes_that_report_the_same_paths_are_summarised)
{
	for (uint32_t n_muxes = 32; n_muxes <= 33; n_muxes++) {
		char text[64];
		begin_site(SUMMARIES_ON, 1);
		for (uint32_t i = 0; i < n_muxes; i++) {
			CHECK(text_format(text, sizeof text, "mux m%u 10.0.9.%u", i, i + 1));
			inner_manager_commit(&m, text);
		}
		for (uint32_t i = 0; i < n_muxes; i++) {
			const struct cluster_event e = event_make(EVENT_PATHS_BROKEN, "m0", "to h0");
			event_service_add(m.server, &e);
		}
		run_for(6000);
		ck_assert_uint_eq(count_events(EVENT_PATHS_BROKEN, NULL, NULL), n_muxes == 32 ? 32 : 3);
		ck_assert_uint_eq(count_events(EVENT_EVENT_SUMMARY, "paths-broken", NULL), n_muxes == 33);
		inner_manager_end(&m);
	}
}
END_TEST

// ---- muxes that lag ----

// Returns true if the leader reports mux1 as behind, while it has this version and calls itself healthy.
static bool is_reported_behind(uint64_t version)
{
	struct node *node = roster_lookup(m.server->roster, ROLE_MUX, "mux1");
	struct distribution *d = node_distribution(node);
	struct node_status item = { .name = "mux1", .role = ROLE_MUX };
	const uint64_t acked_version = d->acked_version;
	d->acked_version = 0; // as while it waits for a snapshot
	nodes_batch_take(&item, node, &(struct node_status){ .state = "announcing", .version = version });
	d->acked_version = acked_version;
	const bool is_behind = trouble_lookup(item.troubles, item.n_troubles, TROUBLE_MUX_BEHIND, "configuration") != NULL;
	node_status_fini(&item);
	return is_behind;
}

START_TEST(a_mux_is_behind_once_it_lacks_a_change_for_three_seconds)
{
	static struct test_node mux;
	begin_site(SUMMARIES_ON, 1);
	test_node_begin(&mux, &m.loop, &m.cluster, ROLE_MUX, "mux1", "10.0.0.31");
	RUN_UNTIL(&m.loop, mux.n_ups > 0);
	const uint64_t version = m.server->machine.state.store.version;
	for (uint32_t i = 1; i <= 300; i++)
		change_hosts("host", i, 1);
	run_for(2000);
	ck_assert(!is_reported_behind(version));
	run_for(2500);
	ck_assert(is_reported_behind(version));
	ck_assert(is_reported_behind(version + 299));
	ck_assert(!is_reported_behind(version + 300));

	test_node_end(&mux);
	inner_manager_lead(false);
	inner_manager_lead(true);
	test_node_begin(&mux, &m.loop, &m.cluster, ROLE_MUX, "mux1", "10.0.0.31");
	RUN_UNTIL(&m.loop, mux.n_ups > 0);
	ck_assert(is_reported_behind(version)); // a new leader does not wait to say so
	ck_assert(!is_reported_behind(version + 299));
	test_node_end(&mux);
	inner_manager_end(&m);
}
END_TEST

SUITE_MAIN("large site", a_manager_reports_when_the_site_outgrows_its_limit_of_open_files,
           a_rack_that_fails_and_returns_is_a_few_events,
           a_site_of_any_size_summarises_a_storm_unless_a_setting_says_otherwise,
           many_muxes_that_report_the_same_paths_are_summarised,
           a_mux_is_behind_once_it_lacks_a_change_for_three_seconds)
