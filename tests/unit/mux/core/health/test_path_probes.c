// Paths to hosts, in a made-up data centre: what breaks is found out and told, in time, and what is merely lost changes nothing.
#include "mux/core/health/path_probes.h"

#include <string.h>

#include "common/base/hash.h"
#include "common/model/objects/inherited.h"
#include "common/model/objects/spreading.h"
#include "common/model/schema.h"
#include "tests/support/suite.h"
#include "tests/support/vip_builder.h"

enum { HOSTS_MAX = 10000, PROBES_MAX = 1000 };

struct fake_host {
	bool is_dead, drops_full, drops_dips, has_no_dips;
	bool is_used; // gets tenants' packets all the time
	uint32_t dip; // the one that it names next
	uint32_t load;
	uint32_t loss_per_10000; // on the way to it; 0: as for all
	uint64_t seen_us; // the last probe that came
	uint64_t gap_us; // the longest time between two
	uint32_t n_probes;
	uint32_t filtered_sources; // a bit each
	uint32_t n_filtered; // probes
};

struct world {
	struct store store;
	struct path_probes paths;
	struct fake_host hosts[HOSTS_MAX];
	struct mono_time now;
	uint64_t random;
	uint32_t loss_per_10000; // each way
	bool has_no_gateway; // the mux
	bool has_host_keys; // the mux can sign a probe only for an address that a host has
	bool has_trains;
	uint32_t n_reports;
	struct host_path last; // report
	uint64_t delay_steps; // of answers
	uint32_t n_answers;
	struct path_note answers[PROBES_MAX];
};

static struct world w; // large

static void add_host(uint32_t i, bool is_ip6)
{
	char name[NAME_BYTES];
	char addr[IP_ADDR_TEXT_BYTES];
	(void)text_format(name, sizeof name, "host%05u", i);
	(void)text_format(addr, sizeof addr, is_ip6 ? "2001:db8::%u:%u" : "10.0.%u.%u", i / 250, i % 250 + 1);
	struct change put = test_put_node(OBJECT_HOST, name, addr);
	put.node.answers_probes = true;
	ck_assert_int_eq(store_apply(&w.store, &put), 0);
}

static void begin(uint32_t n_hosts)
{
	memset(&w, 0, sizeof w);
	w.now = mono_from_us(1000000000);
	w.random = test_seed();
	store_init(&w.store);
	for (uint32_t i = 0; i < n_hosts; i++)
		add_host(i, false);
	path_probes_init(&w.paths, true, true, w.now);
	ck_assert_int_eq(path_probes_update(&w.paths, &w.store), 0);
}

static void end(void)
{
	path_probes_fini(&w.paths);
	store_fini(&w.store);
}

static bool is_lost(uint32_t per_10000)
{
	w.random = hash_mix64(w.random + 0x9e3779b97f4a7c15ull);
	return (w.random >> 20) % 10000 < (per_10000 != 0 ? per_10000 : w.loss_per_10000);
}

// DIPs are 10.D.x.y for the host 10.0.x.y, with D from 1 on.
static void arrive(const struct path_note *probe)
{
	const uint8_t *a = probe->addr.bytes + 12;
	struct fake_host *h = &w.hosts[a[2] * 250u + a[3] - 1];
	const bool is_to_dip = a[1] != 0;
	if (h->is_dead || is_lost(h->loss_per_10000))
		return;
	if (probe->source != 0 && (h->filtered_sources >> (probe->source - 1) & 1) != 0) {
		h->n_filtered++;
		return;
	}
	if (h->seen_us != 0 && w.now.us - h->seen_us > h->gap_us)
		h->gap_us = w.now.us - h->seen_us;
	h->seen_us = w.now.us;
	h->n_probes++;
	h->load += h->is_used;
	if ((h->drops_full && probe->is_full) || (h->drops_dips && is_to_dip) || (is_to_dip && a[1] != h->dip + 1) ||
	    is_lost(0))
		return;
	struct path_note answer = {
		.addr = probe->addr, .stamp_us = probe->stamp_us, .cookie = probe->cookie, .load = h->load
	};
	answer.addr.bytes[13] = 0;
	answer.next = answer.addr;
	answer.next.bytes[13] = (uint8_t)(h->dip + 1);
	if (h->has_no_dips)
		answer.next = (struct pin_addr){ { 0 } };
	w.answers[w.n_answers++] = answer;
}

static bool can_send(const struct path_note *probe)
{
	const uint8_t *a = probe->addr.bytes + 12;
	const bool is_gone = a[1] != 0 && a[1] != w.hosts[a[2] * 250u + a[3] - 1].dip + 1;
	return !w.has_no_gateway && !(w.has_host_keys && is_gone);
}

static void transmit(const struct path_note *probe)
{
	if (can_send(probe))
		arrive(probe);
	else
		w.answers[w.n_answers++] = (struct path_note){ .stamp_us = probe->stamp_us, .cookie = probe->cookie };
}

static void step(void)
{
	struct path_note probes[PROBES_MAX];
	struct host_path report;
	w.now = mono_add_us(w.now, PATH_PROBES_STEP_US);
	for (uint32_t i = 0; i < w.n_answers; i++)
		path_probes_on_answer(&w.paths, &w.answers[i], w.now);
	w.n_answers = 0;
	const uint32_t n = path_probes_step(&w.paths, w.now, probes, PROBES_MAX);
	for (uint32_t i = 0, room = PROBES_MAX - n; i < n; i++) {
		struct path_note copies[ENCAP_SOURCES_MAX + PATH_TRAIN_MAX];
		uint32_t n_copies = path_probes_source_round(&w.paths, &probes[i], copies, room);
		n_copies += path_probes_train(&w.paths, &probes[i], copies + n_copies, w.has_trains ? room - n_copies : 0);
		room -= n_copies;
		for (uint32_t k = 0; k < n_copies; k++)
			transmit(&copies[k]);
		transmit(&probes[i]);
	}
	while (path_probes_next_report(&w.paths, &report)) {
		w.n_reports++;
		w.last = report;
	}
}

static void run_ms(uint64_t ms)
{
	for (uint64_t at = 0; at < ms * 1000; at += PATH_PROBES_STEP_US)
		step();
}

// How long it takes until the next report, in ms; more than 10 s are too many.
static uint64_t ms_to_report(void)
{
	const uint32_t n = w.n_reports;
	const struct mono_time since = w.now;
	while (w.n_reports == n && mono_elapsed_us(since, w.now) < 10000000)
		step();
	return mono_elapsed_us(since, w.now) / 1000;
}

START_TEST(hosts_that_answer_are_reached)
{
	begin(3);
	run_ms(1000);
	ck_assert_uint_eq(w.n_reports, 3);
	ck_assert_int_eq(w.last.ip4, PATH_REACHED);
	ck_assert_int_eq(w.last.ip6, PATH_UNKNOWN); // it has no such address
	run_ms(600000);
	ck_assert_uint_eq(w.n_reports, 3);
	end();
}
END_TEST

START_TEST(what_breaks_is_told_apart)
{
	static const struct {
		bool is_dead, drops_full, drops_dips;
		enum path_state state;
	} rows[] = {
		{ true, false, false, PATH_SILENT },
		{ false, true, false, PATH_SMALL_ONLY },
		{ false, false, true, PATH_HOST_ONLY },
		{ false, true, true, PATH_HOST_ONLY },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		begin(3);
		w.hosts[1].is_used = true;
		run_ms(5000);
		w.hosts[1].is_dead = rows[i].is_dead;
		w.hosts[1].drops_full = rows[i].drops_full;
		w.hosts[1].drops_dips = rows[i].drops_dips;
		const uint64_t ms = ms_to_report();
		ck_assert_msg(ms < (rows[i].is_dead ? 2500 : 5000), "%zu: after %lu ms", i, ms);
		ck_assert_str_eq(w.last.host, "host00001");
		ck_assert_int_eq(w.last.ip4, rows[i].state);
		const uint32_t n = w.n_reports;
		const uint64_t n_sent = w.paths.counters.sent;
		run_ms(60000);
		ck_assert_uint_eq(w.n_reports, n);
		ck_assert_uint_lt(w.paths.counters.sent - n_sent, 60 * 6); // it is probed often, but not without end
		w.hosts[1] = (struct fake_host){ .is_used = true };
		ck_assert_uint_le(ms_to_report(), 1500);
		ck_assert_int_eq(w.last.ip4, PATH_REACHED);
		end();
	}
}
END_TEST

START_TEST(the_leader_hears_of_a_dead_host_in_time)
{
	for (uint32_t n_hosts = 3; n_hosts <= HOSTS_MAX; n_hosts += HOSTS_MAX - 3) {
		begin(n_hosts);
		run_ms(60000);
		w.hosts[1].is_dead = true;
		run_ms(300);
		path_probes_ask(&w.paths, "host00001", w.now);
		path_probes_ask(&w.paths, "host00002", w.now);
		ck_assert_uint_le(ms_to_report(), 300);
		ck_assert(strcmp(w.last.host, "host00002") == 0 && w.last.ip4 == PATH_REACHED);
		ck_assert_uint_le(ms_to_report(), 1200);
		ck_assert(strcmp(w.last.host, "host00001") == 0 && w.last.ip4 == PATH_SILENT);
		path_probes_ask(&w.paths, "host00001", w.now); // once more: it is looked at anew
		ck_assert_uint_le(ms_to_report(), 1200);
		ck_assert_int_eq(w.last.ip4, PATH_SILENT);
		end();
	}
}
END_TEST

START_TEST(a_rack_that_dies_is_known_as_soon)
{
	begin(HOSTS_MAX);
	run_ms(60000);
	for (uint32_t i = 100; i < 400; i++)
		w.hosts[i].is_dead = true;
	const uint32_t n = w.n_reports;
	for (uint32_t i = 100; i < 400; i++)
		path_probes_ask(&w.paths, store_host(&w.store, i)->name, w.now);
	run_ms(1500);
	ck_assert_uint_eq(w.n_reports - n, 300);
	ck_assert_int_eq(w.last.ip4, PATH_SILENT);
	end();
}
END_TEST

START_TEST(a_host_that_cannot_be_probed_is_reported_as_unknown)
{
	begin(1);
	struct change old = test_put_node(OBJECT_HOST, "old", "10.0.0.77");
	old.node.awaits_agent = true;
	ck_assert_int_eq(store_apply(&w.store, &old), 0);
	ck_assert_int_eq(path_probes_update(&w.paths, &w.store), 0);
	run_ms(5000);
	ck_assert_uint_eq(w.n_reports, 1);
	path_probes_ask(&w.paths, "old", w.now);
	path_probes_ask(&w.paths, "nobody", w.now);
	step();
	ck_assert_uint_eq(w.n_reports, 2);
	ck_assert(strcmp(w.last.host, "old") == 0 && w.last.ip4 == PATH_UNKNOWN && w.last.ip6 == PATH_UNKNOWN);
	end();
}
END_TEST

START_TEST(a_dip_that_is_gone_is_not_taken_for_a_broken_path)
{
	begin(1);
	w.hosts[0].is_used = true;
	run_ms(2000);
	for (uint32_t i = 0; i < 100; i++) {
		w.hosts[0].dip = i % 7;
		run_ms(1300);
	}
	w.hosts[0].has_no_dips = true;
	run_ms(60000);
	ck_assert_uint_eq(w.n_reports, 1);
	ck_assert_uint_gt(w.paths.counters.lost, 50);
	end();
}
END_TEST

START_TEST(a_host_is_still_probed_when_the_key_for_its_dip_is_gone)
{
	begin(1);
	w.has_host_keys = w.has_trains = true;
	run_ms(2000);
	w.hosts[0].dip++;
	run_ms(5000);
	ck_assert_uint_eq(w.n_reports, 1);

	w.hosts[0].drops_dips = true;
	run_ms(10000);
	w.hosts[0].dip++;
	run_ms(10000);
	ck_assert_uint_eq(w.n_reports, 2);
	ck_assert_int_eq(w.last.ip4, PATH_HOST_ONLY);

	w.hosts[0].dip++;
	w.hosts[0].is_dead = true;
	ck_assert_uint_le(ms_to_report(), 2500);
	ck_assert_int_eq(w.last.ip4, PATH_SILENT);
	end();
}
END_TEST

START_TEST(to_a_mux_that_cannot_send_paths_are_unknown)
{
	begin(3);
	run_ms(10000);
	w.has_no_gateway = true;
	run_ms(60000);
	ck_assert_uint_eq(w.n_reports, 6);
	ck_assert_int_eq(w.last.ip4, PATH_UNKNOWN);
	ck_assert_uint_eq(w.paths.counters.lost, 0);
	path_probes_ask(&w.paths, "host00001", w.now);
	ck_assert_uint_le(ms_to_report(), 200);
	ck_assert_int_eq(w.last.ip4, PATH_UNKNOWN);
	w.has_no_gateway = false;
	run_ms(2000);
	ck_assert_uint_eq(w.n_reports, 10);
	ck_assert_int_eq(w.last.ip4, PATH_REACHED);
	end();
}
END_TEST

START_TEST(loss_for_an_hour_changes_nothing)
{
	static const uint32_t losses[] = { 100, 500 };
	for (size_t i = 0; i < 2; i++) {
		begin(HOSTS_MAX);
		w.loss_per_10000 = losses[i];
		for (uint32_t k = 0; k < 300; k++)
			w.hosts[k].is_used = true;
		run_ms(60000);
		ck_assert_uint_eq(w.n_reports, HOSTS_MAX);
		run_ms(3600000);
		ck_assert_uint_eq(w.n_reports, HOSTS_MAX);
		ck_assert_uint_gt(w.paths.counters.lost, w.paths.counters.sent / 100);
		end();
	}
}
END_TEST

START_TEST(used_paths_are_probed_each_second_and_all_each_minute)
{
	begin(HOSTS_MAX);
	for (uint32_t i = 0; i < 300; i++)
		w.hosts[i].is_used = true;
	run_ms(120000);
	for (uint32_t i = 0; i < HOSTS_MAX; i++)
		w.hosts[i].gap_us = w.hosts[i].n_probes = 0;
	const uint64_t n_sent = w.paths.counters.sent;
	run_ms(120000);
	for (uint32_t i = 0; i < HOSTS_MAX; i++)
		ck_assert_msg(w.hosts[i].n_probes > 0 && w.hosts[i].gap_us <= (i < 300 ? 1200000 : 60000000), "%u: %lu us", i,
		              w.hosts[i].gap_us);
	ck_assert_uint_lt(w.paths.counters.sent - n_sent, 120 * (300 + HOSTS_MAX / 40));
	end();
}
END_TEST

START_TEST(when_all_paths_are_used_they_take_turns)
{
	begin(HOSTS_MAX);
	for (uint32_t i = 0; i < HOSTS_MAX; i++)
		w.hosts[i].is_used = true;
	run_ms(120000);
	for (uint32_t i = 0; i < HOSTS_MAX; i++)
		w.hosts[i].gap_us = 0;
	const uint64_t n_sent = w.paths.counters.sent;
	run_ms(120000);
	ck_assert_uint_le(w.paths.counters.sent - n_sent, 121 * PATH_PROBES_PER_S / 2);
	for (uint32_t i = 0; i < HOSTS_MAX; i++)
		ck_assert_uint_le(w.hosts[i].gap_us, 21000000);
	end();
}
END_TEST

START_TEST(answers_of_others_and_repeated_ones_are_ignored)
{
	struct path_note probe;
	begin(1);
	w.now = mono_add_us(w.now, PATH_PROBES_STEP_US);
	ck_assert_uint_eq(path_probes_step(&w.paths, w.now, &probe, 1), 1);
	const struct path_note right = { .addr = probe.addr, .stamp_us = probe.stamp_us, .cookie = probe.cookie };
	struct path_note wrong[] = { right, right, right, right };
	wrong[0].addr.bytes[15] ^= 1;
	wrong[1].stamp_us++;
	wrong[2].cookie += 2;
	wrong[3].cookie |= 0xff000000u;
	for (size_t i = 0; i < 4; i++)
		path_probes_on_answer(&w.paths, &wrong[i], w.now);
	path_probes_on_answer(&w.paths, &right, mono_add_us(w.now, 3000000)); // late
	ck_assert_uint_eq(w.paths.counters.answered, 0);
	path_probes_on_answer(&w.paths, &right, w.now);
	path_probes_on_answer(&w.paths, &right, w.now);
	ck_assert_uint_eq(w.paths.counters.answered, 1);
	end();
}
END_TEST

START_TEST(what_is_known_stays_when_hosts_come_and_go)
{
	struct host_path worst[4];
	uint32_t n_in[PATH_STATES];
	begin(100);
	w.hosts[50].is_dead = true;
	w.hosts[60].drops_full = true;
	run_ms(20000);
	ck_assert_uint_eq(w.n_reports, 101); // host00060 was reached at first
	struct change gone = test_delete(OBJECT_HOST, "host00010");
	ck_assert_int_eq(store_apply(&w.store, &gone), 0);
	add_host(200, false);
	ck_assert_int_eq(path_probes_update(&w.paths, &w.store), 0);
	ck_assert_uint_eq(path_probes_list(&w.paths, n_in, worst, 4), 2);
	ck_assert(n_in[PATH_REACHED] == 97 && n_in[PATH_SILENT] == 1 && n_in[PATH_SMALL_ONLY] == 1 &&
	          n_in[PATH_UNKNOWN] == 1);
	ck_assert(strcmp(worst[0].host, "host00050") == 0 && strcmp(worst[1].host, "host00060") == 0);
	ck_assert_uint_eq(path_probes_list(&w.paths, n_in, worst, 1), 1);
	ck_assert_str_eq(worst[0].host, "host00050");
	run_ms(1000);
	ck_assert_uint_eq(w.n_reports, 102);
	end();
}
END_TEST

static void change_host(struct change c)
{
	struct tables_change change;
	ck_assert_int_eq(tables_change_init(&change, &w.store, &(struct change_list){ .n = 1, .items = &c }, false), 0);
	ck_assert_int_eq(store_apply(&w.store, &c), 0);
	ck_assert_int_eq(path_probes_change(&w.paths, &w.store, &change), 0);
	tables_change_fini(&change);
}

START_TEST(a_change_of_one_host_keeps_the_turn_and_the_states_of_the_others)
{
	struct host_path worst[2];
	uint32_t n_in[PATH_STATES];
	begin(100);
	w.hosts[10].is_dead = w.hosts[50].is_dead = w.hosts[99].is_dead = true;
	run_ms(20000);
	w.paths.cursor = 77;
	change_host(test_delete(OBJECT_HOST, "host00010"));
	change_host(test_put_node(OBJECT_HOST, "new", "10.0.0.77"));
	ck_assert_uint_eq(w.paths.cursor, 77);
	ck_assert_uint_eq(w.paths.n_often, 2);
	ck_assert_uint_eq(path_probes_list(&w.paths, n_in, worst, 2), 2);
	ck_assert(n_in[PATH_REACHED] == 97 && n_in[PATH_SILENT] == 2 && n_in[PATH_UNKNOWN] == 1);
	ck_assert(strcmp(worst[0].host, "host00050") == 0 && strcmp(worst[1].host, "host00099") == 0);
	w.hosts[99].is_dead = false; // it has taken the number of the host that went
	run_ms(5000);
	ck_assert_uint_eq(path_probes_list(&w.paths, n_in, worst, 2), 1);
	end();
}
END_TEST

// ---- loss ----

static void begin_with_trains(uint32_t n_hosts)
{
	begin(n_hosts);
	w.has_trains = true;
	w.loss_per_10000 = 100;
	for (uint32_t i = 0; i < n_hosts; i++)
		w.hosts[i].is_used = true;
	run_ms(10000);
}

static uint32_t ms_to_verdict(bool is_lossy)
{
	uint32_t ms = 0;
	for (; ms < 600000 && path_probes_lookup(&w.paths, "host00001")->paths[PATH_IP4].loss.is_lossy != is_lossy;
	     ms += 100)
		step();
	return ms;
}

// One mux alone, over one family. It is late in fewer than one of 10,000 trials, so three late ones have a chance below 10^-8.
START_TEST(a_fifth_of_the_packets_lost_is_found_within_15_s_and_ends_by_itself)
{
	uint32_t n_late = 0;
	begin_with_trains(100);
	for (uint32_t i = 0; i < 40; i++) {
		w.hosts[1].loss_per_10000 = 2000;
		n_late += ms_to_verdict(true) > 14500;
		w.hosts[1].loss_per_10000 = 0;
		ck_assert_uint_lt(ms_to_verdict(false), 120000);
	}
	ck_assert_uint_lt(n_late, 3);
	end();
}
END_TEST

// 2 million trains, of which each raises a false alarm with a chance below e^-27.
START_TEST(an_hour_of_one_percent_loss_on_thousands_of_paths_raises_nothing)
{
	begin_with_trains(2000);
	run_ms(3600000);
	ck_assert(!w.paths.has_loss_changed);
	ck_assert_uint_gt(w.paths.counters.copies_lost, w.paths.counters.copies_sent / 60);
	ck_assert_uint_lt(w.paths.counters.copies_sent, 3600 * (PATH_COPIES_PER_S + 10 * PATH_FAST_SLOTS * PATH_TRAIN_MAX));
	end();
}
END_TEST

START_TEST(outages_and_broken_paths_are_no_loss)
{
	begin_with_trains(3);
	w.hosts[2].drops_full = true;
	for (uint32_t i = 0; i < 200; i++) {
		w.hosts[0].dip = i % 7;
		w.hosts[1].is_dead = i % 2 == 0;
		run_ms(100 + i % 17 * 100);
	}
	ck_assert(!w.paths.has_loss_changed);
	end();
}
END_TEST

START_TEST(all_muxes_together_stay_below_what_an_agent_answers)
{
	for (uint32_t n_muxes = 1; n_muxes <= LIMIT_MUXES; n_muxes += n_muxes < LIMIT_MUXES / 2 ? 3 : 16) {
		begin_with_trains(1);
		w.paths.n_muxes = n_muxes;
		w.hosts[0].loss_per_10000 = 400; // keeps the verdict in doubt
		w.hosts[0].n_probes = 0;
		run_ms(100000);
		ck_assert_uint_lt(w.hosts[0].n_probes / 100 * PATH_FAMILIES * n_muxes,
		                  n_muxes <= LIMIT_MUXES / 2 ? 5000 : 10000);
		end();
	}
}
END_TEST

START_TEST(a_servers_ipv6_address_is_probed_only_while_there_is_an_ipv6_vip)
{
	static const struct {
		const char *vip;
		bool is_probed;
	} steps[] = { { "192.0.2.240", false }, { "2001:db8::f0", true } };
	begin(0);
	struct change server = test_put_node(OBJECT_HOST, "server", "10.0.0.1");
	server.node.addr6 = test_addr("2001:db8::1");
	server.node.answers_probes = server.node.is_shared = true;
	ck_assert(store_apply(&w.store, &server) == 0 && path_probes_update(&w.paths, &w.store) == 0);
	for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
		struct change vip = test_put_vip(test_empty_vip(steps[i].vip));
		struct path_note probes[PROBES_MAX];
		ck_assert_int_eq(store_apply(&w.store, &vip), 0);
		ck_assert_int_eq(path_probes_change(&w.paths, &w.store, &(struct tables_change){ 0 }), 0);
		w.now = mono_add_us(w.now, PATH_PROBES_IDLE_US);
		ck_assert_uint_eq(path_probes_step(&w.paths, w.now, probes, PROBES_MAX), 1u + steps[i].is_probed);
	}
	end();
}
END_TEST

// ---- link-local sources ----

static void begin_source_tests(bool has_trains)
{
	begin(3);
	w.has_trains = has_trains;
	path_probes_test_sources(&w.paths, true);
}

static enum source_verdict verdict_after_ms(uint64_t ms)
{
	run_ms(ms);
	return path_probes_sum_sources(&w.paths, &w.store).verdict;
}

START_TEST(sources_never_pass_while_any_of_them_misses_any_host)
{
	for (uint32_t source = 0; source < ENCAP_SOURCES_MAX; source++) {
		begin_source_tests(source % 2 != 0);
		w.hosts[1].filtered_sources = 1u << source;
		w.loss_per_10000 = 100;
		for (int i = 0; i < 6000; i++)
			ck_assert_int_ne(verdict_after_ms(100), SOURCES_PASSED);
		ck_assert_uint_lt(w.hosts[1].n_filtered, 25);
		w.loss_per_10000 = 0;
		ck_assert_int_eq(verdict_after_ms(10000), SOURCES_FILTERED);
		ck_assert_int_eq(strcmp(path_probes_sum_sources(&w.paths, &w.store).host, "host00001"), 0);
		w.hosts[1].filtered_sources = 0;
		ck_assert_int_eq(verdict_after_ms(70000), SOURCES_PASSED);
		end();
	}
}
END_TEST

START_TEST(a_new_filter_is_found_in_a_second_and_harms_no_path)
{
	for (uint32_t phase = 0; phase < 20; phase++) {
		begin_source_tests(phase >= 10);
		ck_assert_int_eq(verdict_after_ms(2000 + 100 * phase), SOURCES_PASSED);
		w.hosts[2].filtered_sources = UINT16_MAX;
		ck_assert_int_eq(verdict_after_ms(1000), SOURCES_FILTERED);
		ck_assert_uint_eq(w.paths.counters.lost + w.paths.counters.copies_lost, 0);
		end();
	}
}
END_TEST

START_TEST(a_dead_host_and_a_little_loss_are_no_filter)
{
	begin_source_tests(true);
	run_ms(2000);
	w.hosts[0].is_dead = true;
	w.loss_per_10000 = 20;
	for (int i = 0; i < 6000; i++)
		ck_assert_int_eq(verdict_after_ms(100), SOURCES_PASSED);
	end();
}
END_TEST

START_TEST(a_new_host_or_family_is_untested_before_the_probes_know_of_it)
{
	begin_source_tests(true);
	ck_assert_int_eq(verdict_after_ms(2000), SOURCES_PASSED);
	struct change server = test_put_node(OBJECT_HOST, "server", "10.0.0.4");
	server.node.addr6 = test_addr("2001:db8::1");
	server.node.answers_probes = server.node.is_shared = true;
	ck_assert_int_eq(store_apply(&w.store, &server), 0);
	ck_assert_int_eq(verdict_after_ms(0), SOURCES_UNTESTED);
	ck_assert_int_eq(path_probes_update(&w.paths, &w.store), 0);
	ck_assert_int_eq(verdict_after_ms(2000), SOURCES_PASSED);

	struct change vip = test_put_vip(test_empty_vip("2001:db8::f0"));
	ck_assert_int_eq(store_apply(&w.store, &vip), 0);
	ck_assert(path_probes_is_affected(&w.paths, &w.store, &(struct tables_change){ 0 }));
	ck_assert_int_eq(verdict_after_ms(0), SOURCES_UNTESTED);
	end();
}
END_TEST

START_TEST(only_a_site_with_few_muxes_gives_sources_by_default)
{
	char text[IP_PREFIX_TEXT_BYTES];
	struct node_info mux = { .addr = test_addr("10.0.255.255"), .is_shared = true };
	struct store site = { .schema = SCHEMA_KNOWN, .settings.spread = SPREAD_OFF, .muxes.n = SPREADING_MUXES_MAX };
	inherited_begin(&site.cluster);
	ck_assert(!spreading_assign_sources(&site, &mux));
	site.settings.spread = SPREAD_DEFAULT;
	ck_assert(spreading_assign_sources(&site, &mux));
	ck_assert_str_eq(ip_prefix_format(&mux.encap_sources[0], text), "169.254.127.240/28");
	ck_assert(!spreading_assign_sources(&site, &mux));
	site.muxes.n++;
	ck_assert_int_eq(spreading_check_site(&site, true), SPREADING_MANY_MUXES);
}
END_TEST

SUITE_MAIN("path_probes", sources_never_pass_while_any_of_them_misses_any_host,
           a_new_filter_is_found_in_a_second_and_harms_no_path, a_dead_host_and_a_little_loss_are_no_filter,
           a_new_host_or_family_is_untested_before_the_probes_know_of_it,
           only_a_site_with_few_muxes_gives_sources_by_default,
           a_servers_ipv6_address_is_probed_only_while_there_is_an_ipv6_vip, hosts_that_answer_are_reached,
           what_breaks_is_told_apart, the_leader_hears_of_a_dead_host_in_time, a_rack_that_dies_is_known_as_soon,
           a_host_that_cannot_be_probed_is_reported_as_unknown, a_dip_that_is_gone_is_not_taken_for_a_broken_path,
           a_host_is_still_probed_when_the_key_for_its_dip_is_gone, to_a_mux_that_cannot_send_paths_are_unknown,
           loss_for_an_hour_changes_nothing, used_paths_are_probed_each_second_and_all_each_minute,
           when_all_paths_are_used_they_take_turns, answers_of_others_and_repeated_ones_are_ignored,
           what_is_known_stays_when_hosts_come_and_go, a_change_of_one_host_keeps_the_turn_and_the_states_of_the_others,
           a_fifth_of_the_packets_lost_is_found_within_15_s_and_ends_by_itself,
           an_hour_of_one_percent_loss_on_thousands_of_paths_raises_nothing, outages_and_broken_paths_are_no_loss,
           all_muxes_together_stay_below_what_an_agent_answers)
