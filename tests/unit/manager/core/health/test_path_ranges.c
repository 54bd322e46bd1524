// Muxes that report in ranges, against muxes that list every host: the leader must come to the same marks and sums.
#include <stdlib.h>
#include <string.h>

#include "manager/core/health/host_watch.h"
#include "mux/core/health/path_probes.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/objects.h"

enum { MUXES = 3, HOSTS_MAX = 6000, PROBES_MAX = 1000, FEW_HOSTS = 160, ROUNDS = 40, ALL_MUXES = (1 << MUXES) - 1 };

struct played_mux {
	bool is_up;
	bool is_whole; // its next report
	struct path_probes paths;
	uint32_t n_answers;
	struct path_note answers[PROBES_MAX];
};

struct played_host {
	bool is_away;
	uint8_t lost[PATH_FAMILIES]; // a bit for each mux whose probes get no answer
};

static struct site {
	struct cluster_state state;
	struct host_watch watch;
	struct mono_time now;
	uint32_t range_muxes; // a bit for each mux that reports in ranges
	uint32_t n_hosts;
	uint32_t n_reports;
	uint32_t n_records;
	struct played_mux muxes[MUXES];
	struct played_host hosts[HOSTS_MAX];
} site;

static const char *const mux_names[MUXES] = { "dual", "dual2", "ip4-only" };

static const char *name_of(uint32_t host)
{
	static char name[NAME_BYTES];
	(void)text_format(name, sizeof name, "h%u", host);
	return name;
}

static void apply_change(struct change *c)
{
	struct state_command command = { .time_ms = TEST_TIME_MS + site.now.us / 1000, .changes = { 1, 1, c } };
	struct apply_result result;
	struct error err = { 0 };
	ck_assert_msg(cluster_state_apply(&site.state, &command, &result, &err) == 0, "%s", err.text);
	apply_result_fini(&result);
}

static const struct store_mark *mark_of(uint32_t host)
{
	const struct object_key key = object_key_of_name(OBJECT_HOST_GONE, name_of(host));
	return store_lookup_mark(&site.state.store, &key);
}

// Hosts are of five kinds: IPv4, IPv6, both, both on a shared uplink, and one that answers no probes.
static void put_host(uint32_t host, uint32_t kind)
{
	struct change put = { .key = object_key_of_name(OBJECT_HOST, name_of(host)) };
	char ip4[IP_ADDR_TEXT_BYTES];
	char ip6[IP_ADDR_TEXT_BYTES];
	(void)text_format(ip4, sizeof ip4, "10.1.%u.%u", host >> 8, host & 255);
	(void)text_format(ip6, sizeof ip6, "fd00::1:%x", host);
	(void)text_copy(put.node.name, sizeof put.node.name, name_of(host));
	put.node.addr = addr_of(kind == 1 ? ip6 : ip4);
	if (kind == 2 || kind == 3)
		put.node.addr6 = addr_of(ip6);
	put.node.is_shared = kind == 3;
	put.node.awaits_agent = kind == 4;
	apply_change(&put);
	ck_assert_int_eq(host_watch_expect(&site.watch, &site.state.store, put.node.name, site.now), 0);
}

// The agent's first health report removes its host's mark.
static void connect_host(uint32_t host)
{
	struct change removal = { .key = object_key_of_name(OBJECT_HOST_GONE, name_of(host)), .is_delete = true };
	site.hosts[host].is_away = false;
	ck_assert_int_eq(host_watch_on_connect(&site.watch, name_of(host), site.now), 0);
	if (mark_of(host) != NULL)
		apply_change(&removal);
}

static void deliver_report(uint32_t mux, struct path_list *paths, const struct path_range *range)
{
	const struct mux_paths report = { mux_names[mux], paths, site.muxes[mux].is_whole, NULL, *range };
	struct event_list events = { 0 };
	site.muxes[mux].is_whole = false;
	site.n_reports++;
	site.n_records += paths->n;
	ck_assert_int_eq(host_watch_on_paths(&site.watch, &report, site.now, &events), 0);
	event_list_fini(&events);
	path_list_fini(paths);
}

// A mux without ranges is the model: it lists every host whose state it knows.
static void subscribe_mux(uint32_t mux)
{
	struct played_mux *m = &site.muxes[mux];
	const struct probed_host *hosts = m->paths.hosts.items;
	struct path_list paths = { 0 };
	m->is_whole = true;
	if ((site.range_muxes >> mux & 1) != 0) {
		path_probes_report_all(&m->paths);
		return;
	}
	for (uint32_t i = 0; i < m->paths.hosts.n; i++) {
		struct host_path path = { .ip4 = hosts[i].paths[PATH_IP4].state, .ip6 = hosts[i].paths[PATH_IP6].state };
		(void)text_copy(path.host, sizeof path.host, hosts[i].name);
		if (path.ip4 != PATH_UNKNOWN || path.ip6 != PATH_UNKNOWN)
			ck_assert_int_eq(path_list_append(&paths, &path), 0);
	}
	deliver_report(mux, &paths, &(struct path_range){ 0 });
}

static void start_mux(uint32_t mux)
{
	struct played_mux *m = &site.muxes[mux];
	m->is_up = true;
	m->n_answers = 0;
	path_probes_init(&m->paths, true, mux != 2, site.now);
	ck_assert_int_eq(path_probes_update(&m->paths, &site.state.store), 0);
	subscribe_mux(mux);
}

static void stop_mux(uint32_t mux)
{
	site.muxes[mux].is_up = false;
	path_probes_fini(&site.muxes[mux].paths);
	host_watch_forget_mux(&site.watch, mux_names[mux], site.now);
}

static void elect_leader(void)
{
	ck_assert_int_eq(host_watch_begin(&site.watch, &site.state.store, site.now), 0);
	for (uint32_t mux = 0; mux < MUXES; mux++)
		if (site.muxes[mux].is_up)
			subscribe_mux(mux);
	for (uint32_t host = 0; host < site.n_hosts; host++)
		if (!site.hosts[host].is_away)
			connect_host(host);
}

static void open_site(uint32_t n_hosts, uint32_t range_muxes)
{
	memset(&site, 0, sizeof site);
	site.now = mono_from_us(1000000000);
	site.n_hosts = n_hosts;
	site.range_muxes = range_muxes;
	ck_assert_int_eq(cluster_state_init(&site.state), 0);
	must_apply(&site.state, "cluster 7 ; schema 16 ; settings 60 fail_static=100");
	for (uint32_t host = 0; host < n_hosts; host++)
		put_host(host, host % 5);
	elect_leader();
}

static void close_site(void)
{
	for (uint32_t mux = 0; mux < MUXES; mux++)
		stop_mux(mux);
	host_watch_fini(&site.watch);
	cluster_state_fini(&site.state);
}

static void probe_and_report(uint32_t mux)
{
	static struct path_note probes[PROBES_MAX];
	struct played_mux *m = &site.muxes[mux];
	struct path_list paths = { 0 };
	struct path_range range;
	while (m->n_answers > 0)
		path_probes_on_answer(&m->paths, &m->answers[--m->n_answers], site.now);
	const uint32_t n = path_probes_step(&m->paths, site.now, probes, PROBES_MAX);
	for (uint32_t i = 0; i < n; i++) {
		const uint8_t *to = probes[i].addr.bytes;
		if ((site.hosts[to[14] << 8 | to[15]].lost[to[0] == 0 ? PATH_IP4 : PATH_IP6] >> mux & 1) == 0)
			m->answers[m->n_answers++] = probes[i];
	}
	if (path_probes_next_range(&m->paths, &range, &paths)) {
		ck_assert_uint_le(paths.n, PATHS_PER_REPORT);
		deliver_report(mux, &paths, &range);
	}
	for (struct host_path path; path_probes_next_report(&m->paths, &path);)
		ck_assert_int_eq(path_list_append(&paths, &path), 0);
	if (paths.n > 0 || m->is_whole)
		deliver_report(mux, &paths, &(struct path_range){ 0 });
}

static void lead(void)
{
	struct change_list marks = { 0 };
	struct event_list events = { 0 };
	struct path_list asked = { 0 };
	(void)host_watch_review(&site.watch, &site.state, site.now);
	ck_assert_int_eq(host_watch_step(&site.watch, &site.state.store, site.now, 256, &marks, &events), 0);
	for (uint32_t i = 0; i < marks.n; i++)
		apply_change(&marks.items[i]);
	ck_assert_int_eq(host_watch_take_ask(&site.watch, &site.state.store.settings, &asked), 0);
	ck_assert_uint_le(asked.n, HOST_WATCH_ASK_MAX);
	for (uint32_t i = 0; i < asked.n * MUXES; i++)
		if (site.muxes[i % MUXES].is_up)
			path_probes_ask(&site.muxes[i % MUXES].paths, asked.items[i / MUXES].host, site.now);
	change_list_fini(&marks);
	event_list_fini(&events);
	path_list_fini(&asked);
}

static void pass_ms(uint32_t ms)
{
	for (uint32_t i = 0; i < ms * 1000 / PATH_PROBES_STEP_US; i++) {
		site.now = mono_add_us(site.now, PATH_PROBES_STEP_US);
		for (uint32_t mux = 0; mux < MUXES; mux++)
			if (site.muxes[mux].is_up)
				probe_and_report(mux);
		lead();
	}
}

static uint32_t count_explicit(void)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < site.watch.n; i++)
		n += site.watch.items[i]->is_explicit;
	return n;
}

// ---- random histories ----

static uint32_t draw(unsigned *seed, uint32_t n)
{
	return (uint32_t)rand_r(seed) % n;
}

static void change_host(uint32_t host, uint32_t kind)
{
	put_host(host, kind);
	for (uint32_t mux = 0; mux < MUXES; mux++)
		if (site.muxes[mux].is_up)
			ck_assert_int_eq(path_probes_update(&site.muxes[mux].paths, &site.state.store), 0);
}

// Most events concern a few hosts, so that they overlap.
static void cause_event(unsigned *seed)
{
	const uint32_t host = draw(seed, 12) * 9;
	const uint32_t mux = draw(seed, MUXES);
	const uint32_t event = draw(seed, 100);
	struct played_host *h = &site.hosts[host];
	if (event < 20 && h->is_away) {
		connect_host(host);
	} else if (event < 15) {
		h->is_away = true;
		host_watch_on_disconnect(&site.watch, name_of(host), site.now, false);
	} else if (event < 45) {
		h->lost[event % PATH_FAMILIES] = (uint8_t)draw(seed, ALL_MUXES + 1);
	} else if (event < 65) {
		h->lost[PATH_IP4] = h->lost[PATH_IP6] = event % 2 == 0 ? 0 : ALL_MUXES;
	} else if (event < 85 && !site.muxes[mux].is_up) {
		start_mux(mux);
	} else if (event < 75) {
		stop_mux(mux);
	} else if (event < 88) {
		change_host(host, draw(seed, 5));
	} else if (event < 93 && site.n_hosts < FEW_HOSTS) {
		change_host(site.n_hosts, draw(seed, 5));
		connect_host(site.n_hosts++);
	} else {
		elect_leader();
	}
}

struct outcome {
	struct path_sum sum;
	bool is_marked;
	uint32_t family;
	uint32_t silence;
};

// If no mux says anything of a host, its silence is that of some earlier moment, and is left out.
static struct outcome outcome_of(uint32_t host)
{
	const struct store_mark *mark = mark_of(host);
	struct outcome o = { .sum = host_watch_sum_paths(&site.watch, name_of(host)), .is_marked = mark != NULL };
	if (mark != NULL && o.sum.n_reaching + o.sum.n_failing > 0) {
		o.family = mark->info.family;
		o.silence = mark->info.silence;
	}
	return o;
}

static void play_history(unsigned seed, uint32_t range_muxes, struct outcome ret_outcomes[ROUNDS][FEW_HOSTS])
{
	open_site(FEW_HOSTS - 20, range_muxes);
	for (uint32_t round = 0; round < ROUNDS; round++) {
		for (uint32_t i = draw(&seed, 20); i > 0; i--) {
			cause_event(&seed);
			pass_ms(draw(&seed, 2) * draw(&seed, 1500));
		}
		pass_ms(30000);
		for (uint32_t host = 0; host < FEW_HOSTS; host++)
			ret_outcomes[round][host] = outcome_of(host);
	}
	close_site();
}

START_TEST(ranges_lead_to_the_same_marks_and_sums_as_full_lists)
{
	static struct outcome full[ROUNDS][FEW_HOSTS];
	static struct outcome ranged[ROUNDS][FEW_HOSTS];
	const unsigned seed = test_seed();
	const uint32_t range_muxes[] = { ALL_MUXES, 1 + seed % (ALL_MUXES - 1) };
	play_history(seed, 0, full);
	for (uint32_t k = 0; k < 2; k++) {
		play_history(seed, range_muxes[k], ranged);
		for (uint32_t i = 0; i < ROUNDS * FEW_HOSTS; i++) {
			const struct outcome *a = &full[i / FEW_HOSTS][i % FEW_HOSTS];
			const struct outcome *b = &ranged[i / FEW_HOSTS][i % FEW_HOSTS];
			const bool is_same = memcmp(&a->sum, &b->sum, sizeof a->sum) == 0 && a->is_marked == b->is_marked &&
			                     a->family == b->family && a->silence == b->silence;
			ck_assert_msg(is_same, "round %u, h%u: %u reach it and %u fail, mark %d/%u/%u; want %u, %u, %d/%u/%u",
			              i / FEW_HOSTS, i % FEW_HOSTS, b->sum.n_reaching, b->sum.n_failing, b->is_marked, b->family,
			              b->silence, a->sum.n_reaching, a->sum.n_failing, a->is_marked, a->family, a->silence);
		}
	}
}
END_TEST

// ---- large sites ----

static void start_all_muxes(void)
{
	for (uint32_t mux = 0; mux < MUXES; mux++)
		start_mux(mux);
	pass_ms(15000);
}

START_TEST(reports_and_memory_do_not_grow_with_healthy_hosts)
{
	static const uint32_t n_reaching_by_kind[] = { 3, 2, 3, 3, 0 };
	for (uint32_t n_hosts = HOSTS_MAX / 100; n_hosts <= HOSTS_MAX; n_hosts *= 10) {
		open_site(n_hosts, ALL_MUXES);
		start_all_muxes();
		ck_assert_uint_le(site.n_reports, MUXES * (PATH_FAMILIES * PATH_RANGES + 2));
		site.n_reports = 0;
		elect_leader();
		pass_ms(1000);
		ck_assert_uint_eq(site.n_reports, MUXES);
		ck_assert_uint_eq(site.n_records, 0);
		ck_assert_uint_eq(count_explicit(), 0);
		for (uint32_t host = 0; host < n_hosts; host++)
			ck_assert_uint_eq(outcome_of(host).sum.n_reaching, n_reaching_by_kind[host % 5]);
		close_site();
	}
}
END_TEST

START_TEST(a_new_mux_counts_only_for_hosts_that_have_answered_it)
{
	open_site(HOSTS_MAX, ALL_MUXES);
	start_mux(0);
	uint32_t n_counted = 0;
	for (uint32_t s = 1; s <= 13; s++) { // it probes 500 of its 6,000 paths a second
		const uint32_t n_before = n_counted;
		pass_ms(1000);
		n_counted = 0;
		for (uint32_t host = 0; host < HOSTS_MAX; host++) {
			const struct path *paths = path_probes_lookup(&site.muxes[0].paths, name_of(host))->paths;
			const bool has_answered = paths[PATH_IP4].answered_us + paths[PATH_IP6].answered_us > 0;
			ck_assert_uint_le(outcome_of(host).sum.n_reaching, has_answered);
			n_counted += outcome_of(host).sum.n_reaching;
		}
		ck_assert(n_counted > n_before || s == 13);
	}
	ck_assert_uint_eq(n_counted, HOSTS_MAX / 5 * 4);
	close_site();
}
END_TEST

// It has more exceptions than fit into a report, which matters to the second leader.
START_TEST(a_mux_that_reaches_no_host_gets_none_marked)
{
	open_site(HOSTS_MAX / 2, ALL_MUXES);
	start_all_muxes();
	const uint64_t version = site.state.store.version;
	for (uint32_t host = 0; host < site.n_hosts; host++)
		site.hosts[host].lost[PATH_IP4] = site.hosts[host].lost[PATH_IP6] = 1;
	pass_ms(60000);
	elect_leader();
	pass_ms(10000);
	ck_assert_uint_eq(site.state.store.version, version);
	for (uint32_t host = 0; host < site.n_hosts; host++)
		ck_assert_uint_eq(outcome_of(host).sum.n_failing, host % 5 != 4);
	memset(site.hosts, 0, sizeof site.hosts);
	pass_ms(30000);
	ck_assert_uint_eq(count_explicit(), 0);
	close_site();
}
END_TEST

// The host's name is among the last, so the new mux would need 12 s to get to it.
START_TEST(a_new_mux_is_asked_before_a_host_is_marked_on_the_word_of_another)
{
	open_site(HOSTS_MAX, ALL_MUXES);
	site.hosts[995].lost[PATH_IP4] = 1;
	start_mux(0);
	start_mux(1);
	pass_ms(15000);
	const uint64_t version = site.state.store.version;
	start_mux(2);
	pass_ms(500);
	stop_mux(1);
	pass_ms(3000);
	ck_assert_uint_eq(outcome_of(995).sum.n_reaching, 1);
	ck_assert_uint_eq(site.state.store.version, version);
	close_site();
}
END_TEST

// The mux probes the host when it is asked, but sends its range to the new leader before it has the outcome.
START_TEST(a_range_does_not_vouch_for_a_host_that_the_leader_has_asked_about)
{
	open_site(5, ALL_MUXES);
	start_all_muxes();
	site.hosts[0] = (struct played_host){ .is_away = true, .lost = { ALL_MUXES } };
	elect_leader();
	lead();
	pass_ms(100);
	ck_assert_uint_eq(outcome_of(0).sum.n_reaching, 0);
	ck_assert_uint_eq(outcome_of(2).sum.n_reaching, MUXES);
	close_site();
}
END_TEST

START_TEST(a_range_says_nothing_of_a_host_that_joins_later)
{
	open_site(5, ALL_MUXES);
	start_all_muxes();
	change_host(5, 0);
	connect_host(site.n_hosts++);
	ck_assert_uint_eq(outcome_of(5).sum.n_reaching, 0);
	pass_ms(300);
	ck_assert_uint_eq(outcome_of(5).sum.n_reaching, MUXES);
	close_site();
}
END_TEST

START_TEST(a_new_leader_asks_about_many_hosts_in_several_messages)
{
	open_site(HOSTS_MAX, ALL_MUXES);
	for (uint32_t host = 0; host < HOST_WATCH_ASK_MAX + 500; host++)
		site.hosts[host].is_away = true;
	elect_leader();
	lead();
	ck_assert_uint_eq(site.watch.to_ask.n, 500);
	lead();
	ck_assert_uint_eq(site.watch.to_ask.n, 0);
	close_site();
}
END_TEST

SUITE_MAIN("path-ranges", a_range_does_not_vouch_for_a_host_that_the_leader_has_asked_about,
           a_range_says_nothing_of_a_host_that_joins_later, ranges_lead_to_the_same_marks_and_sums_as_full_lists,
           reports_and_memory_do_not_grow_with_healthy_hosts, a_new_mux_counts_only_for_hosts_that_have_answered_it,
           a_mux_that_reaches_no_host_gets_none_marked,
           a_new_mux_is_asked_before_a_host_is_marked_on_the_word_of_another,
           a_new_leader_asks_about_many_hosts_in_several_messages)
