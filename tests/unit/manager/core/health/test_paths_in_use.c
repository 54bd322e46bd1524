// Muxes that probe hosts, and the leader that hears of it, in one made-up time: how soon a host to which the path fails gets no new connections.
#include <string.h>

#include "common/base/hash.h"
#include "common/base/memory.h"
#include "manager/core/health/host_watch.h"
#include "mux/core/health/path_probes.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/objects.h"

enum { MUXES = 2, HOSTS = 4, PROBES_MAX = 64, BROKEN = 2 };

enum fault { FAULT_NONE, FAULT_SILENT, FAULT_NO_ROUTE_TO_DIPS, FAULT_LARGE_LOST };

struct probing_mux {
	char name[NAME_BYTES];
	struct path_probes paths;
	uint32_t n_answers;
	struct path_note answers[PROBES_MAX];
};

static struct cluster_state state;
static struct host_watch watch;
static struct probing_mux muxes[MUXES];
static struct mono_time now;
static enum fault fault; // of the way to host BROKEN
static uint32_t loss_per_10000; // of both ways
static uint64_t random_state;
static uint32_t load;
static uint32_t n_events;
static char last_event[EVENT_CAUSE_BYTES];

static void apply(const struct change_list *changes)
{
	struct apply_result result;
	struct error err = { 0 };
	struct state_command command = { .time_ms = TEST_TIME_MS + now.us / 1000, .changes = *changes };
	ck_assert_msg(cluster_state_apply(&state, &command, &result, &err) == 0, "%s", err.text);
	apply_result_fini(&result);
}

static void add_host(uint32_t i)
{
	struct change put = { .key.kind = OBJECT_HOST, .node.answers_probes = true };
	char addr[IP_ADDR_TEXT_BYTES];
	(void)text_format(put.node.name, sizeof put.node.name, "host%u", i);
	(void)text_format(addr, sizeof addr, "10.0.0.%u", 101 + i);
	put.key = object_key_of_name(OBJECT_HOST, put.node.name);
	put.node.addr = addr_of(addr);
	apply(&(struct change_list){ 1, 1, &put });
	ck_assert_int_eq(host_watch_on_connect(&watch, put.node.name, now), 0);
}

static void begin(void)
{
	now = mono_from_us(1000000000);
	random_state = test_seed();
	fault = FAULT_NONE;
	loss_per_10000 = n_events = 0;
	ck_assert_int_eq(cluster_state_init(&state), 0);
	must_apply(&state, "cluster 7 ; schema 3 ; mux mux0 10.0.0.31 ; mux mux1 10.0.0.32");
	host_watch_init(&watch);
	for (uint32_t i = 0; i < HOSTS; i++)
		add_host(i);
	for (uint32_t i = 0; i < MUXES; i++) {
		memset(&muxes[i], 0, sizeof muxes[i]);
		(void)text_format(muxes[i].name, sizeof muxes[i].name, "mux%u", i);
		path_probes_init(&muxes[i].paths, true, false, now);
		ck_assert_int_eq(path_probes_update(&muxes[i].paths, &state.store), 0);
	}
}

static void end(void)
{
	for (uint32_t i = 0; i < MUXES; i++)
		path_probes_fini(&muxes[i].paths);
	host_watch_fini(&watch);
	cluster_state_fini(&state);
}

static bool is_lost(void)
{
	random_state = hash_mix64(random_state + 0x9e3779b97f4a7c15ull);
	return (random_state >> 20) % 10000 < loss_per_10000;
}

// The DIP of host 10.0.0.x is 10.1.0.x. Tenants' packets come to all hosts all the time.
static void arrive(struct probing_mux *m, const struct path_note *probe)
{
	const uint8_t *a = probe->addr.bytes + 12;
	const bool is_to_dip = a[1] != 0;
	const bool is_broken = a[3] == 101 + BROKEN;
	if (is_lost() || (is_broken && (fault == FAULT_SILENT || (fault == FAULT_NO_ROUTE_TO_DIPS && is_to_dip) ||
	                                (fault == FAULT_LARGE_LOST && probe->is_full))))
		return;
	struct path_note answer = {
		.addr = probe->addr, .stamp_us = probe->stamp_us, .cookie = probe->cookie, .load = ++load
	};
	answer.addr.bytes[13] = 0;
	answer.next = answer.addr;
	answer.next.bytes[13] = 1;
	m->answers[m->n_answers++] = answer;
}

static void tell(struct event_list *events)
{
	for (uint32_t i = 0; i < events->n; i++, n_events++)
		memcpy(last_event, events->items[i].cause, sizeof last_event);
	event_list_fini(events);
}

static void step_mux(struct probing_mux *m)
{
	struct path_note probes[PROBES_MAX];
	struct path_list reports = { 0 };
	struct host_path report;
	struct event_list events = { 0 };
	for (uint32_t i = 0; i < m->n_answers; i++)
		path_probes_on_answer(&m->paths, &m->answers[i], now);
	m->n_answers = 0;
	const uint32_t n = path_probes_step(&m->paths, now, probes, PROBES_MAX);
	for (uint32_t i = 0; i < n; i++)
		arrive(m, &probes[i]);
	while (path_probes_next_report(&m->paths, &report)) {
		report.full_bytes = 1520;
		ck_assert_int_eq(path_list_append(&reports, &report), 0);
	}
	const struct mux_paths from = { .mux = m->name, .hosts = &reports, .store = &state.store };
	if (reports.n > 0)
		ck_assert_int_eq(host_watch_on_paths(&watch, &from, now, &events), 0);
	path_list_fini(&reports);
	tell(&events);
}

static void step(void)
{
	struct path_list asked = { 0 };
	struct change_list changes = { 0 };
	struct event_list events = { 0 };
	now = mono_add_us(now, PATH_PROBES_STEP_US);
	for (uint32_t i = 0; i < MUXES; i++)
		step_mux(&muxes[i]);
	for (uint32_t i = 0; i < HOSTS; i++)
		host_watch_on_word(&watch, store_host(&state.store, i)->name, now);
	ck_assert_int_eq(host_watch_step(&watch, &state.store, now, 10, &changes, &events), 0);
	if (changes.n > 0)
		apply(&changes);
	ck_assert_int_eq(host_watch_take_ask(&watch, &state.store.settings, &asked), 0);
	for (uint32_t i = 0; i < asked.n; i++)
		for (uint32_t k = 0; k < MUXES; k++)
			path_probes_ask(&muxes[k].paths, asked.items[i].host, now);
	path_list_fini(&asked);
	change_list_fini(&changes);
	tell(&events);
}

static void run_s(uint32_t seconds)
{
	for (uint32_t i = 0; i < seconds * (1000000 / PATH_PROBES_STEP_US); i++)
		step();
}

// How long it takes until so many hosts get no new connections, in ms.
static uint64_t ms_until_gone(uint32_t n)
{
	const struct mono_time since = now;
	while (state.store.gone_hosts.n != n && mono_elapsed_us(since, now) < 60000000)
		step();
	return mono_elapsed_us(since, now) / 1000;
}

START_TEST(new_connections_leave_a_host_in_5_s_when_the_path_fails_and_come_back)
{
	static const enum fault faults[] = { FAULT_SILENT, FAULT_NO_ROUTE_TO_DIPS };
	begin();
	for (uint32_t i = 0; i < 20; i++) {
		run_s(10);
		for (uint32_t k = 0; k < i; k++) // at another moment between two probes each time
			step();
		ck_assert_uint_eq(state.store.gone_hosts.n, 0);
		fault = faults[i % 2];
		uint64_t ms = ms_until_gone(1);
		ck_assert_msg(ms <= 5000, "fault %d: after %lu ms", fault, ms);
		ck_assert_str_eq(store_mark_at(&state.store.gone_hosts, 0)->key.name, "host2");
		run_s(i);
		fault = FAULT_NONE;
		ms = ms_until_gone(0);
		ck_assert_msg(ms <= 5000, "back after %lu ms", ms);
	}
	end();
}
END_TEST

START_TEST(an_event_names_both_ends_and_the_size_that_is_lost)
{
	begin();
	run_s(10);
	ck_assert_uint_eq(n_events, 0);
	fault = FAULT_LARGE_LOST;
	run_s(10);
	ck_assert_uint_eq(n_events, MUXES); // each says it once
	ck_assert_ptr_nonnull(strstr(last_event, "from mux"));
	ck_assert_ptr_nonnull(
		strstr(last_event, " to host2 10.0.0.103: packets of 1,520 bytes do not arrive, small ones do"));
	ck_assert_uint_eq(state.store.gone_hosts.n, 0);
	end();
}
END_TEST

START_TEST(loss_of_1_percent_for_an_hour_changes_nothing)
{
	begin();
	loss_per_10000 = 199; // 1 % each way
	for (uint32_t i = 0; i < 3600; i++) {
		run_s(1);
		ck_assert_uint_eq(state.store.gone_hosts.n, 0);
	}
	ck_assert_msg(n_events == 0, "%s", last_event);
	end();
}
END_TEST

SUITE_MAIN("paths-in-use", new_connections_leave_a_host_in_5_s_when_the_path_fails_and_come_back,
           an_event_names_both_ends_and_the_size_that_is_lost, loss_of_1_percent_for_an_hour_changes_nothing)
