// How the gateway shares its workers, its memory and its answers among callers.
#include "tests/support/suite.h"

#include "common/io/json/json_text.h"
#include "manager/clients/gateway/callers.h"
#include "manager/clients/gateway/work/answer_cache.h"
#include "manager/clients/gateway/work/budget.h"

enum { WORKERS = 8, LANES = 4, JOBS = 48 };

static struct lane lanes[LANES];
static struct ticket tickets[JOBS];
static enum { ABSENT, WAITING, RUNNING } states[JOBS];

static uint32_t count_running(const struct lane *lane, bool only_slow)
{
	uint32_t n = 0;
	for (int i = 0; i < JOBS; i++)
		n += states[i] == RUNNING && (lane == NULL || tickets[i].lane == lane) && (!only_slow || tickets[i].is_slow);
	return n;
}

static bool may_start(const struct ticket *t)
{
	return states[t - tickets] == WAITING && count_running(NULL, false) < WORKERS - WORKERS / 4 &&
	       count_running(t->lane, false) < WORKERS / 2 &&
	       (!t->is_slow || (count_running(NULL, true) < WORKERS / 2 && count_running(t->lane, true) < WORKERS / 4));
}

static void start_one(struct scheduler *s)
{
	const struct ticket *chosen = scheduler_start_next(s);
	for (const struct ticket *t = tickets; t < tickets + JOBS; t++) {
		if (!may_start(t))
			continue;
		ck_assert(chosen != NULL && count_running(chosen->lane, false) <= count_running(t->lane, false));
		ck_assert(t->lane != chosen->lane || chosen->queued_ms <= t->queued_ms);
	}
	if (chosen != NULL) {
		ck_assert(may_start(chosen));
		states[chosen - tickets] = RUNNING;
	}
}

START_TEST(the_least_served_lane_goes_first_and_none_passes_its_share)
{
	struct scheduler s;
	unsigned seed = (unsigned)test_seed();
	scheduler_init(&s, WORKERS);
	for (uint64_t now = 100; now < 20000; now++) {
		const int i = rand_r(&seed) % JOBS;
		if (states[i] == ABSENT) {
			tickets[i] = (struct ticket){ .lane = &lanes[rand_r(&seed) % (1 + now / 1000 % LANES)],
				                          .is_slow = rand_r(&seed) % 2,
				                          .queued_ms = now };
			scheduler_add(&s, &tickets[i]);
			states[i] = WAITING;
		} else if (states[i] == RUNNING) {
			scheduler_finish(&s, &tickets[i]);
			states[i] = ABSENT;
		}
		for (const struct ticket *t; (t = scheduler_remove_older(&s, now - 100)) != NULL; states[t - tickets] = ABSENT)
			ck_assert_uint_eq(t->queued_ms, now - 101);
		start_one(&s);
	}
}
END_TEST

static struct ticket *add_job(struct scheduler *s, int i, struct lane *lane, size_t n_bytes)
{
	tickets[i] = (struct ticket){ .lane = lane, .is_slow = i % 2 == 0, .n_bytes = n_bytes, .queued_ms = (uint64_t)i };
	scheduler_add(s, &tickets[i]);
	return &tickets[i];
}

START_TEST(tenants_and_anonymous_callers_leave_workers_to_operators)
{
	struct lane own[] = { { 0 }, { 0 }, { .class = LANE_OF_ANONYMOUS }, { .class = LANE_OF_OPERATOR } };
	struct scheduler s;
	scheduler_init(&s, 16);
	for (int i = 0; i < 40; i++)
		add_job(&s, i, &own[i < 30 ? i / 15 : 2], 0);
	while (scheduler_start_next(&s) != NULL)
		continue;
	ck_assert_uint_eq(s.n_running, 14);
	const struct ticket *slow = add_job(&s, 40, &own[3], 0);
	ck_assert_ptr_eq(scheduler_start_next(&s), slow);
}
END_TEST

START_TEST(inputs_share_a_pool_and_one_job_at_a_time_is_outside_it)
{
	struct lane own[] = { { 0 }, { 0 }, { .class = LANE_OF_OPERATOR } };
	struct scheduler s;
	scheduler_init(&s, 16);
	struct ticket *huge = add_job(&s, 1, &own[0], 3 << 20);
	struct ticket *next = add_job(&s, 3, &own[1], 3 << 20);
	struct ticket *small = add_job(&s, 5, &own[1], 0);
	struct ticket *of_operator = add_job(&s, 7, &own[2], 3 << 20);
	ck_assert(scheduler_start_next(&s) == huge && scheduler_start_next(&s) == small);
	ck_assert(scheduler_start_next(&s) == of_operator && scheduler_start_next(&s) == NULL);
	ck_assert(scheduler_grow(&s, small, SCHEDULER_POOL_BYTES) && !scheduler_grow(&s, small, SCHEDULER_POOL_BYTES + 1));
	ck_assert(scheduler_grow(&s, huge, 9 << 20) && scheduler_grow(&s, of_operator, 9 << 20));
	ck_assert_ptr_null(scheduler_remove_older(&s, SCHEDULER_LARGE_WAIT_MS));
	scheduler_finish(&s, huge);
	ck_assert(!scheduler_grow(&s, small, 1 << 20)); // it would overtake
	own[1].holds_large = true;
	ck_assert_ptr_null(scheduler_start_next(&s));
	own[1].holds_large = false;
	ck_assert_ptr_eq(scheduler_start_next(&s), next);
	scheduler_finish(&s, next);
	own[1].holds_large = true;
	ck_assert(!scheduler_grow(&s, small, 1 << 20)); // it would make a further large answer
	own[1].holds_large = false;
	ck_assert(scheduler_grow(&s, small, 1 << 20));
	scheduler_finish(&s, small);
	ck_assert(s.pools[0].n_bytes == 0 && s.pools[0].outside == NULL);
}
END_TEST

START_TEST(an_operation_gets_its_floor_and_what_is_free_up_to_its_limit)
{
	struct budget b = { .n_capacity_bytes = BUDGET_SHARED_BYTES };
	const size_t limit = BUDGET_OPERATION_BYTES;
	size_t charged = 0;
	b.n_held_bytes = DOCUMENT_BYTES_MAX + (8u << 20); // its own body, and some connections
	ck_assert_int_eq(budget_charge(&b, limit + 1, limit, &charged), BUDGET_OVER_LIMIT);
	ck_assert_int_eq(budget_charge(&b, limit, limit, &charged), BUDGET_GRANTED);
	ck_assert(!budget_is_crowded(&b, BUDGET_SLACK_BYTES) && budget_is_crowded(&b, BUDGET_FLOOR_BYTES));
	ck_assert_int_eq(budget_charge(&b, 4 * limit, 4 * limit, &charged), BUDGET_GRANTED); // with a larger quota
	ck_assert_int_eq(budget_charge(&b, 0, limit, &charged), BUDGET_GRANTED);
	ck_assert(charged == 0 && b.n_charged_bytes == 0);
	b.n_held_bytes = BUDGET_SHARED_BYTES - BUDGET_SLACK_BYTES - 1;
	ck_assert_int_eq(budget_charge(&b, BUDGET_FLOOR_BYTES + 1, limit, &charged), BUDGET_GRANTED);
	ck_assert_int_eq(budget_charge(&b, BUDGET_FLOOR_BYTES + 2, limit, &charged), BUDGET_FULL);
	b.n_held_bytes = 2 * (size_t)BUDGET_SHARED_BYTES;
	ck_assert_int_eq(budget_charge(&b, BUDGET_FLOOR_BYTES, limit, &charged), BUDGET_GRANTED);
}
END_TEST

START_TEST(a_caller_that_does_not_read_gets_no_further_answers_made)
{
	struct account a = { 0 };
	struct scheduler s;
	scheduler_init(&s, WORKERS);
	account_hold(&a, HELD_SMALL_ANSWER, 0, ACCOUNT_ANSWERS_BYTES + 1);
	const struct ticket *loud = add_job(&s, 1, &a.lane, 0);
	tickets[2] = (struct ticket){ .lane = &a.lane, .is_silent = true, .queued_ms = 2 };
	scheduler_add(&s, &tickets[2]);
	ck_assert(scheduler_start_next(&s) == &tickets[2] && scheduler_start_next(&s) == NULL);
	account_hold(&a, HELD_SMALL_ANSWER, 1, 0);
	ck_assert_ptr_eq(scheduler_start_next(&s), loud);
}
END_TEST

START_TEST(a_dear_answer_lasts_longer_but_never_beyond_the_wish_of_its_reader)
{
	static const uint64_t rows[][4] = {
		// processor time, allowed age, age (all in ms)
		{ 1, 60000, 999, ANSWER_CURRENT },    { 1, 60000, 1000, ANSWER_USELESS },
		{ 100, 60000, 3999, ANSWER_CURRENT }, { 100, 60000, 4000, ANSWER_AGING },
		{ 100, 60000, 8000, ANSWER_USELESS }, { 100, 2000, 2000, ANSWER_USELESS },
		{ 9000, 60000, 30000, ANSWER_AGING },
	};
	struct answer_cache cache;
	answer_cache_init(&cache, ANSWER_CACHE_BYTES);
	struct cached_answer *a = answer_cache_get(&cache, "a", 0);
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		answer_cache_put(&cache, a, &(struct reply){ .status = 200 }, 0, rows[i][0] * 1000);
		ck_assert_msg(answer_evaluate(&cache, a, rows[i][1], rows[i][2]) == rows[i][3], "row %zu", i);
	}
	a = answer_cache_get(&cache, "cheap", 0);
	answer_cache_put(&cache, a, &(struct reply){ .status = 200 }, 0, 1);
	answer_cache_weigh_demand(&cache, 0);
	ck_assert_int_eq(answer_evaluate(&cache, a, 60000, ANSWER_CROWDED_MS - 1), ANSWER_CURRENT);
	ck_assert_int_eq(answer_evaluate(&cache, a, 60000, ANSWER_CROWDED_MS), ANSWER_USELESS);
	answer_cache_weigh_demand(&cache, ANSWER_CROWDED_MS + 1);
	ck_assert_uint_eq(cache.least_current_ms, ANSWER_CURRENT_MIN_MS);
	answer_cache_put(&cache, a, &(struct reply){ .status = 404 }, 0, 0);
	ck_assert_int_eq(answer_evaluate(&cache, a, 1000, 0), ANSWER_USELESS);
	answer_cache_trim(&cache, UINT64_MAX);
}
END_TEST

START_TEST(a_full_cache_keeps_what_is_in_use)
{
	struct answer_cache cache;
	struct http_body body = { .n_refs = 1, .n = ANSWER_CACHE_BYTES / 4 };
	answer_cache_init(&cache, ANSWER_CACHE_BYTES);
	struct cached_answer *busy = answer_cache_get(&cache, "busy", 0);
	busy->refresh = busy;
	for (char key[] = "a"; key[0] <= 'z'; key[0]++) {
		answer_cache_put(&cache, answer_cache_get(&cache, key, 0), &(struct reply){ .status = 200, .body = &body }, 0,
		                 0);
		answer_cache_trim(&cache, 0);
		ck_assert_uint_le(cache.n_bytes, ANSWER_CACHE_BYTES);
		ck_assert_uint_eq(answer_cache_get(&cache, "a", 0)->reply.status, 200);
	}
	ck_assert_ptr_eq(answer_cache_get(&cache, "busy", 0)->refresh, busy);
	busy->refresh = NULL;
	answer_cache_trim(&cache, UINT64_MAX);
	ck_assert(cache.n_bytes == 0 && body.n_refs == 1);
}
END_TEST

static struct callers all;

START_TEST(tokens_of_one_identity_share_an_account_and_the_oldest_idle_one_is_forgotten)
{
	json_t *session = json_pack("{s:s}", "who", "tenant/shop");
	char token[16];
	callers_init(&all, 10, 10);
	const struct known_caller *busy = caller_ref(callers_learn(&all, "busy", session, 0));
	for (int i = 0; i < CALLERS_MAX; i++) {
		(void)text_format(token, sizeof token, "%d", i);
		ck_assert_ptr_eq(callers_learn(&all, token, session, 0)->account, busy->account);
	}
	ck_assert(callers_lookup(&all, "busy") == busy && callers_lookup(&all, "0") == NULL &&
	          callers_lookup(&all, "1") != NULL);
	json_object_set_new(session, "who", json_string("tenant/twin"));
	const struct known_caller *twin = callers_learn(&all, "twin", session, 0);
	ck_assert(twin->account != busy->account && !caller_key_equal(twin->sight, busy->sight));
	ck_assert(account_has_room(&(struct account){ .n_bytes = ACCOUNT_BYTES }, false));
	ck_assert(!account_has_room(&(struct account){ .n_bytes = ACCOUNT_BYTES + 1 }, false));
	ck_assert(!account_has_room(&(struct account){ .n_bytes = ACCOUNT_SMALL_BYTES + 1 }, true));
	callers_fini(&all);
	json_decref(session);
}
END_TEST

START_TEST(a_network_pays_for_all_its_failures)
{
	const struct ip_addr from = { { 0x20, 1 } };
	callers_init(&all, 10, 10);
	for (int i = 0; i < 100; i++) {
		ck_assert_int_eq(callers_penalty_s(&all, &from, "", 0) > 0, i >= 50);
		callers_count_failure(&all, &(struct ip_addr){ { 0x20, 1, [15] = (uint8_t)i } }, "", 0);
	}
	ck_assert_uint_eq(callers_penalty_s(&all, &(struct ip_addr){ { 0x20, 2 } }, "", 0), 0);
	ck_assert_uint_eq(callers_penalty_s(&all, &from, "", 5000), 1);
	ck_assert_uint_eq(callers_penalty_s(&all, &from, "", 5001), 0);
}
END_TEST

START_TEST(one_bad_token_does_not_lock_out_its_address)
{
	const struct ip_addr proxy = { { 0x20, 1 } };
	callers_init(&all, 10, 10);
	for (int i = 0; i < 100; i++)
		callers_count_failure(&all, &proxy, "expired", 0);
	ck_assert(callers_penalty_s(&all, &proxy, "expired", 0) > 0 && callers_penalty_s(&all, &proxy, "good", 0) == 0);
}
END_TEST

static uint32_t fill(struct account *a, uint32_t n_connections)
{
	do
		callers_count_request(&all, a, 1);
	while (a->n_requests <= n_connections / 2 && callers_leave_reserve(&all, a, n_connections));
	callers_count_request(&all, a, -1);
	return a->n_requests;
}

START_TEST(each_tenant_leaves_connections_to_the_next_and_all_leave_the_reserve)
{
	struct account tenants[20] = { 0 };
	callers_init(&all, 10, 10);
	ck_assert(fill(&tenants[0], 2048) == 1024 && fill(&tenants[1], 2048) == 512 && fill(&tenants[2], 2048) == 170);
	for (int i = 3; i < 20; i++)
		fill(&tenants[i], 2048);
	ck_assert_uint_le(all.n_of_others, 2048 - 256);
	while (callers_leave_reserve(&all, &all.anonymous, 2048))
		all.anonymous.lane.n_waiting++;
	ck_assert(all.anonymous.lane.n_waiting >= 128 && all.n_of_others + all.anonymous.lane.n_waiting == 2048 - 128);
	ck_assert_uint_eq(fill(&(struct account){ .lane.class = LANE_OF_OPERATOR }, 2048), 1024);
}
END_TEST

SUITE_MAIN("sharing the gateway", tenants_and_anonymous_callers_leave_workers_to_operators,
           an_operation_gets_its_floor_and_what_is_free_up_to_its_limit,
           inputs_share_a_pool_and_one_job_at_a_time_is_outside_it,
           a_caller_that_does_not_read_gets_no_further_answers_made, one_bad_token_does_not_lock_out_its_address,
           each_tenant_leaves_connections_to_the_next_and_all_leave_the_reserve,
           the_least_served_lane_goes_first_and_none_passes_its_share,
           a_dear_answer_lasts_longer_but_never_beyond_the_wish_of_its_reader, a_full_cache_keeps_what_is_in_use,
           tokens_of_one_identity_share_an_account_and_the_oldest_idle_one_is_forgotten,
           a_network_pays_for_all_its_failures)
