// Slow start in the replicated state: its steps, who needs none, and, under random changes, that steps push out no generation and always end.
#include <string.h>

#include "manager/core/state/generations.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/objects.h"

#define WEB "vip 203.0.113.10 shop drain_s=3600 web tcp 80 probe=80 slow=40 "
#define ELEVEN "10.1.1.11:80 "
#define TWELVE "10.1.1.12:80 "

static struct cluster_state state;
static uint64_t now_ms;

static void apply(const char *command)
{
	(void)must_apply_at(&state, TEST_TIME_MS + now_ms, command, NULL);
}

static void begin(void)
{
	now_ms = 0;
	ck_assert_int_eq(cluster_state_init(&state), 0);
	apply("cluster 7 ; host host1 10.0.0.21 ; schema 4");
	for (unsigned i = 11; i <= 18; i++) {
		char text[128];
		ck_assert(text_format(text, sizeof text, "dip 10.1.1.%u host1 vm%u if%u 02:00:00:00:00:%u", i, i, i, i));
		apply(text);
	}
}

static const struct endpoint_history *history(void)
{
	return state.store.histories.n > 0 ? &store_history(&state.store, 0)->endpoints[0] : NULL;
}

// Of the present generation: "5 1"; "" without a history.
static const char *weights(void)
{
	static char text[128];
	const struct generation *g = history() != NULL ? endpoint_history_present(history()) : NULL;
	text[0] = '\0';
	for (uint32_t i = 0; g != NULL && i < g->n_members; i++)
		ck_assert(text_format(text + strlen(text), 8, "%s%u", i > 0 ? " " : "", g->members[i].weight));
	return text;
}

// As the leader does: an empty command whenever something is due.
static void pass_until(uint64_t until_ms)
{
	for (uint64_t due; (due = generations_next_expire_ms(&state.store) - TEST_TIME_MS) <= until_ms;) {
		const struct endpoint_history *h = history();
		const uint64_t kept_ms = h->n_generations > 1 ? h->generations[1].since_ms : 0;
		const uint32_t n_before = h->n_generations;
		now_ms = due > now_ms ? due : now_ms;
		const bool is_young = n_before == 1 || kept_ms + 3600000 > TEST_TIME_MS + now_ms;
		const uint64_t version = state.store.version;
		apply("");
		ck_assert_msg(state.store.version > version, "the leader would propose for ever");
		ck_assert_msg(!is_young || n_before < GENERATIONS_MAX || history()->generations[1].since_ms == kept_ms,
		              "a step pushed a generation out");
	}
	now_ms = until_ms;
}

START_TEST(a_dip_that_joins_others_gets_its_weight_in_five_steps)
{
	static const char *const steps[] = { "5 2", "5 4", "5 6", "5 8", "1 2" };
	begin();
	apply(WEB ELEVEN);
	apply(WEB ELEVEN "10.1.1.12:80*2");
	for (uint64_t i = 0; i < SLOW_START_STEPS; i++) {
		ck_assert_str_eq(weights(), steps[i]);
		replace_by_snapshot(&state);
		pass_until(i * 10000 + 9999);
		ck_assert_str_eq(weights(), steps[i]);
		pass_until(i * 10000 + 10000);
	}
	pass_until(3700000);
	ck_assert_ptr_null(history());
	cluster_state_fini(&state);
}
END_TEST

START_TEST(the_first_dips_of_an_endpoint_need_none)
{
	begin();
	apply(WEB ELEVEN TWELVE);
	ck_assert_ptr_null(history());
	apply(WEB "10.1.1.13:80 10.1.1.14:80");
	ck_assert_str_eq(weights(), "1 1");
	apply("vip 203.0.113.10 shop drain_s=3600 web tcp 80 probe=80 slow=40");
	apply(WEB ELEVEN "10.1.1.13:80");
	ck_assert_str_eq(weights(), "1 1");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_dip_that_flaps_does_not_begin_anew_each_time)
{
	static const char *const after[] = { "5 1", "5 2", "5 3", "5 4", "1 1", "1 1", "1 1", "1 1", "5 1" };
	begin();
	apply(WEB ELEVEN TWELVE);
	for (uint64_t i = 0; i < sizeof after / sizeof *after; i++) {
		apply("unhealthy 10.1.1.12 203.0.113.10 tcp 80 cause=refused");
		pass_until(i * 10000 + 1000);
		apply("-unhealthy 10.1.1.12 203.0.113.10 tcp 80");
		ck_assert_str_eq(weights(), after[i]);
	}
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_step_waits_while_the_history_is_full)
{
	begin();
	apply(WEB ELEVEN);
	for (unsigned weight = 1; weight < GENERATIONS_MAX; weight++, now_ms++) {
		char text[128];
		ck_assert(text_format(text, sizeof text, WEB "10.1.1.11:80*%u " TWELVE, weight));
		apply(text);
	}
	ck_assert_uint_eq(history()->n_generations, GENERATIONS_MAX);
	pass_until(3599999);
	ck_assert_uint_eq(history()->starts[0].step, 1);
	pass_until(3601000);
	ck_assert_uint_eq(endpoint_history_present(history())->members[0].weight, GENERATIONS_MAX - 1);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(under_any_changes_steps_push_out_nothing_and_come_to_an_end)
{
	unsigned seed = test_seed();
	uint32_t n_most = 0;
	for (int world = 0; world < 20; world++) {
		begin();
		for (int change = 0; change < 120; change++) {
			char text[256] = WEB "10.1.1.11:80";
			for (unsigned i = 12; i <= 18; i++)
				if (rand_r(&seed) % 2 == 0)
					ck_assert(text_format(text + strlen(text), 24, " 10.1.1.%u:80*%d", i, 1 + rand_r(&seed) % 1000));
			apply(text);
			n_most = history() != NULL && history()->n_generations > n_most ? history()->n_generations : n_most;
			pass_until(now_ms + (uint64_t)rand_r(&seed) % (world % 2 == 0 ? 300 : 60000));
		}
		pass_until(now_ms + 3 * 3600000ULL);
		ck_assert_ptr_null(history());
		cluster_state_fini(&state);
	}
	ck_assert_uint_eq(n_most, GENERATIONS_MAX);
}
END_TEST

SUITE_MAIN("slow start", a_dip_that_joins_others_gets_its_weight_in_five_steps, the_first_dips_of_an_endpoint_need_none,
           a_dip_that_flaps_does_not_begin_anew_each_time, a_step_waits_while_the_history_is_full,
           under_any_changes_steps_push_out_nothing_and_come_to_an_end)
