// Real managers, and muxes and agents that a test plays: hosts that vanish, what probes found, muxes that are down, drained or
// fenced, and the events of it.
#include "tests/support/suite.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "common/io/os/clock.h"
#include "common/model/conditions/conditions.h"
#include "manager/core/health/host_watch.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/objects.h"

#define WEB "203.0.113.10 tcp 80"

static struct cluster cluster;
static uv_loop_t loop;
static uv_timer_t tick; // so that conditions are looked at often
static struct test_node mux;
static struct test_node hosts[3];
static const char *const host_names[] = { "host1", "host2", "host3" };
static const char *const host_addrs[] = { "10.0.0.21", "10.0.0.22", "10.0.0.23" };

static void on_tick(uv_timer_t *timer)
{
}

static void begin_host(uint32_t i)
{
	test_node_begin(&hosts[i], &loop, &cluster, ROLE_AGENT, host_names[i], host_addrs[i]);
	hosts[i].reports = true;
}

static bool are_up(uint32_t n_hosts)
{
	bool are = manager_link_is_up(mux.link);
	for (uint32_t i = 0; i < n_hosts; i++)
		are &= manager_link_is_up(hosts[i].link);
	return are;
}

// A mux, and hosts with one DIP each: 10.1.1.11, 10.1.1.12, ..., in one endpoint with a probe.
static void begin(uint32_t n_managers, uint32_t n_hosts, const char *settings)
{
	static const char vip[] = "vip 203.0.113.10 shop web tcp 80 probe=8080 10.1.1.11:80 10.1.1.12:80";
	char dip[96];
	cluster_begin(&cluster, n_managers);
	uv_loop_init(&loop);
	uv_timer_init(&loop, &tick);
	uv_timer_start(&tick, on_tick, 20, 20);
	test_node_begin(&mux, &loop, &cluster, ROLE_MUX, "mux1", "10.0.0.31");
	mux.state = "announcing";
	for (uint32_t i = 0; i < n_hosts; i++)
		begin_host(i);
	RUN_UNTIL(&loop, are_up(n_hosts));
	cluster_must(&cluster, settings);
	for (uint32_t i = 0; i < n_hosts; i++) {
		(void)text_format(dip, sizeof dip, "dip 10.1.1.%u %s vm%u if1 02:00:00:00:00:0%u", 11 + i, host_names[i], i + 1,
		                  i + 1);
		cluster_must(&cluster, dip);
	}
	cluster_must(&cluster, vip);
}

static void end(uint32_t n_hosts)
{
	for (uint32_t i = 0; i < n_hosts; i++)
		if (hosts[i].link != NULL)
			test_node_end(&hosts[i]);
	test_node_end(&mux);
	uv_close((uv_handle_t *)&tick, NULL);
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
	cluster_end(&cluster);
}

static void end_host(uint32_t i)
{
	test_node_end(&hosts[i]);
	hosts[i].link = NULL;
}

// Does the mux send new connections of the endpoint to this DIP?
static bool is_member(const char *dip)
{
	struct ip_addr vip = addr_of("203.0.113.10");
	struct ip_addr addr = addr_of(dip);
	const struct vip_config *config = store_lookup_vip(&mux.store, &vip);
	const struct endpoint_history *h = vip_history_lookup(store_lookup_history(&mux.store, &vip), 6, 80);
	if (config == NULL || h == NULL)
		return config != NULL && vip_config_has_dip(config, &addr);
	const struct generation *g = endpoint_history_present(h);
	for (uint32_t i = 0; i < g->n_members; i++)
		if (ip_addr_equal(&g->members[i].dip, &addr))
			return true;
	return false;
}

static bool is_refusing(void)
{
	struct ip_addr vip = addr_of("203.0.113.10");
	const struct endpoint_history *h = vip_history_lookup(store_lookup_history(&mux.store, &vip), 6, 80);
	return h != NULL && h->is_refusing;
}

// ---- events ----

static struct event_list get_events(void)
{
	struct event_list events;
	struct error err = { 0 };
	ck_assert_msg(client_get_events(cluster.client, 0, &events, &err) == 0, "%s", err.text);
	for (uint32_t i = 1; i < events.n; i++)
		ck_assert_uint_eq(events.items[i].seq, events.items[i - 1].seq + 1);
	return events;
}

static const struct cluster_event *find_event(const struct event_list *events, const char *what, const char *object)
{
	for (uint32_t i = events->n; i > 0; i--)
		if (strcmp(events->items[i - 1].what, what) == 0 && strcmp(events->items[i - 1].object, object) == 0)
			return &events->items[i - 1];
	return NULL;
}

static uint32_t count_events(const char *what)
{
	uint32_t n = 0;
	struct event_list events = get_events();
	for (uint32_t i = 0; i < events.n; i++)
		n += strcmp(events.items[i].what, what) == 0;
	event_list_fini(&events);
	return n;
}

static bool has_event(const char *what, const char *object)
{
	struct event_list events = get_events();
	bool has = find_event(&events, what, object) != NULL;
	event_list_fini(&events);
	return has;
}

// The last such event, which must be there and whose cause must hold this text.
static struct cluster_event check_event(const char *what, const char *object, const char *text)
{
	struct event_list events = get_events();
	const struct cluster_event *e = find_event(&events, what, object);
	ck_assert_msg(e != NULL, "%s %s", what, object);
	ck_assert_msg(strstr(e->cause, text) != NULL, "%s %s: %s", what, object, e->cause);
	struct cluster_event copy = *e;
	event_list_fini(&events);
	return copy;
}

static bool is_counter(const char *name, uint64_t value)
{
	struct message request = { .type = MESSAGE_CLUSTER_REQUEST };
	struct message reply = { 0 };
	struct error err = { 0 };
	bool is_it = false;
	ck_assert_int_eq(client_ask(cluster.operator_credentials, cluster.managers[cluster_leader(&cluster)].api, 1000,
	                            &request, &reply, &err),
	                 0);
	for (uint32_t i = 0; i < reply.cluster.n_counters; i++)
		if (strcmp(reply.cluster.counters[i].name, name) == 0)
			is_it = reply.cluster.counters[i].value == value;
	message_fini(&reply);
	return is_it;
}

// ---- hosts ----

// The managers say how long they have missed it: no less than the setting.
static struct cluster_event check_gone(const char *host, double least_s)
{
	static const char begin[] = "agent not connected for ";
	struct cluster_event e = check_event("host-gone", host, begin);
	ck_assert_msg(strtod(strstr(e.cause, begin) + strlen(begin), NULL) >= least_s, "%s", e.cause);
	return e;
}

START_TEST(a_host_that_vanishes_gets_no_new_connections_until_it_is_back)
{
	begin(1, 2, "settings 60 host_gone_ms=500");
	RUN_UNTIL(&loop, is_member("10.1.1.11") && is_member("10.1.1.12"));
	end_host(0);
	RUN_UNTIL(&loop, !is_member("10.1.1.11"));
	ck_assert(is_member("10.1.1.12"));
	struct cluster_event gone = check_gone("host1", 0.5);
	ck_assert(is_counter("hosts_gone", 1));
	ck_assert(is_counter("hosts_away", 1));
	begin_host(0);
	RUN_UNTIL(&loop, is_member("10.1.1.11"));
	struct cluster_event back = check_event("host-back", "host1", "it was gone for ");
	ck_assert_uint_gt(back.seq, gone.seq);
	ck_assert(is_counter("hosts_gone", 0));
	end(2);
}
END_TEST

static uint32_t n_silent_dips(void)
{
	struct ip_addr vip = addr_of("203.0.113.10");
	const struct vip_history *h = store_lookup_history(&mux.store, &vip);
	return h == NULL ? 0 : h->n_silent;
}

static uint32_t n_gone_dips(void)
{
	struct ip_addr vip = addr_of("203.0.113.10");
	const struct vip_history *h = store_lookup_history(&mux.store, &vip);
	return h == NULL ? 0 : h->n_gone;
}

START_TEST(a_host_that_nobody_reaches_is_silent_and_dead_later)
{
	begin(1, 2, "settings 60 host_gone_ms=500 host_dead_s=6");
	mux.reaches = "host2";
	RUN_UNTIL(&loop, is_member("10.1.1.11") && is_member("10.1.1.12"));
	end_host(0);
	RUN_UNTIL(&loop, !is_member("10.1.1.11"));
	ck_assert_uint_eq(n_silent_dips(), 0); // its agent ended the connection, and may be started anew
	RUN_UNTIL(&loop, n_silent_dips() == 1);
	RUN_UNTIL(&loop, n_gone_dips() == 1);
	ck_assert_uint_eq(n_silent_dips(), 0);
	check_event("host-dead", "host1", "; no mux reaches it");
	ck_assert(is_counter("hosts_dead", 1));
	begin_host(0);
	RUN_UNTIL(&loop, is_member("10.1.1.11"));
	ck_assert_uint_eq(n_gone_dips() + n_silent_dips(), 0);
	check_event("host-back", "host1", "it was gone for ");
	end(2);
}
END_TEST

START_TEST(a_host_that_muxes_reach_is_only_gone)
{
	begin(1, 2, "settings 60 host_gone_ms=500 host_dead_s=5");
	mux.reaches = "host1 host2";
	RUN_UNTIL(&loop, is_member("10.1.1.11") && is_member("10.1.1.12"));
	end_host(0);
	RUN_UNTIL(&loop, !is_member("10.1.1.11"));
	ck_assert_uint_eq(n_gone_dips() + n_silent_dips(), 0);
	check_event("host-gone", "host1", "; muxes reach it");
	ck_assert(is_counter("hosts_silent", 0));
	mux.reaches = "host2"; // it says so when it is asked again
	RUN_UNTIL(&loop, n_gone_dips() + n_silent_dips() == 1);
	end(2);
}
END_TEST

START_TEST(the_leader_takes_a_range_for_hosts_that_no_report_names)
{
	struct change host3 = { .key = object_key_of_name(OBJECT_HOST, "host3"),
		                    .node = { .name = "host3", .addr = addr_of("10.0.0.23"), .answers_probes = true } };
	const struct message range = { .type = MESSAGE_PATH_REPORT, .is_whole = true, .path_range = { PATH_HAS_IP4 } };
	struct error err = { 0 };
	uint64_t version;
	begin(1, 2, "settings 60 host_gone_ms=0");
	ck_assert_msg(client_command(cluster.client, &(struct change_list){ 1, 1, &host3 }, &version, &err) == 0, "%s",
	              err.text);
	ck_assert(mux.may_send_ranges);
	ck_assert_int_eq(manager_link_send(mux.link, &range), 0);
	RUN_UNTIL(&loop, is_counter("path_reports", 1));
	cluster_must(&cluster, "settings 60 host_gone_ms=500");
	RUN_UNTIL(&loop, has_event("host-gone", "host3"));
	check_event("host-gone", "host3", "; muxes reach it");
	end(2);
}
END_TEST

START_TEST(a_host_is_back_only_when_its_probes_have_been_told)
{
	begin(1, 2, "settings 60 host_gone_ms=500");
	end_host(0);
	RUN_UNTIL(&loop, has_event("host-gone", "host1"));
	begin_host(0);
	hosts[0].reports = false;
	RUN_UNTIL(&loop, manager_link_is_up(hosts[0].link));
	uint64_t version = cluster_must(&cluster, "mux mux2 10.0.0.32");
	RUN_UNTIL(&loop, mux.store.version == version && hosts[0].store.version == version);
	ck_assert(!is_member("10.1.1.11"));
	test_node_probed(&hosts[0], "10.1.1.11", WEB, "tcp 8080: timeout"); // a change, before a whole report
	RUN_UNTIL(&loop, is_counter("health_reports", 3));
	ck_assert(!is_member("10.1.1.11"));
	ck_assert_uint_eq(count_events("host-back"), 0);
	struct message whole = { .type = MESSAGE_HEALTH, .health = hosts[0].health };
	whole.health.is_whole = true;
	ck_assert_int_eq(manager_link_send(hosts[0].link, &whole), 0);
	RUN_UNTIL(&loop, has_event("host-back", "host1"));
	ck_assert(!is_member("10.1.1.11")); // its probe fails
	check_event("dip-unhealthy", "10.1.1.11", WEB ": tcp 8080: timeout");
	end(2);
}
END_TEST

// A machine that is gone closes no connection: its loop does not run.
START_TEST(a_host_that_says_nothing_is_gone_after_the_same_time)
{
	uv_loop_t other;
	struct test_node silent;
	begin(1, 2, "settings 60 host_gone_ms=2000");
	uv_loop_init(&other);
	test_node_begin(&silent, &other, &cluster, ROLE_AGENT, "host3", "10.0.0.23");
	silent.reports = true;
	RUN_UNTIL(&other, manager_link_is_up(silent.link));
	cluster_must(&cluster, "dip 10.1.1.13 host3 vm3 if1 02:00:00:00:00:03");
	RUN_UNTIL(&other, silent.store.dips.n == 1);
	uint64_t begin_ms = uv_hrtime() / 1000000;
	RUN_UNTIL(&loop, has_event("host-gone", "host3"));
	uint64_t passed_ms = uv_hrtime() / 1000000 - begin_ms;
	ck_assert_msg(passed_ms >= 1400 && passed_ms < 3000, "%llu ms", (unsigned long long)passed_ms);
	(void)check_gone("host3", 2.0);
	ck_assert_uint_eq(count_events("host-gone"), 1);
	test_node_end(&silent);
	uv_run(&other, UV_RUN_DEFAULT);
	uv_loop_close(&other);
	end(2);
}
END_TEST

START_TEST(when_most_hosts_vanish_nothing_changes_until_they_are_back)
{
	begin(1, 3, "settings 60 host_gone_ms=500");
	RUN_UNTIL(&loop, is_member("10.1.1.11") && is_member("10.1.1.12"));
	end_host(0);
	end_host(1);
	RUN_UNTIL(&loop, has_event("fail-static", "hosts"));
	check_event("fail-static", "hosts", "2 of 3 hosts are not connected, more than 50 %");
	ck_assert(is_counter("fail_static", 1));
	ck_assert(is_member("10.1.1.11") && is_member("10.1.1.12"));
	ck_assert_uint_eq(count_events("host-gone"), 0);
	begin_host(0);
	RUN_UNTIL(&loop, has_event("fail-static-over", "hosts"));
	RUN_UNTIL(&loop, !is_member("10.1.1.12")); // the one that stays away is gone
	ck_assert(is_member("10.1.1.11"));
	ck_assert_uint_eq(count_events("host-gone"), 1);
	ck_assert_uint_eq(count_events("fail-static"), 1);
	end(3);
}
END_TEST

static void begin_silent(struct test_node *node, uv_loop_t *own, const char *name, const char *addr)
{
	uv_loop_init(own);
	test_node_begin(node, own, &cluster, ROLE_AGENT, name, addr);
	node->reports = true;
	RUN_UNTIL(own, manager_link_is_up(node->link));
}

static void end_silent(struct test_node *node, uv_loop_t *own)
{
	test_node_end(node);
	uv_run(own, UV_RUN_DEFAULT);
	uv_loop_close(own);
}

// With these settings a silent connection ends after 3 s, and a host is due to be marked 1 s later. The second one says its last
// word some 2 s after the first.
START_TEST(hosts_that_fall_silent_one_after_the_other_are_many_gone_at_once)
{
	uv_loop_t loops[2];
	struct test_node silent[2];
	begin(1, 1, "settings 60 host_gone_ms=4000");
	begin_silent(&silent[0], &loops[0], "host2", "10.0.0.22");
	begin_silent(&silent[1], &loops[1], "host3", "10.0.0.23");
	uv_run(&loops[0], UV_RUN_NOWAIT);
	for (uint64_t end_ns = uv_hrtime() + 2250000000; uv_hrtime() < end_ns; uv_run(&loop, UV_RUN_ONCE))
		uv_run(&loops[1], UV_RUN_NOWAIT);
	RUN_UNTIL(&loop, has_event("fail-static", "hosts"));
	check_event("fail-static", "hosts", "2 of 3 hosts are not connected, more than 50 %");
	ck_assert_uint_eq(count_events("host-gone"), 0);
	end_silent(&silent[0], &loops[0]);
	end_silent(&silent[1], &loops[1]);
	end(1);
}
END_TEST

START_TEST(new_settings_count_at_once)
{
	begin(1, 2, "settings 60 host_gone_ms=3600000");
	end_host(0);
	RUN_UNTIL(&loop, is_counter("hosts_away", 1));
	ck_assert_uint_eq(count_events("host-gone"), 0);
	cluster_must(&cluster, "settings 60 host_gone_ms=500");
	RUN_UNTIL(&loop, has_event("host-gone", "host1"));
	end(2);
}
END_TEST

// ---- reports ----

START_TEST(what_probes_found_becomes_generations)
{
	begin(1, 2, "settings 60");
	test_node_probed(&hosts[0], "10.1.1.11", WEB, "");
	RUN_UNTIL(&loop, is_member("10.1.1.11") && is_member("10.1.1.12"));
	test_node_probed(&hosts[0], "10.1.1.11", WEB, "tcp 8080: connection refused");
	RUN_UNTIL(&loop, !is_member("10.1.1.11"));
	check_event("dip-unhealthy", "10.1.1.11", WEB ": tcp 8080: connection refused");
	ck_assert(is_counter("dips_unhealthy", 1));
	test_node_probed(&hosts[1], "10.1.1.12", WEB, "tcp 8080: timeout");
	RUN_UNTIL(&loop, is_member("10.1.1.11") && is_member("10.1.1.12")); // fail open
	check_event("all-down", WEB, "");
	ck_assert(!is_refusing());
	test_node_probed(&hosts[0], "10.1.1.11", WEB, "");
	RUN_UNTIL(&loop, is_member("10.1.1.11") && !is_member("10.1.1.12"));
	check_event("all-down-over", WEB, "");
	check_event("dip-healthy", "10.1.1.11", "it was unhealthy for ");
	end(2);
}
END_TEST

START_TEST(a_vip_that_refuses_when_all_are_down_says_so_to_muxes)
{
	begin(1, 2, "settings 60");
	cluster_must(&cluster, "vip 203.0.113.10 shop refuse=1 web tcp 80 probe=8080 10.1.1.11:80 10.1.1.12:80");
	test_node_probed(&hosts[0], "10.1.1.11", WEB, "tcp 8080: timeout");
	test_node_probed(&hosts[1], "10.1.1.12", WEB, "tcp 8080: timeout");
	RUN_UNTIL(&loop, is_refusing());
	test_node_probed(&hosts[1], "10.1.1.12", WEB, "");
	RUN_UNTIL(&loop, !is_refusing() && !is_member("10.1.1.11"));
	end(2);
}
END_TEST

START_TEST(marks_of_health_are_not_for_clients_to_make)
{
	uint64_t version;
	struct error err;
	begin(1, 2, "settings 60");
	ck_assert_int_eq(cluster_command(&cluster, "gone host1", &version, &err), ERR_INVALID);
	ck_assert_int_eq(cluster_command(&cluster, "unhealthy 10.1.1.11 " WEB, &version, &err), ERR_INVALID);
	RUN_UNTIL(&loop, is_member("10.1.1.11"));
	end(2);
}
END_TEST

START_TEST(a_report_of_one_who_is_no_agent_ends_its_connection)
{
	begin(1, 2, "settings 60");
	uint32_t n_ups = mux.n_ups;
	test_node_probed(&mux, "10.1.1.11", WEB, "tcp 8080: timeout");
	RUN_UNTIL(&loop, mux.down_reason.code != 0);
	mux.reports = false;
	RUN_UNTIL(&loop, mux.n_ups > n_ups);
	ck_assert(is_counter("dips_unhealthy", 0));
	end(2);
}
END_TEST

START_TEST(a_change_of_the_leader_loses_nothing)
{
	begin(3, 2, "settings 60 host_gone_ms=2000");
	test_node_probed(&hosts[0], "10.1.1.11", WEB, "tcp 8080: timeout");
	RUN_UNTIL(&loop, !is_member("10.1.1.11"));
	test_node_tell_state(&mux, "draining");
	RUN_UNTIL(&loop, has_event("mux-state", "mux1"));
	struct event_list before = get_events();
	uint32_t n_elected = count_events("leader-elected");
	uint32_t leader = cluster_leader(&cluster);
	uint32_t n_ups = mux.n_ups;
	cluster_kill(&cluster, leader, SIGKILL);
	hosts[0].health.items[0].is_healthy = true; // found while there was no leader
	RUN_UNTIL(&loop, is_member("10.1.1.11"));
	RUN_UNTIL(&loop, mux.n_ups > n_ups && count_events("leader-elected") == n_elected + 1);
	struct event_list after = get_events();
	for (uint32_t i = 0; i < before.n; i++)
		ck_assert(memcmp(&before.items[i], &after.items[i], sizeof before.items[i]) == 0);
	event_list_fini(&before);
	event_list_fini(&after);
	ck_assert_uint_eq(count_events("dip-unhealthy"), 1);
	ck_assert_uint_eq(count_events("host-gone"), 0);
	ck_assert_uint_eq(count_events("mux-down"), 0);
	ck_assert_uint_eq(count_events("mux-up"), 0);
	test_node_tell_state(&mux, "drained");
	RUN_UNTIL(&loop, count_events("mux-state") == 3);
	check_event("mux-state", "mux1", "drained, before draining");
	end(2);
}
END_TEST

START_TEST(a_new_leader_marks_the_host_that_vanished_with_the_old_one)
{
	begin(3, 2, "settings 60 host_gone_ms=500");
	RUN_UNTIL(&loop, is_member("10.1.1.11") && is_member("10.1.1.12"));
	uint32_t leader = cluster_leader(&cluster);
	end_host(1);
	cluster_kill(&cluster, leader, SIGKILL);
	RUN_UNTIL(&loop, !is_member("10.1.1.12"));
	ck_assert(is_member("10.1.1.11"));
	ck_assert_uint_eq(count_events("host-gone"), 1);
	end(2);
}
END_TEST

// host1 stays, host2 went with the old leader, host3 comes again and again: as long as agents pour in, nobody is taken for gone.
START_TEST(who_may_be_on_the_way_to_a_new_leader_is_not_taken_for_gone)
{
	begin(3, 3, "settings 60 host_gone_ms=500 fail_static=100");
	uint32_t n_elected = count_events("leader-elected");
	uint32_t leader = cluster_leader(&cluster);
	end_host(1);
	cluster_kill(&cluster, leader, SIGKILL);
	RUN_UNTIL(&loop, count_events("leader-elected") > n_elected);
	// Straight to the leader: an agent that asks around first uses up much of the 500 ms within which the next one must come.
	struct cluster only_leader = { .n = 1 };
	only_leader.managers[0] = cluster.managers[cluster_leader(&cluster)];
	uint64_t begin_ms = uv_hrtime() / 1000000;
	while (uv_hrtime() / 1000000 < begin_ms + HOST_WATCH_EXPECT_MS + 1500) {
		end_host(2);
		test_node_begin(&hosts[2], &loop, &only_leader, ROLE_AGENT, host_names[2], host_addrs[2]);
		hosts[2].reports = true;
		RUN_UNTIL(&loop, manager_link_is_up(hosts[2].link));
		ck_assert_uint_eq(count_events("host-gone"), 0);
		const uint64_t next_ms = uv_now(&loop) + 250;
		RUN_UNTIL(&loop, uv_now(&loop) >= next_ms);
	}
	RUN_UNTIL(&loop, has_event("host-gone", "host2"));
	ck_assert_uint_eq(count_events("host-gone"), 1);
	end(3);
}
END_TEST

// ---- muxes ----

START_TEST(muxes_are_told_of_when_they_go_come_and_change_their_state)
{
	begin(1, 2, "settings 60");
	RUN_UNTIL(&loop, has_event("mux-state", "mux1"));
	check_event("mux-joined", "mux1", "10.0.0.31");
	check_event("mux-state", "mux1", "announcing");
	check_event("leader-elected", "manager 1", "term ");
	ck_assert_uint_eq(count_events("mux-up"), 0);
	test_node_tell_state(&mux, "fenced");
	RUN_UNTIL(&loop, count_events("mux-state") == 2);
	check_event("mux-state", "mux1", "fenced, before announcing");
	test_node_tell_state(&mux, "fenced");
	test_node_end(&mux);
	RUN_UNTIL(&loop, has_event("mux-down", "mux1"));
	check_event("mux-down", "mux1", "closed by the peer");
	test_node_begin(&mux, &loop, &cluster, ROLE_MUX, "mux1", "10.0.0.31");
	mux.state = "announcing";
	RUN_UNTIL(&loop, count_events("mux-state") == 3);
	check_event("mux-up", "mux1", "program test");
	ck_assert_uint_eq(count_events("mux-down"), 1);
	ck_assert_uint_eq(count_events("mux-up"), 1);
	end(2);
}
END_TEST

START_TEST(an_overload_is_told_once_however_often_it_is_reported)
{
	begin(1, 2, "settings 60");
	struct overload_report report = { .is_overloaded = true,
		                              .offered_pps = 5000,
		                              .capacity_pps = 1000,
		                              .n_talkers = 1,
		                              .talkers = { { .vip = ip_addr_from_v4(be32_from(0xcb00710a)) } } };
	test_node_tell_overload(&mux, &report);
	test_node_tell_overload(&mux, &report);
	test_node_tell_overload(&mux, &(struct overload_report){ .lasted_ms = 1200 });
	RUN_UNTIL(&loop, has_event("mux-overload-over", "mux1"));
	check_event("mux-overloaded", "mux1", "5000 packets/s arrive, 1000 can be served; top talker 203.0.113.10");
	check_event("mux-overload-over", "mux1", "after 1200 ms");
	ck_assert_uint_eq(count_events("mux-overloaded"), 1);
	end(2);
}
END_TEST

// ---- troubles of muxes and hosts ----

START_TEST(a_trouble_is_told_when_it_begins_and_when_it_is_over)
{
	begin(1, 2, "settings 60");
	node_trouble_begin(&mux.troubles, TROUBLE_BGP_DOWN, "router 10.0.0.1", "the connection is refused");
	RUN_UNTIL(&loop, has_event("bgp-down", "mux1"));
	check_event("bgp-down", "mux1", "[router 10.0.0.1] the connection is refused");
	node_trouble_begin(&mux.troubles, TROUBLE_BGP_DOWN, "router 10.0.0.2", "no answer");
	node_trouble_begin(&mux.troubles, TROUBLE_BGP_DOWN, "router 10.0.0.1",
	                   "no answer"); // another cause is no other trouble
	node_trouble_begin(&hosts[0].troubles, TROUBLE_DUPLICATE_ADDRESS, "10.0.0.41", "02:00:00:00:00:01 has it, too");
	RUN_UNTIL(&loop, has_event("duplicate-address", "host1") && count_events("bgp-down") == 2);
	node_trouble_end(&mux.troubles, TROUBLE_BGP_DOWN, "router 10.0.0.1");
	node_trouble_end(&hosts[0].troubles, TROUBLE_DUPLICATE_ADDRESS, "10.0.0.41");
	RUN_UNTIL(&loop, has_event("duplicate-address-over", "host1") && has_event("bgp-down-over", "mux1"));
	check_event("bgp-down-over", "mux1", "[router 10.0.0.1] after ");
	ck_assert_uint_eq(count_events("bgp-down"), 2);
	end(2);
}
END_TEST

START_TEST(a_new_leader_repeats_no_trouble_and_misses_none_that_ended)
{
	begin(3, 2, "settings 60");
	node_trouble_begin(&mux.troubles, TROUBLE_BGP_DOWN, "router 10.0.0.1", "no answer");
	node_trouble_begin(&mux.troubles, TROUBLE_BGP_DOWN, "router 10.0.0.2", "no answer");
	node_trouble_begin(&hosts[0].troubles, TROUBLE_DUPLICATE_ADDRESS, "10.0.0.41", "02:00:00:00:00:01 has it, too");
	RUN_UNTIL(&loop, has_event("duplicate-address", "host1") && count_events("bgp-down") == 2);
	cluster_kill(&cluster, cluster_leader(&cluster), SIGKILL);
	node_trouble_end(&mux.troubles, TROUBLE_BGP_DOWN, "router 10.0.0.2"); // while nobody is there to be told
	node_trouble_end(&hosts[0].troubles, TROUBLE_DUPLICATE_ADDRESS, "10.0.0.41");
	node_trouble_begin(&hosts[1].troubles, TROUBLE_DUPLICATE_ADDRESS, "10.0.0.42", "02:00:00:00:00:01 has it, too");
	RUN_UNTIL(&loop, has_event("bgp-down-over", "mux1") && has_event("duplicate-address-over", "host1") &&
	                     has_event("duplicate-address", "host2"));
	check_event("bgp-down-over", "mux1", "[router 10.0.0.2] after ");
	ck_assert_uint_eq(count_events("bgp-down"), 2);
	ck_assert_uint_eq(count_events("bgp-down-over"), 1);
	ck_assert_uint_eq(count_events("duplicate-address"), 2);
	end(2);
}
END_TEST

START_TEST(a_mux_that_goes_takes_its_troubles_with_it_and_they_are_not_over)
{
	begin(1, 2, "settings 60");
	node_trouble_begin(&mux.troubles, TROUBLE_BGP_DOWN, "router 10.0.0.1", "no answer");
	RUN_UNTIL(&loop, has_event("bgp-down", "mux1"));
	test_node_end(&mux);
	RUN_UNTIL(&loop, has_event("mux-down", "mux1"));
	ck_assert_uint_eq(count_events("bgp-down-over"), 0);
	test_node_begin(&mux, &loop, &cluster, ROLE_MUX, "mux1", "10.0.0.31"); // without it
	RUN_UNTIL(&loop, has_event("bgp-down-over", "mux1"));
	ck_assert_uint_eq(count_events("bgp-down"), 1);
	end(2);
}
END_TEST

// A VIP that may be black-holed, and settings with which it is back after a second.
static void allow_blackhole(const char *vip)
{
	char command[96];
	struct error err = { 0 };
	uint64_t version;
	(void)text_format(command, sizeof command, "settings 60 ; vip %s shop web tcp 80 10.1.1.11:80", vip);
	struct change_list changes = changes_of(command);
	changes.items[0].settings = cluster_settings_default();
	changes.items[0].settings.overload_restore_s = 1;
	changes.items[1].vip->on_overload = OVERLOAD_BLACKHOLE;
	ck_assert_msg(client_command(cluster.client, &changes, &version, &err) == 0, "%s", err.text);
	change_list_fini(&changes);
}

START_TEST(a_vip_that_keeps_a_mux_overloaded_is_withdrawn_within_5_s_and_comes_back)
{
	struct ip_addr vip = addr_of("203.0.113.10");
	begin(1, 2, "settings 60");
	allow_blackhole("203.0.113.10");
	struct overload_report report = {
		.is_overloaded = true, .offered_pps = 5000, .capacity_pps = 1000, .n_talkers = 1
	};
	report.talkers[0] = (struct vip_load){ .vip = vip, .offered_pps = 4900, .share_pps = 900, .over_share_pps = 4000 };
	uint64_t began_ms = uv_now(&loop);
	uint64_t told_ms = 0;
	while (store_lookup_vip_mark(&mux.store, OBJECT_VIP_BLACKHOLE, &vip) == NULL) {
		if (uv_now(&loop) >= told_ms + 500) {
			told_ms = uv_now(&loop);
			test_node_tell_overload(&mux, &report);
		}
		uv_run(&loop, UV_RUN_ONCE); // the link's own timers turn it
		ck_assert_uint_lt(uv_now(&loop) - began_ms, 5000);
	}
	ck_assert_uint_ge(uv_now(&loop) - began_ms, 2900);
	test_node_tell_overload(&mux, &(struct overload_report){ .lasted_ms = 3000 });
	RUN_UNTIL(&loop, store_lookup_vip_mark(&mux.store, OBJECT_VIP_BLACKHOLE, &vip) == NULL);
	RUN_UNTIL(&loop, has_event("vip-restored", "203.0.113.10"));
	check_event("vip-blackholed", "203.0.113.10", "4900 packets/s, share 900, 1 muxes; back in 1 s");
	end(2);
}
END_TEST

static uint64_t leader_counter(const char *name)
{
	struct cluster_reply reply;
	ck_assert(cluster_ask(&cluster, cluster_leader(&cluster), &reply));
	for (uint32_t i = 0; i < reply.n_counters; i++)
		if (strcmp(reply.counters[i].name, name) == 0)
			return reply.counters[i].value;
	ck_abort_msg("no counter %s", name);
	return 0;
}

static void flood_until_linked_anew(void)
{
	const uint32_t n_ups = mux.n_ups;
	for (uint32_t i = 0; mux.n_ups == n_ups; i++) {
		test_node_tell_overload(&mux, &(struct overload_report){ .lasted_ms = 1 });
		if (i % 256 == 0) {
			clock_sleep(1);
			uv_run(&loop, UV_RUN_NOWAIT);
		}
		ck_assert_uint_lt(i, 100000000);
	}
}

START_TEST(a_node_that_floods_the_leader_is_cut_off_and_comes_back)
{
	begin(1, 2, "settings 60");
	flood_until_linked_anew();
	ck_assert_uint_eq(leader_counter("nodes_cut_off"), 1);
	end(2);
}
END_TEST

START_TEST(a_mux_that_did_not_come_to_the_new_leader_is_down)
{
	begin(3, 2, "settings 60");
	uint32_t leader = cluster_leader(&cluster);
	cluster_must(&cluster, "mux mux2 10.0.0.32"); // known, and never there
	cluster_kill(&cluster, leader, SIGKILL);
	RUN_UNTIL(&loop, has_event("mux-down", "mux2"));
	check_event("mux-down", "mux2", "did not connect to the new leader");
	ck_assert_uint_eq(count_events("mux-down"), 1);
	end(2);
}
END_TEST

START_TEST(a_drained_mux_is_told_and_the_last_one_is_not_drained)
{
	uint64_t version;
	struct error err;
	struct object_key key = object_key_of_name(OBJECT_MUX_DRAIN, "mux1");
	begin(1, 2, "settings 60");
	ck_assert_int_eq(cluster_command(&cluster, "muxdrain mux1", &version, &err), ERR_CONFLICT);
	cluster_must(&cluster, "mux mux2 10.0.0.32");
	cluster_must(&cluster, "muxdrain mux1");
	RUN_UNTIL(&loop, store_lookup_mark(&mux.store, &key) != NULL);
	check_event("mux-draining", "mux1", "");
	cluster_must(&cluster, "-muxdrain mux1");
	RUN_UNTIL(&loop, store_lookup_mark(&mux.store, &key) == NULL);
	check_event("mux-undrained", "mux1", "");
	end(2);
}
END_TEST

START_TEST(fencing_is_told)
{
	uv_loop_t other;
	struct test_node hung;
	begin(1, 2, "settings 60");
	uv_loop_init(&other);
	test_node_begin(&hung, &other, &cluster, ROLE_MUX, "mux2", "10.0.0.32");
	RUN_UNTIL(&other, manager_link_is_up(hung.link));
	cluster_must(&cluster, "vip 203.0.113.20 shop snat 10.1.1.11");
	RUN_UNTIL(&loop, has_event("mux-fenced", "mux2"));
	check_event("mux-fenced", "mux2", "has not acknowledged leases in 500 ms");
	RUN_UNTIL(&other, hung.n_fences == 1 && !hung.is_fenced);
	RUN_UNTIL(&loop, has_event("mux-unfenced", "mux2"));
	test_node_end(&hung);
	uv_run(&other, UV_RUN_DEFAULT);
	uv_loop_close(&other);
	end(2);
}
END_TEST

SUITE_MAIN("cluster_health", a_host_that_vanishes_gets_no_new_connections_until_it_is_back,
           a_host_that_nobody_reaches_is_silent_and_dead_later, a_host_that_muxes_reach_is_only_gone,
           the_leader_takes_a_range_for_hosts_that_no_report_names, a_host_is_back_only_when_its_probes_have_been_told,
           a_host_that_says_nothing_is_gone_after_the_same_time,
           when_most_hosts_vanish_nothing_changes_until_they_are_back,
           hosts_that_fall_silent_one_after_the_other_are_many_gone_at_once, new_settings_count_at_once,
           what_probes_found_becomes_generations, a_vip_that_refuses_when_all_are_down_says_so_to_muxes,
           marks_of_health_are_not_for_clients_to_make, a_report_of_one_who_is_no_agent_ends_its_connection,
           a_change_of_the_leader_loses_nothing, a_new_leader_marks_the_host_that_vanished_with_the_old_one,
           who_may_be_on_the_way_to_a_new_leader_is_not_taken_for_gone,
           muxes_are_told_of_when_they_go_come_and_change_their_state,
           a_vip_that_keeps_a_mux_overloaded_is_withdrawn_within_5_s_and_comes_back,
           a_node_that_floods_the_leader_is_cut_off_and_comes_back,
           an_overload_is_told_once_however_often_it_is_reported, a_mux_that_did_not_come_to_the_new_leader_is_down,
           a_trouble_is_told_when_it_begins_and_when_it_is_over,
           a_new_leader_repeats_no_trouble_and_misses_none_that_ended,
           a_mux_that_goes_takes_its_troubles_with_it_and_they_are_not_over,
           a_drained_mux_is_told_and_the_last_one_is_not_drained, fencing_is_told)
