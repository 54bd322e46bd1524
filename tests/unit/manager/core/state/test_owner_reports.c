// How the agents' reports and time shorten a history, and which reports the leader proposes. Times are milliseconds
// after TEST_TIME_MS.
//
// A history as text: "[-] 11 12 [1000] 12 | 11=3<1". The generations come first, each with its time and the last number
// of each DIP. A merged owner has the number of its buckets, or "?" if it is not placed, and the second from which
// drain_s limits it, if it does.
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

#include "common/base/scope.h"
#include "common/model/schema.h"
#include "common/model/stored_causes.h"
#include "common/packet/headers.h"
#include "manager/core/state/generations.h"
#include "manager/core/state/owner_intake.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/objects.h"

#define VIP "vip 203.0.113.10 shop drain_s=60"
#define WEB VIP " web tcp 80 probe=0"
#define A " 10.1.1.11:80"
#define B " 10.1.1.12:80"
#define C " 10.1.1.13:80"
#define A_FAILS "unhealthy 10.1.1.11 203.0.113.10 tcp 80"
#define APPEND(text, ...) text_format(text + strlen(text), sizeof text - strlen(text), __VA_ARGS__)

static struct cluster_state state;

static struct ip_addr dip_of(uint32_t number)
{
	return ip_addr_from_v4(be32_from(0x0a010100 + number));
}

static void attach(uint32_t number)
{
	char text[128];
	text_format(text, sizeof text, "dip 10.1.1.%u host1 vm%u if%u 02:00:00:00:00:%02x", number, number, number, number);
	must_apply(&state, text);
}

static void begin(uint32_t schema)
{
	char text[128];
	ck_assert_int_eq(cluster_state_init(&state), 0);
	text_format(text, sizeof text, "cluster 7 ; schema %u ; host host1 10.0.0.21 ; host host2 10.0.0.22", schema);
	must_apply(&state, text);
	for (uint32_t number = 11; number <= 13; number++)
		attach(number);
}

// A backend that the command adds passes its first probe at once.
static void apply_at(uint64_t at_ms, const char *command)
{
	(void)must_apply_at(&state, TEST_TIME_MS + at_ms, command, nullptr);
	for (uint32_t i = state.store.unhealthy.n; i-- > 0;) {
		const struct store_mark *mark = store_mark_at(&state.store.unhealthy, i);
		char text[128];
		text_format(text, sizeof text, "-unhealthy 10.1.1.%u 203.0.113.10 tcp 80", mark->key.addr.bytes[15]);
		if (cause_probe_is_awaited(mark->info.cause))
			(void)must_apply_at(&state, TEST_TIME_MS + at_ms, text, nullptr);
	}
}

static const struct vip_history *history(void)
{
	return state.store.histories.n > 0 ? store_history(&state.store, 0) : nullptr;
}

static const char *history_text(void)
{
	static char text[512];
	const struct endpoint_history *h = vip_history_lookup(history(), IP_PROTO_TCP, 80);
	text[0] = '\0';
	if (h == nullptr)
		return text;
	for (const struct generation *g = h->generations; g < h->generations + h->n_generations; g++) {
		if (g->since_ms == 0)
			APPEND(text, " [-]");
		else
			APPEND(text, " [%u]", (unsigned)(g->since_ms - TEST_TIME_MS));
		for (uint32_t i = 0; i < g->n_members; i++)
			APPEND(text, " %u", g->members[i].dip.bytes[15]);
	}
	for (const struct merged_owner *m = h->merged; h->n_merged > 0 && m < h->merged + h->n_merged; m++) {
		APPEND(text, "%s %u=", m == h->merged ? " |" : "", m->dip.bytes[15]);
		if (merged_owner_is_placed(m))
			APPEND(text, "%u", m->buckets.n);
		else
			APPEND(text, "?");
		if (m->until_s != MERGED_NO_END)
			APPEND(text, "<%u", (unsigned)(m->until_s - TEST_TIME_MS / 1000));
	}
	return text + 1;
}

// Returns a report of the first n buckets, which borrows them.
static struct owner_report report_of(uint32_t number, uint64_t as_of_ms, uint32_t n)
{
	static uint32_t items[BUCKET_SET_MAX];
	for (uint32_t i = 0; i < n; i++)
		items[i] = i;
	return (struct owner_report){
		.vip = addr_of("203.0.113.10"),
		.dip = dip_of(number),
		.port = 80,
		.protocol = IP_PROTO_TCP,
		.buckets = { .as_of_ms = TEST_TIME_MS + as_of_ms, .n_buckets = 4 * 1009, .n = n, .items = items },
	};
}

// Applies the report. The allocation after the first `n_allocations` fails.
static int try_report(uint64_t at_ms, struct owner_report report, uint64_t n_allocations)
{
	SCOPED(state_command_fini) struct state_command command = { .time_ms = TEST_TIME_MS + at_ms };
	struct apply_result result;
	ck_assert_int_eq(owner_report_list_append(&command.owner_reports, &report), 0);
	memory_fail_after(n_allocations);
	const int code = cluster_state_apply(&state, &command, &result, &(struct error){});
	memory_fail_after(UINT64_MAX);
	if (code == 0)
		apply_result_fini(&result);
	return code;
}

static void apply_report(uint64_t at_ms, struct owner_report report)
{
	ck_assert_int_eq(try_report(at_ms, report, UINT64_MAX), 0);
}

// ---- The state machine ----

struct row {
	const char *what; // null: one more step of the same story
	uint64_t at_ms;
	const char *command; // null: the report
	const char *want;
	struct {
		uint32_t dip;
		uint64_t as_of_ms;
		uint32_t n_buckets;
		bool is_by_client;
	} report;
};

// Each story begins with the backends 11 and 12. A snapshot replaces the state after each step, as at a new leader.
static void run_rows(uint32_t schema, const struct row *rows, size_t n)
{
	const char *what = nullptr;
	for (const struct row *r = rows; r < rows + n; r++) {
		if (r->what != nullptr) {
			if (what != nullptr)
				cluster_state_fini(&state);
			what = r->what;
			begin(schema);
			apply_at(0, WEB A B);
		}
		struct owner_report report = report_of(r->report.dip, r->report.as_of_ms, r->report.n_buckets);
		report.buckets.is_by_client = r->report.is_by_client;
		if (r->command != nullptr)
			apply_at(r->at_ms, r->command);
		else
			apply_report(r->at_ms, report);
		ck_assert_msg(strcmp(history_text(), r->want) == 0, "%s, row %td: \"%s\", not \"%s\"", what, r - rows,
		              history_text(), r->want);
		replace_by_snapshot(&state);
	}
	cluster_state_fini(&state);
}

#define STEP(at_ms, command, want)     \
	{                                  \
		nullptr, at_ms, command, want, \
		{                              \
		}                              \
	}
#define STORY(what, at_ms, command, want) \
	{                                     \
		what, at_ms, command, want,       \
		{                                 \
		}                                 \
	}
#define REPORT(at_ms, want, dip, as_of_ms, n) \
	{                                         \
		nullptr, at_ms, nullptr, want,        \
		{                                     \
			dip, as_of_ms, n, false           \
		}                                     \
	}
#define REPORT_BY_CLIENT(at_ms, want, dip, as_of_ms, n) \
	{                                                   \
		nullptr, at_ms, nullptr, want,                  \
		{                                               \
			dip, as_of_ms, n, true                      \
		}                                               \
	}
#define ADDED(what) STORY(what, 1000, WEB A B C, "[-] 11 12 [1000] 11 12 13")

START_TEST(a_listed_backend_stays_until_its_flows_have_ended)
{
	static const struct row rows[] = {
		ADDED("without moved flows a history ends at once"),
		REPORT(3000, "[-] 11 12 [1000] 11 12 13 | 11=0", 11, 1000, 0),
		REPORT(3000, "", 12, 1000, 0),

		ADDED("reported buckets outlast drain_s, and shrink by halves"),
		REPORT(3000, "[-] 11 12 [1000] 11 12 13 | 11=8", 11, 1000, 8),
		REPORT(3000, "[1000] 11 12 13 | 11=8", 12, 1000, 0),
		STEP(9'000'000, "", "[1000] 11 12 13 | 11=8"),
		REPORT(9'000'000, "[1000] 11 12 13 | 11=8", 11, 1000, 5),
		REPORT(9'000'000, "[1000] 11 12 13 | 11=4", 11, 1000, 4),
		REPORT(9'000'000, "", 11, 1000, 0),

		ADDED("without a report it stays, and may be anywhere"),
		REPORT(3000, "[-] 11 12 [1000] 11 12 13 | 12=0", 12, 1000, 0),
		STEP(61'000, "", "[1000] 11 12 13 | 11=?"),
		STEP(9'000'000, "", "[1000] 11 12 13 | 11=?"),
		REPORT(9'000'000, "[1000] 11 12 13 | 11=2", 11, 1000, 2),

		STORY("a failing backend is still listed", 1000, A_FAILS, "[-] 11 12 [1000] 12"),
		STEP(61'000, "", "[1000] 12 | 11=? 12=?"),
		REPORT(62'000, "[1000] 12 | 11=3 12=?", 11, 1000, 3),

		ADDED("a detached backend has no flows"),
		REPORT(3000, "[-] 11 12 [1000] 11 12 13 | 11=8", 11, 1000, 8),
		STEP(4000, "-dip 10.1.1.12", "[1000] 11 12 13 [4000] 11 13 | 11=8"),
		STEP(5000, "-dip 10.1.1.11", "[1000] 11 12 13 [4000] 11 13 [5000] 13"),

		ADDED("buckets of another hash are replaced, whatever their number"),
		REPORT(3000, "[-] 11 12 [1000] 11 12 13 | 11=1", 11, 1000, 1),
		STEP(4000, VIP " web tcp 80 affinity=1" A B C, "[-] 11 12 [1000] 11 12 13 [4000] 11 12 13 | 11=1"),
		REPORT(5000, "[-] 11 12 [1000] 11 12 13 [4000] 11 12 13 | 11=1", 12, 1000, 0),
		REPORT_BY_CLIENT(6000, "[-] 11 12 [1000] 11 12 13 [4000] 11 12 13 | 11=7", 11, 4000, 7),
	};
	run_rows(SCHEMA_KNOWN, rows, countof(rows));
}
END_TEST

START_TEST(a_drained_or_removed_backend_stays_for_drain_s_and_no_longer)
{
	static const struct row rows[] = {
		STORY("removed, with a report", 1000, WEB B, "[-] 11 12 [1000] 12"),
		REPORT(3000, "[-] 11 12 [1000] 12 | 11=3<1", 11, 1000, 3),
		REPORT(3000, "[1000] 12 | 11=3<1", 12, 1000, 0),
		STEP(60'999, "", "[1000] 12 | 11=3<1"),
		STEP(61'000, "", ""),

		STORY("drained, without a report", 1500, "drain 10.1.1.11", "[-] 11 12 [1500] 12"),
		STEP(61'500, "", "[1500] 12 | 12=?"),

		STORY("an undrain stops the time", 1000, A_FAILS " ; drain 10.1.1.11", "[-] 11 12 [1000] 12"),
		REPORT(3000, "[-] 11 12 [1000] 12 | 11=3<1", 11, 1000, 3),
		STEP(4000, "-drain 10.1.1.11", "[-] 11 12 [1000] 12 | 11=3"),
		STEP(100'000, "", "[1000] 12 | 11=3 12=?"),
		STEP(200'000, "drain 10.1.1.11", "[1000] 12 | 11=3<200 12=?"),
		STEP(260'000, "", "[1000] 12 | 12=?"),

		ADDED("the time counts from the removal, also for flows that had moved before"),
		STEP(60'000, WEB B C, "[-] 11 12 [1000] 11 12 13 [60000] 12 13"),
		STEP(61'000, "", "[1000] 11 12 13 [60000] 12 13 | 11=?<60 12=?"),
		STEP(120'000, "", "[60000] 12 13 | 12=? 13=?"),

		STORY("the time counts from the drain, also if the backend had failed before", 1000, A_FAILS,
		      "[-] 11 12 [1000] 12"),
		STEP(50'000, "drain 10.1.1.11", "[-] 11 12 [1000] 12"),
		STEP(61'000, "", "[1000] 12 | 11=?<50 12=?"),
		STEP(110'000, "", "[1000] 12 | 12=?"),
	};
	run_rows(SCHEMA_KNOWN, rows, countof(rows));
}
END_TEST

START_TEST(a_report_replaces_only_the_generations_that_its_scan_knew)
{
	static const struct row rows[] = {
		ADDED("a later change needs a report of its own"),
		STEP(2000, WEB A C, "[-] 11 12 [1000] 11 12 13 [2000] 11 13"),
		REPORT(3000, "[-] 11 12 [1000] 11 12 13 [2000] 11 13 | 11=0", 11, 1000, 0),
		REPORT(3000, "[1000] 11 12 13 [2000] 11 13", 12, 1000, 0),
		REPORT(4000, "[1000] 11 12 13 [2000] 11 13 | 11=6", 11, 2000, 6),
		REPORT(5000, "[1000] 11 12 13 [2000] 11 13 | 11=6", 11, 1000, 0), // it has been overtaken

		ADDED("a set that recurs has new flows"),
		STEP(2000, WEB A B, "[-] 11 12 13 [2000] 11 12"),
		STEP(3000, WEB A B C, "[-] 11 12 [3000] 11 12 13"),
		REPORT(4000, "[-] 11 12 [3000] 11 12 13", 11, 1000, 0),

		ADDED("the generation that the scan has left out is gone"),
		STEP(2000, WEB A C, "[-] 11 12 [1000] 11 12 13 [2000] 11 13"),
		STEP(62'000, "", "[2000] 11 13 | 11=? 13=?"),
		REPORT(63'000, "[2000] 11 13 | 11=? 13=?", 11, 1000, 0),

		ADDED("a report from the future, and one of a backend that never had the buckets"),
		REPORT(3000, "[-] 11 12 [1000] 11 12 13", 11, 1001, 0),
		REPORT(3000, "[-] 11 12 [1000] 11 12 13", 13, 1000, 5),

		ADDED("generations get distinct times while the clock stands still"),
		STEP(500, WEB A C, "[-] 11 12 [1000] 11 12 13 [1001] 11 13"),
	};
	run_rows(SCHEMA_KNOWN, rows, countof(rows));
}
END_TEST

START_TEST(the_old_rule_holds_until_the_schema_is_raised)
{
	static const struct row rows[] = {
		ADDED("before the raise"),
		STEP(1000, WEB A C, "[-] 11 12 [1000] 11 12 13 [1000] 11 13"),
		STEP(61'000, "", ""),

		ADDED("across the raise"),
		STEP(2000, "schema 17", "[-] 11 12 [1000] 11 12 13"),
		STEP(61'000, "", "[1000] 11 12 13 | 11=? 12=?"),
	};
	run_rows(SCHEMA_OWNER_REPORTS - 1, rows, countof(rows));
}
END_TEST

START_TEST(a_restored_site_keeps_the_placed_owners)
{
	SCOPED(state_snapshot_fini) struct state_snapshot backup = {};
	begin(SCHEMA_KNOWN);
	apply_at(0, WEB A B);
	apply_at(1000, WEB A B C);
	apply_report(3000, report_of(11, 1000, 8));
	apply_report(3000, report_of(12, 1000, 0));
	ck_assert_int_eq(cluster_state_get_snapshot(&state, &backup), 0);
	cluster_state_fini(&state);
	ck_assert_int_eq(cluster_state_init(&state), 0);
	must_apply(&state, "cluster 8 ; schema 17");
	ck_assert_int_eq(cluster_state_adopt(&state, &backup, TEST_TIME_MS + 9'000'000, &(struct error){}), 0);
	ck_assert_str_eq(history_text(), "[1000] 11 12 13 | 11=8");
	cluster_state_fini(&state);
}
END_TEST

// A node that gets both changes in one update must not keep the tables in which the old generation was replaced.
START_TEST(a_generation_that_recurs_after_its_report_changes_the_fingerprint)
{
	begin(SCHEMA_KNOWN);
	apply_at(0, WEB A B);
	apply_at(1000, WEB A B C);
	apply_report(3000, report_of(11, 1000, 8));
	const uint64_t before = endpoint_history_fingerprint(history(), history()->endpoints);
	apply_at(4000, WEB A B);
	apply_at(5000, WEB A B C);
	ck_assert_str_eq(history_text(), "[-] 11 12 [5000] 11 12 13 | 11=8");
	ck_assert_uint_ne(endpoint_history_fingerprint(history(), history()->endpoints), before);
	cluster_state_fini(&state);
}
END_TEST

constexpr uint32_t N_MANY = 150;

// The further endpoints have affinity, and so they have a history of one generation.
static void put_many(uint64_t at_ms, uint32_t first_weight, uint32_t n_further)
{
	char text[16384] = WEB;
	for (uint32_t e = 0; e <= n_further; e++) {
		if (e > 0)
			APPEND(text, " , e%u tcp %u affinity=1", e, 80 + e);
		for (uint32_t i = 0; i < N_MANY; i++)
			APPEND(text, " 10.1.1.%u:80*%u", 11 + i, i == 0 ? first_weight : 1);
	}
	apply_at(at_ms, text);
}

static uint32_t count_placed(void)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < history()->endpoints->n_merged; i++)
		n += merged_owner_is_placed(&history()->endpoints->merged[i]);
	return n;
}

START_TEST(at_the_size_limit_owners_lose_their_buckets_but_not_their_place)
{
	begin(SCHEMA_KNOWN);
	for (uint32_t number = 14; number < 11 + N_MANY; number++)
		attach(number);
	put_many(0, 1, 0);
	put_many(1000, 2, 0);
	for (uint32_t i = 0; i < N_MANY; i++)
		apply_report(3000, report_of(11 + i, 1000, BUCKET_SET_MAX));
	const uint32_t n_placed = count_placed();
	ck_assert(history()->endpoints->n_generations == 2 && n_placed < N_MANY);
	put_many(4000, 2, 4);
	ck_assert_uint_le(vip_history_size(history()), HISTORY_MEMBERS_MAX);
	ck_assert(history()->endpoints->n_generations == 1 && history()->endpoints->n_merged == N_MANY);
	ck_assert(count_placed() < n_placed && count_placed() > n_placed / 2);
	for (uint32_t i = 0; i < N_MANY; i++)
		apply_report(6000, report_of(11 + i, 1000, 0));
	ck_assert_str_eq(history_text(), "");
	cluster_state_fini(&state);
}
END_TEST

// The command also merges an expired generation.
START_TEST(a_lack_of_memory_is_reported_at_each_allocation)
{
	int code = ERR_NO_MEMORY;
	for (uint64_t n = 0; code == ERR_NO_MEMORY; n++) {
		begin(SCHEMA_KNOWN);
		apply_at(0, WEB A B C);
		apply_at(1000, WEB A B C "*2");
		apply_report(3000, report_of(12, 1000, 8));
		code = try_report(61'000, report_of(11, 1000, 4), n);
		if (code == 0)
			ck_assert_str_eq(history_text(), "[1000] 11 12 13 | 11=4 12=8 13=?");
		cluster_state_fini(&state);
	}
	ck_assert_int_eq(code, 0);
}
END_TEST

// ---- The leader's intake ----

struct intake_case {
	const char *what;
	const char *host; // null: the DIP's
	uint32_t schema; // 0: the newest
	uint32_t scan_ms; // the duration of the scan, which ends 2 s after the muxes were sampled
	uint16_t port; // 0: the endpoint's
	bool is_queued;
	bool lacks_change; // a mux does
	bool has_forgotten;
	bool is_after_drain_s;
};

START_TEST(the_leader_proposes_a_report_only_if_no_flow_can_have_escaped_it)
{
	static const struct intake_case cases[] = {
		{ .what = "an ordinary report", .is_queued = true, .scan_ms = 1500 },
		{ .what = "another host's backend", .host = "host2" },
		{ .what = "an endpoint without a history", .port = 81 },
		{ .what = "an upgrade that is not finalized", .schema = SCHEMA_OWNER_REPORTS - 1 },
		{ .what = "a mux lacks the change", .lacks_change = true },
		{ .what = "the muxes got it too shortly before the scan", .scan_ms = 1501 },
		{ .what = "a forgotten connection", .has_forgotten = true },
		{ .what = "a mux lacks it for drain_s", .is_queued = true, .lacks_change = true, .is_after_drain_s = true },
		{ .what = "a forgotten connection after drain_s",
		  .is_queued = true,
		  .has_forgotten = true,
		  .is_after_drain_s = true },
	};
	for (const struct intake_case *c = cases; c < cases + countof(cases); c++) {
		SCOPED(owner_intake_fini) struct owner_intake intake = {};
		begin(c->schema != 0 ? c->schema : SCHEMA_KNOWN);
		apply_at(0, WEB A B);
		apply_at(1000, WEB A B C);
		struct owner_report r = report_of(11, 1000, 3);
		r.has_forgotten = c->has_forgotten;
		r.port = c->port != 0 ? c->port : r.port;
		const struct owner_reports reports = { state.store.version, c->scan_ms, { .n = 1, .items = &r } };
		const uint64_t at_ms = c->is_after_drain_s ? 61'000 : 60'999;
		apply_at(at_ms, "");
		owner_intake_note_muxes(&intake, reports.version - c->lacks_change, mono_from_us(10'000'000));
		owner_intake_take(&intake, &state.store, c->host != nullptr ? c->host : "host1", &reports,
		                  mono_from_us(12'000'000), TEST_TIME_MS + at_ms);
		ck_assert_msg(intake.queue.n == c->is_queued, "%s", c->what);
		cluster_state_fini(&state);
	}
}
END_TEST

START_TEST(the_queue_is_bounded_and_takes_no_report_that_the_state_shows)
{
	SCOPED(owner_intake_fini) struct owner_intake intake = {};
	begin(SCHEMA_KNOWN);
	apply_at(0, WEB A B);
	apply_at(1000, WEB A B C);
	struct owner_report r = report_of(11, 1000, BUCKET_SET_MAX);
	const struct owner_reports reports = { .version = state.store.version, .list = { .n = 1, .items = &r } };
	owner_intake_note_muxes(&intake, reports.version, mono_from_us(1));
	for (int i = 0; i < 100; i++)
		owner_intake_take(&intake, &state.store, "host1", &reports, mono_from_us(2'000'000), TEST_TIME_MS + 3000);
	SCOPED(owner_report_list_fini) struct owner_report_list queued = owner_intake_drain(&intake);
	ck_assert_uint_eq(queued.n, OWNER_INTAKE_SIZE_MAX / bucket_set_size(&r.buckets));
	apply_report(3000, queued.items[0]);
	owner_intake_take(&intake, &state.store, "host1", &reports, mono_from_us(3'000'000), TEST_TIME_MS + 4000);
	ck_assert(intake.queue.n == 0 && intake.size == 0);
	cluster_state_fini(&state);
}
END_TEST

SUITE_MAIN("owner reports", a_listed_backend_stays_until_its_flows_have_ended,
           a_drained_or_removed_backend_stays_for_drain_s_and_no_longer,
           a_report_replaces_only_the_generations_that_its_scan_knew, the_old_rule_holds_until_the_schema_is_raised,
           a_restored_site_keeps_the_placed_owners, a_generation_that_recurs_after_its_report_changes_the_fingerprint,
           at_the_size_limit_owners_lose_their_buckets_but_not_their_place,
           a_lack_of_memory_is_reported_at_each_allocation,
           the_leader_proposes_a_report_only_if_no_flow_can_have_escaped_it,
           the_queue_is_bounded_and_takes_no_report_that_the_state_shows)
