// A mux without managers: its probes and the hosts' reports decide who gets new connections.
// The DIPs a, b and c run on hosta, hostb and hostc.
#include "mux/core/health/avoidance.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/model/flow_hash.h"
#include "mux/core/path/burst/vectors.h"
#include "mux/core/routes/last_resort.h"
#include "tests/support/suite.h"
#include "tests/unit/mux/fixture.h"

#define VIP "203.0.113.10"
#define CLIENT "198.51.100.7"
#define PORTS 300
#define MARK_STAND_IN (ENCAP_UNSETTLED | ENCAP_STAND_IN | ENCAP_PASSED_PIN)

static struct world {
	struct path_notes reports;
	struct fixture *mux;
	struct path_probes paths;
	struct avoidance avoidance;
	struct mono_time now;
	const char *lost; // the letters of the hosts that do not answer
	const char *away; // the letters of the hosts whose filters echo the probes
	const char *failing; // the letters of the DIPs whose agents keep reporting a failed probe
	const char *serving; // and of those whose agents keep reporting that they serve
	bool loses_all;
	bool has_leader;
	uint32_t n_asks; // probes that asked for pins
	uint64_t stamp_us;
	uint8_t protocol;
} w;

static void put_host(const char *name, const char *addr)
{
	struct change host = test_put_node(OBJECT_HOST, name, addr);
	host.node.answers_probes = true;
	fixture_change(w.mux, host);
}

static void add_server(char letter)
{
	char name[NAME_BYTES];
	char addr[IP_ADDR_TEXT_BYTES];
	(void)text_format(name, sizeof name, "host%c", letter);
	(void)text_format(addr, sizeof addr, "10.0.1.%d", letter - 'a' + 1);
	put_host(name, addr);
	const struct ip_addr dip = test_letter(letter);
	fixture_change(w.mux, test_put_dip(ip_addr_format(&dip, addr), name, name));
}

static void report(enum pin_kind kind, char letter, uint16_t port);

static void step(void)
{
	struct path_note notes[PATH_NOTES_MAX];
	for (const char *letter = w.failing; *letter != '\0'; letter++)
		report(PIN_FAILING, *letter, 0);
	for (const char *letter = w.serving; *letter != '\0'; letter++)
		report(PIN_SERVING, *letter, 0);
	w.now = mono_add_us(w.now, PATH_PROBES_STEP_US);
	const uint32_t n = path_probes_step(&w.paths, w.now, notes, PATH_NOTES_MAX);
	for (uint32_t i = 0; i < n; i++) {
		struct path_note answer = { .addr = notes[i].addr, .stamp_us = w.now.us, .cookie = notes[i].cookie };
		answer.is_echo = w.away != nullptr && strchr(w.away, 'a' + notes[i].addr.bytes[15] - 1) != nullptr;
		if (w.loses_all || memchr(w.lost, 'a' + notes[i].addr.bytes[15] - 1, strlen(w.lost)) != NULL)
			continue;
		w.n_asks += notes[i].asks_pins;
		path_probes_on_answer(&w.paths, &answer, w.now);
	}
	while (path_notes_take(&w.reports, notes))
		avoidance_on_report(&w.avoidance, &w.mux->store, notes, w.now);
	if (!avoidance_step(&w.avoidance, &w.mux->store, &w.paths, w.has_leader, w.now))
		return;
	struct tables_change change;
	tables_change_begin(&change, false);
	ck_assert_int_eq(avoidance_collect(&w.avoidance, &w.mux->store, &change), 0);
	fixture_use_change(w.mux, &change);
	tables_change_fini(&change);
}

static void pass_ms(uint32_t ms)
{
	for (uint32_t i = 0; i < ms * 1000 / PATH_PROBES_STEP_US; i++)
		step();
}

static void begin_with(uint8_t protocol, const char *generations)
{
	w = (struct world){
		.mux = fixture_create(MUX_ADDRESS), .now = mono_from_us(1000000000), .lost = "", .failing = "", .serving = ""
	};
	w.protocol = protocol;
	avoidance_init(&w.avoidance);
	w.mux->avoided = &w.avoidance.avoided;
	w.mux->worker.backend_reports = &w.reports;
	for (const char *letter = "abc"; *letter != '\0'; letter++)
		add_server(*letter);
	struct vip_config *vip = test_letters_vip(VIP, "a b c");
	vip->endpoints[0].protocol = protocol;
	fixture_put_vip(w.mux, vip);
	if (generations != NULL) {
		struct vip_history *history = test_history(VIP, generations);
		history->endpoints[0].protocol = protocol;
		fixture_put_history(w.mux, history);
	}
	path_probes_init(&w.paths, true, false, w.now);
	ck_assert_int_eq(path_probes_update(&w.paths, &w.mux->store), 0);
	pass_ms(1000);
}

static void begin(void)
{
	begin_with(IP_PROTO_TCP, NULL);
}

static void end(void)
{
	path_probes_fini(&w.paths);
	avoidance_fini(&w.avoidance);
	fixture_destroy(w.mux);
}

struct sent {
	char to;
	uint16_t mark;
};

static struct test_frame frame_from(uint16_t port, uint8_t flags)
{
	const struct test_tuple t = { .src = CLIENT, .dst = VIP, .src_port = port, .dst_port = 80 };
	return w.protocol == IP_PROTO_TCP ? test_tcp(&t, flags, NULL, 0) : test_udp(&t, NULL, 20);
}

static struct sent sent_of(const struct mux_frame *m)
{
	ck_assert_int_eq(m->verdict, MUX_TO_UPLINK);
	ck_assert(test_checksums_ok(m->data, m->len, NULL));
	return (struct sent){ (char)('a' + (be32_to(outer_dst(m)) & 0xff) - 1),
		                  be16_to(((const struct ip4_header *)(m->data + ETH_BYTES))->id) };
}

static struct sent send_from(uint16_t port, uint8_t flags)
{
	struct test_frame frame = frame_from(port, flags);
	const struct mux_frame m = fixture_send(w.mux, &frame);
	return sent_of(&m);
}

// The DIPs that get new connections, such as "ac".
static const char *receivers(void)
{
	static char text[4];
	bool gets[3] = { false };
	for (uint16_t port = 1; port <= PORTS; port++)
		gets[send_from(port, TCP_SYN).to - 'a'] = true;
	memset(text, 0, sizeof text);
	for (int i = 0, n = 0; i < 3; i++)
		if (gets[i])
			text[n++] = (char)('a' + i);
	return text;
}

static uint16_t port_of(char letter)
{
	uint16_t port = 1000;
	while (send_from(port, TCP_ACK).to != letter)
		port++;
	return port;
}

static void report(enum pin_kind kind, char letter, uint16_t port)
{
	const struct ip_addr dip = test_letter(letter);
	const struct pin pin = { .remote = pin_addr_from_ip4(test_ip4(CLIENT)),
		                     .vip = pin_addr_from_ip4(test_ip4(VIP)),
		                     .dip = pin_addr_from_ip6(dip.bytes),
		                     .remote_port = be16_from(port),
		                     .vip_port = be16_from(80),
		                     .protocol = w.protocol,
		                     .kind = (uint8_t)kind };
	struct test_frame frame = fixture_pin_frame(w.mux, "10.0.1.1", MUX_NOW_REAL_US + ++w.stamp_us, &pin, 1);
	ck_assert_int_eq(fixture_send(w.mux, &frame).reason, DROP_NONE);
}

// ---- absent agents ----

// The agent of hostb hangs, and its filters need 0.6 s to notice.
static void lose_agent(void)
{
	w.lost = "b";
	pass_ms(600);
	w.lost = "";
	w.away = "b";
}

static void assert_receivers_for_ms(const char *expected, uint32_t ms)
{
	for (uint32_t passed_ms = 0; passed_ms < ms; passed_ms += 100) {
		pass_ms(100);
		ck_assert_str_eq(receivers(), expected);
	}
}

START_TEST(sessions_stay_while_only_the_agent_is_away_and_leave_a_lost_machine_as_soon_as_ever)
{
	for (int i = 0; i < 4; i++) {
		const bool is_udp = i < 2;
		begin_with(is_udp ? IP_PROTO_UDP : IP_PROTO_TCP, nullptr);
		struct vip_config *vip = test_letters_vip(VIP, "a b c");
		vip->endpoints[0].protocol = w.protocol;
		vip->endpoints[0].affinity = is_udp ? AFFINITY_NONE : AFFINITY_CLIENT;
		fixture_put_vip(w.mux, vip);
		w.has_leader = i % 2 != 0;
		lose_agent();
		assert_receivers_for_ms("abc", 20000);
		w.away = "";
		assert_receivers_for_ms("abc", 3000);
		lose_agent();
		pass_ms(3000);
		w.lost = "b";
		pass_ms(!is_udp ? 1500 : w.has_leader ? 5700 : 2700);
		ck_assert_str_eq(receivers(), "ac");
		end();
	}
}

START_TEST(an_absent_agent_gets_no_new_connections_but_its_host_counts_as_reached)
{
	begin();
	lose_agent();
	pass_ms(900);
	assert_receivers_for_ms("ac", 5000);
	ck_assert_int_eq(path_probes_lookup(&w.paths, "hostb")->paths[PATH_IP4].state, PATH_REACHED);
	w.away = "";
	pass_ms(3000);
	ck_assert_str_eq(receivers(), "abc");
	end();
}

START_TEST(the_last_report_of_an_absent_agent_holds_until_it_is_back)
{
	begin_with(IP_PROTO_UDP, nullptr);
	report(PIN_FAILING, 'b', 0);
	lose_agent();
	assert_receivers_for_ms("ac", 10000);
	w.away = "";
	pass_ms(7000);
	ck_assert_str_eq(receivers(), "abc");
	end();
}

// ---- lost hosts ----

START_TEST(a_lost_host_gets_no_new_connections_after_one_and_a_half_seconds_whenever_it_fails)
{
	for (uint32_t phase_ms = 0; phase_ms < 1000; phase_ms += 100) {
		begin();
		pass_ms(phase_ms);
		w.lost = "b";
		pass_ms(600);
		ck_assert_str_eq(receivers(), "abc"); // an agent restarts in less
		pass_ms(900);
		ck_assert_str_eq(receivers(), "ac");
		end();
	}
}

START_TEST(only_its_buckets_move_and_they_go_where_the_next_generation_sends_them)
{
	struct sent before[PORTS];
	struct sent next[PORTS];
	begin_with(IP_PROTO_TCP, "a c");
	w.has_leader = true;
	for (uint16_t i = 0; i < PORTS; i++)
		next[i] = send_from(i + 1, TCP_SYN);
	fixture_delete_history(w.mux, VIP);
	for (uint16_t i = 0; i < PORTS; i++)
		before[i] = send_from(i + 1, TCP_SYN);
	w.lost = "b";
	pass_ms(1500);
	for (uint16_t i = 0; i < PORTS; i++) {
		const struct sent now = send_from(i + 1, TCP_SYN);
		ck_assert_uint_eq(before[i].mark, 0);
		ck_assert_int_eq(now.to, before[i].to == 'b' ? next[i].to : before[i].to);
		ck_assert_uint_eq(now.mark, before[i].to == 'b' ? MARK_STAND_IN : ENCAP_UNSETTLED);
	}
	end();
}

START_TEST(a_host_that_returns_is_asked_for_its_pins_and_waits_two_seconds)
{
	begin();
	ck_assert_uint_eq(w.n_asks, 3); // by a new mux
	w.lost = "b";
	pass_ms(5000);
	w.lost = "";
	pass_ms(1800);
	ck_assert_uint_eq(w.n_asks, 4);
	ck_assert_str_eq(receivers(), "ac");
	pass_ms(1000);
	ck_assert_str_eq(receivers(), "abc");
	ck_assert_uint_eq(w.mux->tables->n_unsettled + w.mux->tables->n_flagged + w.avoidance.hosts.n, 0);
	end();
}

START_TEST(with_a_leader_it_gets_connections_at_once_while_agents_still_search)
{
	begin();
	w.has_leader = true;
	w.lost = "b";
	pass_ms(5000);
	w.lost = "";
	pass_ms(700);
	ck_assert_str_eq(receivers(), "abc");
	ck_assert_uint_eq(send_from(port_of('b'), TCP_ACK).mark, ENCAP_UNSETTLED);
	end();
}

START_TEST(a_mux_that_reaches_nobody_sends_where_it_did_and_takes_the_first_that_returns)
{
	begin();
	w.lost = "abc";
	pass_ms(3000);
	ck_assert_str_eq(receivers(), "abc");
	w.lost = "ab";
	pass_ms(700);
	ck_assert_str_eq(receivers(), "c");
	end();
}

START_TEST(udp_waits_as_long_as_an_agent_may_take_to_restart)
{
	for (int has_leader = 0; has_leader < 2; has_leader++) {
		begin_with(IP_PROTO_UDP, NULL);
		w.has_leader = has_leader;
		w.lost = "b";
		pass_ms(has_leader ? 5000 : 2000);
		ck_assert_str_eq(receivers(), "abc");
		pass_ms(700);
		ck_assert_str_eq(receivers(), "ac");
		end();
	}
}

START_TEST(a_new_flow_does_not_ask_an_earlier_owner_that_is_lost)
{
	begin_with(IP_PROTO_UDP, "b, a c");
	w.lost = "b";
	pass_ms(3000);
	for (uint16_t port = 1; port < PORTS; port++)
		ck_assert_uint_eq(send_from(port, 0).mark, MARK_STAND_IN);
	struct vip_history *history = test_history(VIP, "b, a c; ; b"); // now agents skip it by themselves
	history->endpoints[0].protocol = IP_PROTO_UDP;
	fixture_put_history(w.mux, history);
	ck_assert_uint_eq(send_from(1, 0).mark, 0);
	end();
}

static void put_udp_history(const char *generations)
{
	struct vip_history *history = test_history(VIP, generations);
	const struct ip_addr vip = history->vip;
	struct tables_change change;
	history->endpoints[0].protocol = IP_PROTO_UDP;
	fixture_put_history(w.mux, history);
	tables_change_begin(&change, false);
	ck_assert_int_eq(tables_change_note_vip(&change, &vip), 0);
	tables_change_end(&change);
	avoidance_on_change(&w.avoidance, &w.mux->store, &change);
	tables_change_fini(&change);
}

// The mark would restart the flows that c has from the first generation.
START_TEST(datagrams_follow_the_leader_for_two_seconds_when_it_hears_first_that_a_host_is_back)
{
	for (uint32_t written_off_ms = 100; written_off_ms < 5000; written_off_ms += 2000) {
		begin_with(IP_PROTO_UDP, "c, b");
		w.has_leader = true;
		w.lost = "b";
		pass_ms(written_off_ms);
		put_udp_history("c, b, a; ; b");
		pass_ms(9000);
		put_udp_history("c, b, a");
		ck_assert(!encap_is_marked(send_from(1, 0).mark, ENCAP_STAND_IN));
		put_udp_history("c, a b");
		pass_ms(1500);
		ck_assert_str_eq(receivers(), "ab");
		pass_ms(600); // only this mux does not reach it
		ck_assert_str_eq(receivers(), "a");
		end();
	}
}

// Checks that exactly those connections must begin where they arrive whose owner or candidate is b.
static void check_offers_avoid_b(const char *generations, const char *lost, const char *failing)
{
	struct owner_history owners;
	begin();
	struct vip_history *history = test_history(VIP, generations);
	history->endpoints->generations->has_candidates = true;
	ck_assert_int_eq(owner_history_build(history, history->endpoints, &owners), 0);
	fixture_put_history(w.mux, history);
	w.has_leader = true; // without one, every packet gets the mark
	w.lost = lost;
	w.failing = failing;
	pass_ms(3000);
	const struct ip_addr b = test_letter('b');
	for (uint16_t port = 1; port < PORTS; port++) {
		const uint64_t hash =
			flow_hash_v4(test_ip4(CLIENT), test_ip4(VIP), be16_from(port), be16_from(80), IP_PROTO_TCP, 42);
		const uint32_t bucket = flow_bucket(hash, owners.n_buckets);
		const bool is_owner = ip_addr_equal(&owners.dips[owners.owners[bucket][0]], &b);
		const bool is_candidate = ip_addr_equal(&owners.dips[owners.owners[bucket][1]], &b);
		ck_assert(encap_is_marked(send_from(port, TCP_SYN).mark, ENCAP_STAND_IN) == (is_owner || is_candidate));
	}
	owner_history_fini(&owners);
	end();
}

START_TEST(an_owner_may_offer_a_connection_only_to_a_candidate_that_can_serve)
{
	check_offers_avoid_b("a b c", "b", "");
	check_offers_avoid_b("a b c; ; b", "b", ""); // the leader has written it off, too
	check_offers_avoid_b("a b c", "", "b");
}

START_TEST(a_silent_host_unsettles_only_if_it_runs_a_mux_and_a_dead_one_never_does)
{
	for (int i = 0; i < 4; i++) {
		const bool is_dead = i % 2 != 0;
		const bool runs_mux = i >= 2;
		struct change mux = test_put_node(OBJECT_MUX, runs_mux ? "hostb" : "mux1", "10.0.1.2");
		begin_with(IP_PROTO_TCP, is_dead ? "a b c, a c; b" : "a b c, a c; ; b");
		fixture_change(w.mux, mux);
		w.lost = "b";
		pass_ms(3000);
		ck_assert_uint_eq(w.avoidance.hosts.n, 1);
		ck_assert_uint_eq(w.mux->tables->n_unsettled, runs_mux && !is_dead);
		ck_assert_uint_eq(send_from(1, TCP_ACK).mark, runs_mux && !is_dead ? ENCAP_UNSETTLED | ENCAP_ASKS_SILENT : 0);
		end();
	}
}

static void put_mux_of_b(void)
{
	struct change mux = test_put_node(OBJECT_MUX, "hostb", "10.0.1.2");
	fixture_change(w.mux, mux);
}

START_TEST(a_server_that_answers_keeps_its_connections_while_the_managers_still_call_it_dead)
{
	begin();
	put_mux_of_b();
	w.has_leader = true;
	const uint16_t port = port_of('a');
	report(PIN_STAND_IN, 'b', port);
	step();
	fixture_put_history(w.mux, test_history(VIP, "a b c, a c; b"));
	ck_assert_int_eq(send_from(port, TCP_ACK).to, 'b');
	ck_assert_uint_eq(send_from(port + 1, TCP_ACK).mark, ENCAP_UNSETTLED | ENCAP_ASKS_SILENT);
	end();
}

START_TEST(a_server_that_is_lost_or_returns_is_asked_even_if_only_the_agents_call_it_silent)
{
	begin();
	put_mux_of_b();
	w.has_leader = true;
	const uint16_t port = port_of('a');
	w.lost = "b";
	pass_ms(1500);
	ck_assert_uint_eq(send_from(port, TCP_ACK).mark, ENCAP_UNSETTLED | ENCAP_ASKS_SILENT);
	w.lost = "";
	pass_ms(1000);
	ck_assert_uint_eq(send_from(port, TCP_ACK).mark, ENCAP_UNSETTLED | ENCAP_ASKS_SILENT);
	pass_ms(3000);
	ck_assert_uint_eq(send_from(port, TCP_ACK).mark, 0);
	end();
}

START_TEST(a_mux_that_is_cut_off_resets_no_connection_of_a_server_that_counts_as_dead)
{
	begin_with(IP_PROTO_TCP, "a b c, a c; b");
	put_mux_of_b();
	w.lost = "b";
	pass_ms(6000);
	avoidance_set_cut_off(&w.avoidance, true);
	step();
	ck_assert_uint_eq(send_from(1, TCP_ACK).mark, ENCAP_UNSETTLED | ENCAP_ASKS_SILENT);
	avoidance_set_cut_off(&w.avoidance, false);
	step();
	ck_assert_uint_eq(send_from(1, TCP_ACK).mark, 0);
	end();
}

START_TEST(a_new_mux_sends_no_connection_to_a_server_before_it_has_answered)
{
	begin();
	put_mux_of_b();
	path_probes_fini(&w.paths);
	path_probes_init(&w.paths, true, false, w.now);
	ck_assert_int_eq(path_probes_update(&w.paths, &w.mux->store), 0);
	w.lost = "b";
	pass_ms(200); // the first probes, and one step
	ck_assert_str_eq(receivers(), "ac");
	w.lost = "";
	pass_ms(400);
	ck_assert_str_eq(receivers(), "abc");
	end();
}

START_TEST(without_a_leader_a_listed_dip_comes_in_when_all_present_ones_are_lost)
{
	begin_with(IP_PROTO_TCP, "a");
	w.has_leader = true;
	w.lost = "a";
	pass_ms(3000);
	ck_assert_str_eq(receivers(), "a");
	w.has_leader = false;
	report(PIN_FAILING, 'c', 0);
	step();
	ck_assert_str_eq(receivers(), "b");
	end();
}

START_TEST(nothing_is_avoided_if_hosts_are_never_gone)
{
	struct change settings = { .key.kind = OBJECT_SETTINGS, .settings = cluster_settings_default() };
	settings.settings.host_gone_ms = 0;
	begin();
	fixture_change(w.mux, settings);
	w.lost = "b";
	pass_ms(10000);
	ck_assert_str_eq(receivers(), "abc");
	ck_assert_uint_eq(w.mux->tables->n_unsettled, 0);
	end();
}

START_TEST(a_dip_that_leaves_a_lost_host_is_avoided_no_more)
{
	begin();
	w.lost = "b";
	pass_ms(3000);
	struct change move = test_put_dip("10.1.1.2", "hosta", "moved");
	struct tables_change change;
	const struct change_list list = { .n = 1, .items = &move };
	ck_assert_int_eq(tables_change_init(&change, &w.mux->store, &list, false), 0);
	fixture_change(w.mux, move);
	avoidance_on_change(&w.avoidance, &w.mux->store, &change);
	tables_change_fini(&change);
	step();
	ck_assert_str_eq(receivers(), "abc");
	end();
}

START_TEST(it_avoids_no_more_hosts_than_its_limit)
{
	begin();
	for (uint32_t i = 0; i < AVOIDANCE_HOSTS_MAX; i++) {
		char name[NAME_BYTES];
		char addr[IP_ADDR_TEXT_BYTES];
		(void)text_format(name, sizeof name, "more%u", i);
		(void)text_format(addr, sizeof addr, "10.9.%u.%u", i / 200, i % 200 + 1);
		put_host(name, addr);
	}
	ck_assert_int_eq(path_probes_update(&w.paths, &w.mux->store), 0);
	w.loses_all = true;
	pass_ms(20000);
	ck_assert_uint_eq(w.avoidance.hosts.n, AVOIDANCE_HOSTS_MAX);
	w.loses_all = false;
	pass_ms(20000);
	ck_assert_uint_eq(w.avoidance.hosts.n + w.avoidance.avoided.dips.n, 0);
	end();
}

// ---- reports ----

START_TEST(a_failing_backend_gets_no_new_connections_while_another_lives_and_keeps_its_own)
{
	begin();
	const uint16_t port = port_of('b');
	report(PIN_FAILING, 'b', 0);
	step();
	ck_assert_str_eq(receivers(), "ac");
	report(PIN_DETOUR, 'b', port);
	ck_assert_int_eq(send_from(port, TCP_ACK).to, 'b');
	report(PIN_FAILING, 'a', 0);
	report(PIN_FAILING, 'c', 0);
	step();
	ck_assert_str_eq(receivers(), "abc");
	w.lost = "c";
	pass_ms(1500);
	ck_assert_str_eq(receivers(), "ab");
	w.lost = "";
	pass_ms(AVOIDANCE_HEALTH_US / 1000);
	ck_assert_uint_eq(w.mux->tables->n_unsettled + w.avoidance.avoided.reports.n, 0);
	end();
}

START_TEST(a_report_about_a_dip_of_another_endpoint_is_ignored)
{
	begin();
	report(PIN_FAILING, 'z', 0);
	report(PIN_STAND_IN, 'z', 1000);
	step();
	ck_assert_uint_eq(w.mux->tables->n_unsettled + w.avoidance.avoided.reports.n + w.mux->pins.n_pins, 0);
	end();
}

START_TEST(a_mux_that_never_saw_the_fault_follows_the_pins_of_a_stand_in_for_as_long_as_they_come)
{
	begin();
	const uint16_t port = port_of('b');
	for (int i = 0; i < 3; i++) {
		report(PIN_STAND_IN, 'a', port);
		pass_ms(AVOIDANCE_STANDS_IN_US / 1000 - 1000);
		ck_assert_int_eq(send_from(port, TCP_ACK).to, 'a');
		ck_assert_uint_eq(send_from(port + 1, TCP_ACK).mark, ENCAP_UNSETTLED);
	}
	pass_ms(1200);
	ck_assert_int_eq(send_from(port, TCP_ACK).to, 'b');
	ck_assert_uint_eq(send_from(port, TCP_ACK).mark, 0);
	end();
}

START_TEST(a_client_that_reuses_its_port_leaves_the_stand_in_which_cannot_call_it_back)
{
	begin();
	const uint16_t port = port_of('b');
	report(PIN_STAND_IN, 'a', port);
	step();
	ck_assert_int_eq(send_from(port, TCP_SYN).to, 'b');
	report(PIN_STAND_IN, 'a', port);
	ck_assert_int_eq(send_from(port, TCP_ACK).to, 'b');
	report(PIN_DETOUR, 'a', port); // the SYN was forged, and a search has found the connection
	ck_assert_int_eq(send_from(port, TCP_ACK).to, 'a');
	end();
}

// ---- both paths ----

static void pin_at_random(unsigned *seed)
{
	for (uint16_t port = 1; port <= BURST_FRAMES; port++) {
		const uint64_t hash =
			flow_hash_v4(test_ip4(CLIENT), test_ip4(VIP), be16_from(port), be16_from(80), w.protocol, 42);
		const struct ip_addr dip = test_letter((char)('a' + rand_r(seed) % 3));
		if (rand_r(seed) % 2 == 0)
			(void)pins_insert(&w.mux->pins, hash, addr_ref_of_ip4(ip_addr_to_v4(&dip)), (uint16_t)(rand_r(seed) % 3));
	}
}

static void send_burst(unsigned seed, enum mux_vectors vectors, struct sent ret_sent[BURST_FRAMES])
{
	static struct test_frame frames[BURST_FRAMES];
	struct mux_frame burst[BURST_FRAMES];
	memset(w.mux->pins.sets, 0, w.mux->pins.n_sets * sizeof *w.mux->pins.sets);
	pin_at_random(&seed);
	for (uint16_t i = 0; i < BURST_FRAMES; i++) {
		frames[i] = frame_from(i + 1, rand_r(&seed) % 3 == 0 ? TCP_SYN : TCP_ACK);
		burst[i] = (struct mux_frame){ .data = test_data(&frames[i]), .len = frames[i].len };
	}
	w.mux->worker.settings.vectors = vectors;
	mux_pipeline_burst(&w.mux->worker, w.mux->tables, burst, BURST_FRAMES);
	for (uint32_t i = 0; i < BURST_FRAMES; i++)
		ret_sent[i] = sent_of(&burst[i]);
}

START_TEST(the_burst_path_chooses_and_marks_as_the_scalar_path_does)
{
	static const char *const histories[] = { NULL, "a b, a b c", "c, a b", "a b c, b c; ; a" };
	static const char *const losses[] = { "ac", "b", "c", "ab", "abc" };
	unsigned seed = (unsigned)test_seed();
	uint64_t n_in_bursts = 0;
	for (int round = 0; round < 40; round++) {
		struct sent scalar[BURST_FRAMES];
		struct sent vector[BURST_FRAMES];
		begin_with(round % 8 < 4 ? IP_PROTO_TCP : IP_PROTO_UDP, histories[round % 4]);
		w.lost = losses[round % 5];
		pass_ms(3000);
		ck_assert_uint_eq(w.mux->tables->n_unsettled, 1);
		const unsigned of_round = (unsigned)rand_r(&seed);
		send_burst(of_round, MUX_VECTORS_OFF, scalar);
		send_burst(of_round, vectors_best(), vector);
		for (uint32_t i = 0; i < BURST_FRAMES; i++) {
			ck_assert_int_eq(vector[i].to, scalar[i].to);
			ck_assert_uint_eq(vector[i].mark, scalar[i].mark);
		}
		n_in_bursts += w.mux->worker.counters.burst_packets;
		end();
	}
	ck_assert(n_in_bursts > 40 * BURST_FRAMES / 2 || vectors_best() == MUX_VECTORS_OFF);
}

// ---- VIPs that stay at their holder, and the mux's rank ----

// The mux runs on hosta.
static void stay_at_holder(void)
{
	struct change host = test_put_node(OBJECT_HOST, "hosta", "10.0.1.1");
	host.node.answers_probes = host.node.is_shared = true;
	w.avoidance.avoided.own = host.node.addr;
	fixture_change(w.mux, host);
	struct vip_config *vip = test_letters_vip(VIP, "a b c");
	vip->endpoints[0].protocol = w.protocol;
	vip->stays_at_holder = true;
	fixture_put_vip(w.mux, vip);
	avoidance_on_change(&w.avoidance, &w.mux->store, &(struct tables_change){ .is_all = true });
}

static struct vip_service service(void)
{
	const struct mux_tables *t = w.mux->worker.tables;
	const struct ip_addr vip = test_addr(VIP);
	return t->endpoints[mux_tables_lookup_vip(t, &vip)->slot].service;
}

START_TEST(a_holder_uses_other_servers_only_while_its_own_cannot_serve)
{
	begin();
	stay_at_holder();
	ck_assert_str_eq(receivers(), "a");
	ck_assert(send_from(1, TCP_ACK).mark == ENCAP_UNSETTLED && service().shortfall == SHORTFALL_NONE);
	report(PIN_FAILING, 'a', 0);
	pass_ms(100);
	ck_assert_str_eq(receivers(), "bc");
	ck_assert(service().shortfall == SHORTFALL_TOTAL && !service().awaits_agent && service().may_tunnel);
	w.lost = "a";
	pass_ms(5000);
	ck_assert(service().shortfall == SHORTFALL_TOTAL && service().awaits_agent);
	w.lost = "bc";
	pass_ms(16000);
	ck_assert_str_eq(receivers(), "a");
	ck_assert_uint_eq(send_from(1, TCP_ACK).mark, ENCAP_UNSETTLED);
	avoidance_set_active(&w.avoidance, w.avoidance.avoided.holder_vips.items, true);
	pass_ms(100);
	ck_assert(send_from(1, TCP_ACK).mark == 0 && service().shortfall == SHORTFALL_NONE && !service().may_tunnel);
	end();
}

START_TEST(a_former_holder_keeps_its_connections_over_each_absence_of_less_than_15_s)
{
	begin();
	stay_at_holder();
	avoidance_set_active(&w.avoidance, w.avoidance.avoided.holder_vips.items, true);
	for (int absence = 0; absence < 2; absence++) {
		w.lost = "bc";
		for (int second = 0; second < 14; second++) {
			pass_ms(1000);
			ck_assert_uint_eq(send_from(1, TCP_ACK).mark, ENCAP_UNSETTLED);
		}
		pass_ms(2000);
		ck_assert_uint_eq(send_from(1, TCP_ACK).mark, 0);
		w.lost = "";
		pass_ms(5000);
	}
	end();
}

START_TEST(agents_keep_searching_for_a_while_after_a_vip_is_spread_again)
{
	begin();
	stay_at_holder();
	fixture_put_vip(w.mux, test_letters_vip(VIP, "a b c"));
	avoidance_on_change(&w.avoidance, &w.mux->store, &(struct tables_change){ .is_all = true });
	pass_ms(AVOIDANCE_STANDS_IN_US / 1000 - 1000);
	ck_assert_str_eq(receivers(), "abc");
	ck_assert_uint_eq(send_from(1, TCP_ACK).mark, ENCAP_UNSETTLED);
	pass_ms(2000);
	ck_assert(send_from(1, TCP_ACK).mark == 0 && w.avoidance.avoided.holder_vips.n == 0);
	end();
}

START_TEST(a_holder_that_no_other_mux_has_reached_has_not_failed)
{
	begin_with(IP_PROTO_TCP, "a b c, b c; ; a");
	stay_at_holder();
	ck_assert(service().shortfall != SHORTFALL_NONE && service().awaits_agent);
	end();
}

START_TEST(only_tcp_connections_stay_with_a_former_holder)
{
	for (int is_tcp = 0; is_tcp < 2; is_tcp++) {
		begin_with(is_tcp ? IP_PROTO_TCP : IP_PROTO_UDP, NULL);
		stay_at_holder();
		report(PIN_DETOUR, 'b', 7);
		ck_assert_int_eq(send_from(7, TCP_ACK).to, is_tcp ? 'b' : 'a');
		ck_assert_int_eq(send_from(7, TCP_SYN).to, 'a');
		end();
	}
}

START_TEST(a_vm_that_moves_to_the_holder_gets_its_share)
{
	char addr[IP_ADDR_TEXT_BYTES];
	const struct ip_addr dip = test_letter('b');
	struct tables_change change;
	begin();
	stay_at_holder();
	const struct change move = test_put_dip(ip_addr_format(&dip, addr), "hosta", "vm");
	tables_change_begin(&change, false);
	ck_assert_int_eq(tables_change_note(&change, &w.mux->store, &move), 0);
	ck_assert_int_eq(store_apply(&w.mux->store, &(struct change){ .key = move.key, .dip = move.dip }), 0);
	fixture_use_change(w.mux, &change);
	avoidance_on_change(&w.avoidance, &w.mux->store, &change);
	tables_change_fini(&change);
	pass_ms(100);
	ck_assert_str_eq(receivers(), "ab");
	end();
}

START_TEST(a_mux_that_reaches_no_eligible_backend_falls_short)
{
	begin_with(IP_PROTO_TCP, "b c");
	w.has_leader = true;
	w.lost = "b";
	pass_ms(2000);
	ck_assert_int_eq(service().shortfall, SHORTFALL_NONE);
	w.lost = "bc";
	pass_ms(2000);
	ck_assert_int_eq(service().shortfall, SHORTFALL_TOTAL);
	w.has_leader = false; // a is a spare now
	pass_ms(100);
	ck_assert_int_eq(service().shortfall, SHORTFALL_PARTIAL);
	end();
}

// ---- decisions of a leader that is lost ----

static void make_servers(void)
{
	for (uint32_t i = 0; i < w.mux->store.hosts.n; i++) {
		struct change host = { .node = *store_host(&w.mux->store, i) };
		host.key = object_key_of_name(OBJECT_HOST, host.node.name);
		host.node.is_shared = true;
		host.node.addr6 = test_letter(host.node.name[4]); // so that the DIP is an address of its host
		fixture_change(w.mux, host);
	}
}

static struct vip_config *make_probed_vip(enum all_down mode)
{
	struct vip_config *vip = test_letters_vip(VIP, "a b c");
	vip->when_all_down = (uint8_t)mode;
	vip->endpoints[0].probe.type = PROBE_TCP;
	return vip;
}

static void begin_with_probe(enum all_down mode, const char *generations, bool is_down)
{
	begin();
	w.has_leader = true;
	step();
	fixture_put_vip(w.mux, make_probed_vip(mode));
	struct vip_history *history = test_history(VIP, generations);
	history->endpoints[0].is_refusing = is_down && mode == ALL_DOWN_REFUSE;
	history->is_withdrawn = is_down && mode == ALL_DOWN_WITHDRAW;
	fixture_put_history(w.mux, history);
}

// As receivers, or "" if the VIP refuses or is withdrawn.
static const char *servers(void)
{
	struct test_frame frame = frame_from(1, TCP_SYN);
	const uint64_t n_refused = w.mux->worker.counters.refused_tcp;
	const bool is_sent = fixture_send(w.mux, &frame).verdict == MUX_TO_UPLINK;
	return is_sent && w.mux->worker.counters.refused_tcp == n_refused && !service().is_withdrawn ? receivers() : "";
}

enum { WELL, FAILS, LOST, CONDITIONS, FACTS = CONDITIONS * CONDITIONS * CONDITIONS };

static void check_facts(enum all_down mode, int facts)
{
	static char letters[CONDITIONS][4];
	memset(letters, 0, sizeof letters);
	for (int i = 0; i < 3; i++, facts /= CONDITIONS)
		letters[facts % CONDITIONS][strlen(letters[facts % CONDITIONS])] = (char)('a' + i);
	w.failing = letters[FAILS];
	w.serving = letters[WELL];
	w.lost = letters[LOST];
	pass_ms(6000);
	int best = WELL;
	while (mode == ALL_DOWN_SEND && letters[best][0] == '\0')
		best++;
	const char *got = servers();
	ck_assert_msg(strspn(got, letters[best]) == strlen(got) && (got[0] == '\0') == (letters[best][0] == '\0'),
	              "mode %d, failing '%s', lost '%s': '%s' serve", mode, w.failing, w.lost, got);
}

// Records which servers are not drained, as a leader does.
static void put_wanted(const char *letters)
{
	const struct ip_addr vip = test_addr(VIP);
	struct vip_history *h = vip_history_clone(store_lookup_history(&w.mux->store, &vip));
	memory_free(h->wanted);
	h->wanted = memory_array(strlen(letters), sizeof *h->wanted);
	for (h->n_wanted = 0; letters[h->n_wanted] != '\0'; h->n_wanted++)
		h->wanted[h->n_wanted] = test_letter(letters[h->n_wanted]);
	fixture_put_history(w.mux, h);
}

START_TEST(whatever_a_leader_has_recorded_the_reports_decide_which_server_serves)
{
	enum { N_RECORDS = 3 * 3 * 2 };
	static const char *const generations[] = { "a", "a b c", "a b c, a b; c" };
	for (int i = 0; i < 3 * N_RECORDS; i++) {
		const enum all_down mode = (enum all_down)(i % 3);
		begin_with_probe(mode, generations[i / 3 % 3], i % N_RECORDS >= 9);
		make_servers();
		if (i >= N_RECORDS)
			put_wanted("abc");
		w.has_leader = i >= 2 * N_RECORDS;
		for (int facts = 0; facts < FACTS; facts++)
			if (!w.has_leader || facts != FACTS - 1) // if all are lost, the leader's choice among them stands
				check_facts(mode, facts);
		end();
	}
}

START_TEST(a_drained_server_that_serves_gets_clients_only_when_the_others_are_lost)
{
	for (int has_leader = 0; has_leader < 2; has_leader++) {
		begin_with_probe(ALL_DOWN_REFUSE, "a b c, a b", false);
		make_servers();
		put_wanted("ab");
		w.has_leader = has_leader;
		w.serving = "c";
		w.failing = "ab";
		pass_ms(500);
		ck_assert_str_eq(servers(), "");
		w.failing = "";
		w.lost = "ab";
		pass_ms(6000);
		ck_assert_str_eq(servers(), "c");
		w.lost = "a";
		w.serving = "bc";
		pass_ms(1000);
		ck_assert_str_eq(servers(), "b");
		end();
	}
}

START_TEST(a_replica_gets_no_client_while_its_report_is_late_or_the_primarys_agent_restarts)
{
	begin_with_probe(ALL_DOWN_REFUSE, "a b", true);
	make_servers();
	w.has_leader = false;
	pass_ms(10000);
	ck_assert_str_eq(servers(), "");
	w.failing = "ab";
	w.serving = "c";
	step();
	ck_assert_str_eq(servers(), "c");
	end();

	begin_with_probe(ALL_DOWN_REFUSE, "a", false);
	make_servers();
	w.has_leader = false;
	w.lost = "a";
	w.failing = "b";
	pass_ms(2000);
	ck_assert_str_eq(servers(), "a");
	end();
}

START_TEST(a_mux_that_alone_has_lost_the_leader_takes_no_silent_vm_for_healthy)
{
	begin_with_probe(ALL_DOWN_WITHDRAW, "a b c", true);
	w.has_leader = false;
	pass_ms(10000);
	ck_assert_str_eq(servers(), "");
	w.failing = "ac";
	w.serving = "b";
	step();
	ck_assert_str_eq(servers(), "b");
	w.has_leader = true; // with its old state
	w.failing = w.serving = "";
	pass_ms(2000);
	ck_assert_str_eq(servers(), "b");
	pass_ms(AVOIDANCE_HEALTH_US / 1000);
	ck_assert_str_eq(servers(), "");
	ck_assert_uint_eq(w.avoidance.avoided.reports.n, 0);
	end();
}

START_TEST(a_vm_that_the_leader_has_left_out_stays_out_whatever_it_reports)
{
	begin_with_probe(ALL_DOWN_SEND, "a", false);
	w.failing = "a";
	w.serving = "bc";
	pass_ms(1000);
	ck_assert_str_eq(servers(), "a");
	end();
}

// Makes c a backup. The leader's last generation has `present`, and lists c as idle if `is_idle`.
static void begin_with_backup(enum all_down mode, uint16_t min_backends, const char *present, bool is_idle)
{
	begin_with_probe(mode, present, false);
	struct vip_config *vip = make_probed_vip(mode);
	vip->endpoints[0].min_backends = min_backends;
	vip->endpoints[0].dips[2].is_backup = true;
	fixture_put_vip(w.mux, vip);
	const struct ip_addr backup = test_letter('c');
	struct vip_history *h = test_history(VIP, present);
	h->endpoints[0].idle_backups = memory_copy(&backup, sizeof backup);
	h->endpoints[0].n_idle_backups = is_idle;
	fixture_put_history(w.mux, h);
}

START_TEST(a_mux_turns_to_an_idle_backup_by_itself_and_back)
{
	for (int has_leader = 0; has_leader < 2; has_leader++) {
		begin_with_backup(ALL_DOWN_SEND, 0, "a b", true);
		w.has_leader = has_leader;
		w.lost = "a";
		pass_ms(2000);
		ck_assert_str_eq(servers(), "b");
		w.failing = "b";
		step();
		ck_assert_str_eq(servers(), "c");
		w.failing = "bc";
		step();
		ck_assert_str_eq(servers(), "b"); // it fails open
		w.failing = w.lost = "";
		pass_ms(6000);
		ck_assert_str_eq(servers(), "ab");
		end();
	}
}

START_TEST(a_connection_stays_at_the_backup_that_stood_in)
{
	begin_with_backup(ALL_DOWN_SEND, 0, "a b", true);
	w.has_leader = false;
	w.failing = "ab";
	step();
	report(PIN_STAND_IN, 'c', PORTS + 1);
	w.failing = "";
	pass_ms(4000);
	ck_assert_str_eq(servers(), "ab");
	ck_assert_int_eq(send_from(PORTS + 1, TCP_ACK).to, 'c');
	end();
}

START_TEST(below_the_minimum_a_backup_gets_buckets_only_from_the_dip_that_fails)
{
	struct sent before[PORTS];
	begin_with_backup(ALL_DOWN_SEND, 2, "a b", true);
	w.has_leader = false;
	for (uint16_t i = 0; i < PORTS; i++)
		before[i] = send_from(i + 1, TCP_SYN);
	w.failing = "b";
	step();
	ck_assert_str_eq(servers(), "ac");
	for (uint16_t i = 0; i < PORTS; i++)
		ck_assert(before[i].to != 'a' || send_from(i + 1, TCP_SYN).to == 'a');
	end();
}

START_TEST(a_backup_that_the_leader_has_found_unfit_stays_out)
{
	begin_with_backup(ALL_DOWN_SEND, 0, "a b", false);
	w.failing = "ab";
	pass_ms(1000);
	ck_assert_str_eq(servers(), "ab");
	end();
}

START_TEST(without_a_leader_the_servers_reports_decide_whether_the_backup_serves)
{
	static const struct {
		const char *serving, *failing, *servers;
	} cases[] = { { "abc", "", "ab" }, { "bc", "a", "b" }, { "c", "ab", "c" }, { "a", "bc", "a" } };
	for (int i = 0; i < 4; i++) {
		const bool was_serving = i / 2;
		begin_with_backup(i % 2 ? ALL_DOWN_REFUSE : ALL_DOWN_SEND, 0, was_serving ? "a b, c" : "a b", !was_serving);
		make_servers();
		put_wanted("abc");
		w.has_leader = false;
		for (size_t k = 0; k < sizeof cases / sizeof *cases; k++) {
			w.serving = cases[k].serving;
			w.failing = cases[k].failing;
			pass_ms(4000);
			ck_assert_str_eq(servers(), cases[k].servers);
		}
		w.serving = "";
		w.failing = "abc";
		step();
		ck_assert_int_eq(servers()[0] == '\0', i % 2);
		end();
	}
}

START_TEST(without_a_leader_agents_must_keep_the_connections_that_they_get)
{
	for (int has_leader = 0; has_leader < 2; has_leader++) {
		begin();
		const uint16_t port = port_of('a');
		w.has_leader = has_leader;
		w.failing = "b";
		step();
		ck_assert_uint_eq(send_from(port, TCP_SYN).mark, has_leader ? ENCAP_UNSETTLED : MARK_STAND_IN);
		end();
	}
}

START_TEST(an_active_server_stays_so_when_the_last_leaders_choice_recovers)
{
	begin_with(IP_PROTO_TCP, "b");
	stay_at_holder();
	w.failing = "b";
	w.serving = "a";
	avoidance_set_active(&w.avoidance, w.avoidance.avoided.holder_vips.items, true);
	pass_ms(3000);
	w.failing = "";
	w.serving = "ab";
	pass_ms(10000);
	ck_assert_str_eq(receivers(), "a");
	ck_assert_int_eq(service().shortfall, SHORTFALL_NONE);
	end();
}

START_TEST(an_active_server_that_the_leader_has_written_off_serves_while_its_backend_is_well)
{
	for (int i = 0; i < 4; i++) {
		const enum all_down mode = i % 2 == 0 ? ALL_DOWN_REFUSE : ALL_DOWN_WITHDRAW;
		begin_with_probe(mode, i < 2 ? "a b c, b; a" : "a b c, b; ; a", true);
		stay_at_holder();
		struct vip_config *vip = make_probed_vip(mode);
		vip->stays_at_holder = true;
		fixture_put_vip(w.mux, vip);
		w.serving = "a";
		step();
		ck_assert_str_eq(servers(), ""); // it may be drained
		avoidance_set_active(&w.avoidance, w.avoidance.avoided.holder_vips.items, true);
		step();
		ck_assert_str_eq(servers(), "a");
		ck_assert_int_eq(service().shortfall, SHORTFALL_NONE);
		w.failing = "a";
		w.serving = "";
		step();
		ck_assert_str_eq(servers(), "");
		w.failing = "";
		w.serving = "a";
		step();
		ck_assert_str_eq(servers(), "a");
		w.lost = "a";
		pass_ms(1500);
		ck_assert_str_eq(servers(), "");
		end();
	}
}

START_TEST(silence_closes_no_connection_until_another_backend_gets_clients)
{
	begin();
	stay_at_holder();
	struct vip_config *vip = make_probed_vip(ALL_DOWN_REFUSE);
	vip->endpoints[0].n_dips = 2;
	vip->stays_at_holder = vip->closes_on_failover = true;
	fixture_put_vip(w.mux, vip);
	w.failing = "a";
	w.lost = "b";
	pass_ms(14000);
	ck_assert_uint_eq(send_from(1, TCP_ACK).mark, ENCAP_UNSETTLED);
	w.failing = "";
	w.serving = "a";
	step();
	ck_assert_uint_eq(send_from(1, TCP_ACK).mark, 0);
	end();
}

START_TEST(with_on_failover_close_the_clients_of_a_lost_server_are_reset_soon)
{
	begin();
	stay_at_holder();
	struct vip_config *vip = test_letters_vip(VIP, "a b");
	vip->stays_at_holder = vip->closes_on_failover = true;
	fixture_put_vip(w.mux, vip);
	w.lost = "b";
	pass_ms(1500);
	ck_assert_uint_eq(send_from(1, TCP_ACK).mark, ENCAP_UNSETTLED);
	pass_ms(1500);
	ck_assert_uint_eq(send_from(1, TCP_ACK).mark, 0);
	end();
}

START_TEST(only_a_leaders_black_hole_expires_and_only_without_a_leader)
{
	const struct ip_addr vip = test_addr(VIP);
	struct change mark = { .key = object_key_of_addr(OBJECT_VIP_BLACKHOLE, &vip), .mark.since_ms = 50000 };
	begin();
	fixture_change(w.mux, mark);
	(void)text_copy(mark.key.name, sizeof mark.key.name, VIP_MARK_OF_LEADER);
	mark.mark.until_ms = 53000;
	fixture_change(w.mux, mark);
	w.has_leader = true;
	pass_ms(5000);
	ck_assert_ptr_null(avoidance_find_expired_mark(&w.avoidance, &w.mux->store, w.now));
	w.has_leader = false;
	pass_ms(3000);
	ck_assert_ptr_null(avoidance_find_expired_mark(&w.avoidance, &w.mux->store, w.now));
	step();
	ck_assert_str_eq(avoidance_find_expired_mark(&w.avoidance, &w.mux->store, w.now)->name, VIP_MARK_OF_LEADER);
	end();
}

START_TEST(without_hellos_the_probes_say_when_a_drained_mux_is_needed)
{
	static struct segment none[2];
	begin();
	put_mux_of_b();
	fixture_change(w.mux, test_put_dip("10.0.1.2", "hostb", "server"));
	ck_assert(!last_resort_is_due(none, &w.avoidance, &w.mux->store, true));
	w.lost = "b";
	pass_ms(3000);
	ck_assert(last_resort_is_due(none, &w.avoidance, &w.mux->store, false));
	fixture_change(w.mux, (struct change){ .key = object_key_of_name(OBJECT_MUX, "hostb"), .is_delete = true });
	ck_assert(last_resort_is_due(none, &w.avoidance, &w.mux->store, true));
	ck_assert(!last_resort_is_due(none, &w.avoidance, &w.mux->store, false));
	end();
}

SUITE_MAIN("avoidance", whatever_a_leader_has_recorded_the_reports_decide_which_server_serves,
           a_drained_server_that_serves_gets_clients_only_when_the_others_are_lost,
           a_vm_that_the_leader_has_left_out_stays_out_whatever_it_reports,
           without_a_leader_agents_must_keep_the_connections_that_they_get,
           silence_closes_no_connection_until_another_backend_gets_clients,
           a_replica_gets_no_client_while_its_report_is_late_or_the_primarys_agent_restarts,
           a_mux_that_alone_has_lost_the_leader_takes_no_silent_vm_for_healthy,
           an_active_server_stays_so_when_the_last_leaders_choice_recovers,
           an_active_server_that_the_leader_has_written_off_serves_while_its_backend_is_well,
           with_on_failover_close_the_clients_of_a_lost_server_are_reset_soon,
           only_a_leaders_black_hole_expires_and_only_without_a_leader,
           without_hellos_the_probes_say_when_a_drained_mux_is_needed,
           a_lost_host_gets_no_new_connections_after_one_and_a_half_seconds_whenever_it_fails,
           only_its_buckets_move_and_they_go_where_the_next_generation_sends_them,
           a_host_that_returns_is_asked_for_its_pins_and_waits_two_seconds,
           sessions_stay_while_only_the_agent_is_away_and_leave_a_lost_machine_as_soon_as_ever,
           an_absent_agent_gets_no_new_connections_but_its_host_counts_as_reached,
           the_last_report_of_an_absent_agent_holds_until_it_is_back,
           with_a_leader_it_gets_connections_at_once_while_agents_still_search,
           a_mux_that_reaches_nobody_sends_where_it_did_and_takes_the_first_that_returns,
           udp_waits_as_long_as_an_agent_may_take_to_restart, a_new_flow_does_not_ask_an_earlier_owner_that_is_lost,
           datagrams_follow_the_leader_for_two_seconds_when_it_hears_first_that_a_host_is_back,
           an_owner_may_offer_a_connection_only_to_a_candidate_that_can_serve,
           a_silent_host_unsettles_only_if_it_runs_a_mux_and_a_dead_one_never_does,
           a_server_that_answers_keeps_its_connections_while_the_managers_still_call_it_dead,
           a_server_that_is_lost_or_returns_is_asked_even_if_only_the_agents_call_it_silent,
           a_mux_that_is_cut_off_resets_no_connection_of_a_server_that_counts_as_dead,
           a_new_mux_sends_no_connection_to_a_server_before_it_has_answered,
           without_a_leader_a_listed_dip_comes_in_when_all_present_ones_are_lost,
           nothing_is_avoided_if_hosts_are_never_gone, a_dip_that_leaves_a_lost_host_is_avoided_no_more,
           it_avoids_no_more_hosts_than_its_limit,
           a_failing_backend_gets_no_new_connections_while_another_lives_and_keeps_its_own,
           a_report_about_a_dip_of_another_endpoint_is_ignored,
           a_mux_that_never_saw_the_fault_follows_the_pins_of_a_stand_in_for_as_long_as_they_come,
           a_client_that_reuses_its_port_leaves_the_stand_in_which_cannot_call_it_back,
           the_burst_path_chooses_and_marks_as_the_scalar_path_does,
           a_holder_uses_other_servers_only_while_its_own_cannot_serve, only_tcp_connections_stay_with_a_former_holder,
           a_holder_that_no_other_mux_has_reached_has_not_failed,
           a_former_holder_keeps_its_connections_over_each_absence_of_less_than_15_s,
           agents_keep_searching_for_a_while_after_a_vip_is_spread_again, a_vm_that_moves_to_the_holder_gets_its_share,
           a_mux_that_reaches_no_eligible_backend_falls_short, a_mux_turns_to_an_idle_backup_by_itself_and_back,
           a_connection_stays_at_the_backup_that_stood_in,
           below_the_minimum_a_backup_gets_buckets_only_from_the_dip_that_fails,
           a_backup_that_the_leader_has_found_unfit_stays_out,
           without_a_leader_the_servers_reports_decide_whether_the_backup_serves)
