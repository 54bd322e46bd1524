// Clients and forgers against three DIPs, through the agents' evidence, the leader's judge and the replicated state.
#include "tests/support/suite.h"

#include <string.h>

#include "common/base/memory.h"
#include "hostagent/core/health/evidence.h"
#include "hostagent/core/health/successes.h"
#include "manager/core/health/health_view.h"
#include "manager/core/health/traffic_evaluator.h"
#include "tests/support/vip_builder.h"
#include "tests/unit/manager/objects.h"

#define VIP "203.0.113.10"
#define WEB(probe) "vip " VIP " shop web tcp 80 " probe " 10.1.1.11:1 10.1.1.12:1 10.1.1.13:1"
#define N_DIPS 3
#define SECOND_US 1000000

static struct world {
	struct cluster_state state;
	struct traffic_judge judge;
	struct health_view view;
	struct mono_time now;
	unsigned seed;
	uint32_t n_per_s; // connections of real clients
	bool has_only_new_clients;
	bool has_one_client; // whose affinity keeps it at the last DIP
	uint32_t n_forged_per_s; // at the first DIP, retransmitted, and from the address of a real client
	struct backend {
		enum traffic_outcome outcome;
		struct evidence evidence;
		struct successes successes;
		bool is_failing;
	} dips[N_DIPS];
} w;

static struct traffic_key key_of(uint32_t i)
{
	struct traffic_key key = { addr_of(VIP), addr_of("10.1.1.11"), 80, TRAFFIC_TCP, TRAFFIC_OF_ENDPOINT };
	key.dip.bytes[15] += i;
	return key;
}

static struct vip_config *vip(void)
{
	return paged_array_at(&w.state.store.vips, 0);
}

static struct outlier_facts facts(void)
{
	return (struct outlier_facts){ &w.state.store, w.now, TEST_TIME_MS + w.now.us / 1000 };
}

static bool is_out(uint32_t i)
{
	const struct traffic_key key = key_of(i);
	const struct endpoint_history *h =
		vip_history_lookup(store_lookup_history(&w.state.store, &key.vip), TRAFFIC_TCP, 80);
	return h != NULL && !generation_has_dip(endpoint_history_present(h), &key.dip);
}

static void report(struct probe_result result)
{
	ck_assert_int_eq(health_view_on_report(&w.view, "host1", &(struct health_report){ .n = 1, .items = &result }), 0);
}

static void set_probe(uint32_t i, bool is_healthy)
{
	struct probe_result result = { key_of(i).dip,   key_of(i).vip, TRAFFIC_TCP, 80, .is_healthy = is_healthy,
		                           .cause = "probe" };
	outliers_on_health(&w.judge.outliers, "host1", &(struct health_report){ .n = 1, .items = &result });
	report(result);
}

static void reconnect(void)
{
	ck_assert_int_eq(health_view_on_report(&w.view, "host1", &(struct health_report){ .is_whole = true }), 0);
}

// The actions that an answer causes join the end of the list.
static void carry_out(struct outlier_actions *actions)
{
	static struct outlier_actions more;
	const struct outlier_facts f = facts();
	for (struct outlier_action *a = actions->items; a < actions->items + actions->n; a++) {
		if (!a->is_query) {
			ck_assert(a->query.is_verdict && (a->query.ejection_s == 0) == a->verdict.is_healthy); // for the agent
			report(a->verdict);
			continue;
		}
		const struct backend *b = &w.dips[a->query.key.dip.bytes[15] - 11];
		successes_count(&b->successes, w.now.us / SECOND_US, &a->query);
		a->query.is_failing = b->is_failing;
		if (b->is_failing)
			evidence_sample(&b->evidence, w.now, &a->query);
		outliers_on_sample(&w.judge.outliers, &f, a->host, &a->query, &more);
		memcpy(actions->items + actions->n, more.items, more.n * sizeof *more.items);
		actions->n += more.n;
	}
}

static void tick_leader(void)
{
	static struct outlier_actions actions;
	const struct outlier_facts f = facts();
	struct event_list events = { 0 };
	struct state_command command = { .time_ms = f.clock_ms };
	struct apply_result result;
	struct error err;
	traffic_judge_step(&w.judge, f.store, f.now, f.clock_ms, &events);
	event_list_fini(&events);
	outliers_step(&w.judge.outliers, &f, &actions);
	carry_out(&actions);
	ck_assert_int_eq(health_view_next_changes(&w.view, &w.state, 16, &command.changes), 0);
	if (command.changes.n > 0) {
		ck_assert_msg(cluster_state_apply(&w.state, &command, &result, &err) == 0, "%s", err.text);
		apply_result_fini(&result);
	}
	state_command_fini(&command);
}

static void connect_to(struct backend *b, enum traffic_outcome outcome)
{
	const uint64_t client = w.has_one_client ? 0 : (uint64_t)rand_r(&w.seed) << 58;
	if (outcome != TRAFFIC_COMPLETED) {
		evidence_on_failed(
			&b->evidence,
			&(struct failed_attempt){ outcome, CREDIBLE_SURELY, client, !w.has_only_new_clients, w.now, false }, w.now);
		return;
	}
	evidence_on_served(&b->evidence, w.now);
	successes_note(&b->successes, client, w.now.us / SECOND_US);
}

static void pass(uint32_t seconds)
{
	for (; seconds > 0; seconds--) {
		struct traffic_failure items[N_DIPS];
		struct traffic_failures failures = { .items = items };
		for (uint32_t n = 0; n < w.n_per_s;) {
			const uint32_t i = w.has_one_client ? N_DIPS - 1 : (uint32_t)rand_r(&w.seed) % N_DIPS;
			n += !is_out(i);
			if (!is_out(i))
				connect_to(&w.dips[i], w.dips[i].outcome);
		}
		for (uint32_t n = 0; n < w.n_forged_per_s; n++)
			connect_to(&w.dips[0], TRAFFIC_INCOMPLETE);
		for (uint32_t i = 0; i < N_DIPS; i++) {
			struct dip_failure found = { 0 };
			w.dips[i].is_failing = evidence_evaluate(&w.dips[i].evidence, 0, w.now, &found);
			items[failures.n] = found.report;
			items[failures.n].key = key_of(i);
			failures.n += w.dips[i].is_failing;
		}
		(void)traffic_judge_on_report(&w.judge, &w.state.store, (struct failure_origin){ "host1", false }, &failures,
		                              w.now);
		for (int half = 0; half < 2; half++, w.now.us += SECOND_US / 2)
			tick_leader();
	}
}

static void begin(const char *document)
{
	w = (struct world){ .now = mono_from_us(100 * SECOND_US), .seed = 1, .n_per_s = 15 };
	health_view_init(&w.view);
	ck_assert_int_eq(cluster_state_init(&w.state), 0);
	must_apply(&w.state, "schema 14 ; cluster 7 ; host host1 10.0.0.21");
	must_apply(&w.state,
	           "dip 10.1.1.11 host1 vm1 if1 02:00:00:00:00:11 ; dip 10.1.1.12 host1 vm2 if2 02:00:00:00:00:12 ; "
	           "dip 10.1.1.13 host1 vm3 if3 02:00:00:00:00:13");
	must_apply(&w.state, document);
	reconnect();
	pass(5);
}

static void end(void)
{
	traffic_judge_fini(&w.judge);
	health_view_fini(&w.view);
	cluster_state_fini(&w.state);
}

static uint32_t seconds_until(bool is_first_out)
{
	uint32_t n = 0;
	for (; is_out(0) != is_first_out && n < 1000; n++)
		pass(1);
	return n;
}

START_TEST(a_dip_that_fails_all_clients_is_out_in_seconds_with_or_without_a_probe)
{
	for (uint32_t i = 0; i < 12; i++) {
		begin(i % 2 == 0 ? WEB("probe=0") : WEB(""));
		w.dips[0].outcome = TRAFFIC_REFUSED + i % 3;
		w.has_only_new_clients = i >= 6;
		ck_assert_uint_le(seconds_until(true), 5);
		pass(1);
		ck_assert(!is_out(1) && !is_out(2) && w.judge.n_faults == 1);
		end();
	}
}

START_TEST(it_is_tried_again_ever_more_rarely_and_its_finding_stays_until_it_serves)
{
	begin(WEB("probe=0"));
	w.dips[0].outcome = TRAFFIC_UNANSWERED;
	for (uint32_t i = 0; i < 5; i++) {
		ck_assert_uint_le(seconds_until(true), 5);
		pass((const uint32_t[]){ 30, 60, 120, 240, 240 }[i] - 2);
		ck_assert(is_out(0) && w.judge.n_faults == 1);
		ck_assert_uint_le(seconds_until(false), 3);
	}
	w.dips[0].outcome = TRAFFIC_COMPLETED;
	pass(OUTLIERS_FORGET_S + 1);
	ck_assert(!is_out(0) && w.judge.n_faults == 0 && w.judge.outliers.n == 0);
	end();
}

START_TEST(forged_syns_eject_nothing_however_few_real_clients_there_are)
{
	begin(WEB("probe=0"));
	w.n_forged_per_s = 10;
	for (uint32_t second = 0; second < 4 * 3600; second++) {
		const uint32_t rates[] = { 0, 1, 5, second % 20 == 0 ? 100 : 0 };
		w.n_per_s = rates[second / 3600];
		pass(1);
	}
	vip()->endpoints->affinity = AFFINITY_CLIENT;
	w.has_one_client = true;
	w.n_per_s = 100;
	pass(60);
	ck_assert(w.judge.outliers.n == 1 && w.judge.outliers.n_ejections == 0);
	end();
}

START_TEST(new_clients_that_have_only_just_failed_make_no_finding)
{
	begin(WEB("probe=0"));
	w.n_per_s = 0;
	w.n_forged_per_s = 1;
	w.has_only_new_clients = true;
	pass(5);
	ck_assert(w.judge.outliers.n == 1 && w.judge.n_faults == 0);
	end();
}

START_TEST(nothing_is_ejected_if_all_fail_or_for_a_limit_or_against_the_document)
{
	for (int i = 0; i < 4; i++) {
		begin(WEB("probe=0"));
		w.dips[0].outcome = i == 0 ? TRAFFIC_LIMITED : TRAFFIC_REFUSED;
		w.dips[1].outcome = w.dips[2].outcome = i == 1 ? TRAFFIC_REFUSED : TRAFFIC_COMPLETED;
		vip()->endpoints->ignores_refusals = i == 2;
		vip()->stays_at_holder = i == 3;
		pass(60);
		ck_assert(w.judge.n_faults == 1 && w.judge.outliers.n_ejections == 0);
		end();
	}
}

START_TEST(an_ejection_ends_at_once_for_the_last_dip_and_after_a_repair)
{
	for (int is_last = 0; is_last < 2; is_last++) {
		begin(WEB("probe=0"));
		w.dips[0].outcome = w.dips[1].outcome = TRAFFIC_REFUSED;
		pass(6);
		ck_assert(is_out(0) && is_out(1));
		if (is_last)
			set_probe(2, false);
		else
			vip()->endpoints->dips[0].port++;
		pass(1);
		ck_assert(!is_out(0) && is_out(is_last ? 2 : 1));
		end();
	}
}

START_TEST(a_rolling_restart_without_a_probe_does_not_leave_only_failing_dips)
{
	begin(WEB(""));
	w.dips[0].outcome = TRAFFIC_REFUSED;
	ck_assert_uint_le(seconds_until(true), 5);
	w.dips[0].outcome = TRAFFIC_COMPLETED;
	w.dips[1].outcome = w.dips[2].outcome = TRAFFIC_REFUSED;
	ck_assert_uint_le(seconds_until(false), 2);
	end();
}

START_TEST(an_ejection_outlasts_a_reconnection_and_gives_way_to_a_probe_that_fails)
{
	begin(WEB("probe=0"));
	w.dips[0].outcome = TRAFFIC_REFUSED;
	(void)seconds_until(true);
	reconnect();
	pass(1);
	ck_assert(is_out(0));
	pass(1); // the whole report has been dealt with
	const uint64_t version = w.state.store.version;
	set_probe(0, false);
	pass(2);
	ck_assert(is_out(0));
	ck_assert_uint_eq(w.state.store.version, version); // it was not back in between
	set_probe(0, true);
	tick_leader();
	ck_assert(!is_out(0));
	end();
}

START_TEST(suspects_end_at_their_limits)
{
	static struct outlier_actions actions;
	begin(WEB(""));
	struct traffic_key key = key_of(0);
	for (uint32_t n_vips = 1; n_vips <= OUTLIERS_MAX / OUTLIERS_PER_VIP + 1; n_vips++) {
		struct vip_config *config = test_empty_vip(VIP);
		key.vip.bytes[15] = config->vip.bytes[15] += n_vips;
		for (uint16_t port = 1; port <= OUTLIERS_PER_VIP + 1; port++) {
			struct endpoint *e = test_add_endpoint(config, TRAFFIC_TCP, port, 0, "10.1.1.11", 80);
			memory_free(e->dips);
			e->n_dips = N_DIPS;
			e->dips = memory_copy(vip()->endpoints->dips, N_DIPS * sizeof *e->dips);
		}
		struct change put = test_put_vip(config);
		ck_assert_int_eq(store_apply(&w.state.store, &put), 0);
		change_fini(&put);
		for (key.port = 1; key.port <= OUTLIERS_PER_VIP + 1; key.port++)
			outliers_suspect(&w.judge.outliers, &w.state.store, &(struct traffic_failure){ .key = key, .n_failed = 3 },
			                 FINDING_REFUSED, w.now);
		ck_assert_uint_eq(w.judge.outliers.n,
		                  n_vips * OUTLIERS_PER_VIP < OUTLIERS_MAX ? n_vips * OUTLIERS_PER_VIP : OUTLIERS_MAX);
	}
	const struct outlier_facts f = facts();
	outliers_step(&w.judge.outliers, &f, &actions);
	ck_assert_uint_eq(actions.n, OUTLIERS_PER_STEP);
	end();
}

SUITE_MAIN("outliers", a_dip_that_fails_all_clients_is_out_in_seconds_with_or_without_a_probe,
           it_is_tried_again_ever_more_rarely_and_its_finding_stays_until_it_serves,
           forged_syns_eject_nothing_however_few_real_clients_there_are,
           new_clients_that_have_only_just_failed_make_no_finding,
           nothing_is_ejected_if_all_fail_or_for_a_limit_or_against_the_document,
           an_ejection_ends_at_once_for_the_last_dip_and_after_a_repair,
           a_rolling_restart_without_a_probe_does_not_leave_only_failing_dips,
           an_ejection_outlasts_a_reconnection_and_gives_way_to_a_probe_that_fails, suspects_end_at_their_limits)
