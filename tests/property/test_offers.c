// The rules of offers, in a model of backends that have four workers each and get their clients at random.
#include <math.h>
#include <stdcountof.h>
#include <stdlib.h>

#include "hostagent/core/chain/offers.h"
#include "tests/support/suite.h"

enum { BACKENDS_MAX = 8, WORKERS = 4, OPEN_MAX = 4096, N_REQUESTS = 20000 };

enum policy { BY_HASH, BY_LOAD, BY_LEAST }; // the last is HAProxy's leastconn, which sees all connections

struct backend {
	double mean_us; // of a request
	bool refuses;
	uint64_t free_at[WORKERS];
	uint64_t ends[OPEN_MAX];
	struct traffic_counts counts;
	struct backend_load load;
};

struct site {
	uint32_t n;
	struct backend backends[BACKENDS_MAX];
	uint64_t now_us;
	uint64_t delay_us; // between a handshake and its request
	uint32_t next_least; // equal backends take turns
	uint32_t n_offers;
	uint32_t n_times;
	uint64_t times_us[N_REQUESTS]; // of the responses
};

static struct site site;
static unsigned seed;

static uint64_t draw_us(double mean_us)
{
	return (uint64_t)(-mean_us * log((rand_r(&seed) + 1.0) / (RAND_MAX + 1.0)));
}

static struct backend *update(uint32_t i)
{
	struct backend *b = &site.backends[i];
	for (uint64_t k = b->counts.open; k-- > 0;)
		if (b->ends[k] <= site.now_us)
			b->ends[k] = b->ends[--b->counts.open];
	backend_load_update(&b->load, &b->counts, 0, mono_from_us(site.now_us));
	return b;
}

static void serve(struct backend *b)
{
	uint64_t *worker = b->free_at;
	b->counts.begun++;
	b->counts.outcomes[b->refuses ? TRAFFIC_REFUSED : TRAFFIC_COMPLETED]++;
	if (b->refuses)
		return;
	for (uint32_t k = 1; k < WORKERS; k++)
		worker = b->free_at[k] < *worker ? &b->free_at[k] : worker;
	const uint64_t asked_us = site.now_us + site.delay_us;
	*worker = (*worker > asked_us ? *worker : asked_us) + draw_us(b->mean_us);
	site.times_us[site.n_times++] = *worker - site.now_us;
	ck_assert_uint_lt(b->counts.open, OPEN_MAX);
	b->ends[b->counts.open++] = *worker;
}

static struct addr_ref dip_of(uint32_t i)
{
	return (struct addr_ref){ i + 1 };
}

// Takes the steps of path/resolve/balance.c, with answers that need no time.
static struct backend *choose_by_load(uint32_t i)
{
	struct backend *owner = update(i);
	if (!offers_is_busy(&owner->load, mono_from_us(site.now_us)))
		return owner;
	struct offer offer = offers_make(&owner->load);
	offer.owner = (struct peer_load){ dip_of(i), offer.owner.n_connections, 1 };
	offer.peer = i;
	struct offer_answer last = {};
	struct addr_ref next = dip_of((i + 1 + (uint32_t)rand_r(&seed) % (site.n - 1)) % site.n);
	for (uint32_t n_asked = 1; !addr_ref_is_none(next) && !addr_ref_equal(next, last.candidate.dip); n_asked++) {
		last = offers_answer(&update(next.value - 1)->load, next, 1, &offer);
		offers_remember(&owner->load, last.candidate);
		next = offers_choose(&owner->load, offer.owner, last, n_asked);
		site.n_offers++;
	}
	offers_on_outcome(&owner->load, last.is_taken);
	if (!last.is_taken)
		return owner;
	offers_on_taken(&site.backends[next.value - 1].load);
	return &site.backends[next.value - 1];
}

static struct backend *choose_least(void)
{
	struct backend *least = update(site.next_least);
	for (uint32_t i = 1; i < site.n; i++) {
		struct backend *b = update((site.next_least + i) % site.n);
		least = b->counts.open < least->counts.open ? b : least;
	}
	site.next_least = (uint32_t)(least - site.backends + 1) % site.n;
	return least;
}

static void arrive(enum policy policy)
{
	const uint32_t i = (uint32_t)rand_r(&seed) % site.n;
	if (policy == BY_LEAST)
		serve(choose_least());
	else
		serve(policy == BY_LOAD ? choose_by_load(i) : update(i));
}

// All backends but the first take 100 ms.
static void begin(uint32_t n, double first_us)
{
	seed = test_seed();
	site = (struct site){ .n = n, .now_us = 1 };
	for (uint32_t i = 0; i < n; i++)
		site.backends[i].mean_us = i == 0 ? first_us : 100000;
}

// Returns the first backend's share, where 1 is that of the hash.
static double run(double per_s, uint32_t n_requests, enum policy policy)
{
	const uint64_t before = site.backends[0].counts.begun;
	site.n_times = site.n_offers = 0;
	for (uint32_t i = 0; i < n_requests; i++) {
		site.now_us += draw_us(1e6 / per_s);
		arrive(policy);
	}
	return (double)(site.backends[0].counts.begun - before) * site.n / n_requests;
}

static int compare_times(const void *a, const void *b)
{
	return (*(const uint64_t *)a > *(const uint64_t *)b) - (*(const uint64_t *)a < *(const uint64_t *)b);
}

// Returns the mean of the 99th percentiles of several runs. The first `n_slow` backends are `slowdown` times slower,
// and the clients ask for `share` of the whole capacity.
static double measure_p99_us(uint32_t n, uint32_t n_slow, double slowdown, double share, enum policy policy)
{
	enum { N_RUNS = 5 };
	const double per_s = share * (n - n_slow + n_slow / slowdown) * WORKERS * 10;
	double sum_us = 0;
	begin(n, 100000);
	for (uint32_t i = 0; i < n_slow; i++)
		site.backends[i].mean_us *= slowdown;
	for (uint32_t i = 0; i < N_RUNS; i++) {
		(void)run(per_s, N_REQUESTS, policy);
		qsort(site.times_us, site.n_times, sizeof *site.times_us, compare_times);
		const uint64_t p99_us = site.times_us[site.n_times * 99 / 100];
		sum_us += (double)p99_us;
	}
	return sum_us / N_RUNS;
}

START_TEST(the_99th_percentile_stays_close_to_that_of_leastconn)
{
	static const struct {
		uint32_t n, n_slow;
		double slowdown, share, most;
	} cases[] = {
		{ 8, 1, 4, 0.75, 1.25 }, // these three are those of tests/bench/balance-lab
		{ 8, 1, 4, 0.9, 1.25 },  { 8, 0, 1, 0.9, 1.25 }, { 8, 4, 4, 0.8, 1.25 },
		{ 4, 3, 3, 0.8, 2.2 }, // the only fast backend looks as if it failed, until the others have queues
	};
	for (size_t i = 0; i < countof(cases); i++) {
		const double by_load = measure_p99_us(cases[i].n, cases[i].n_slow, cases[i].slowdown, cases[i].share, BY_LOAD);
		ck_assert_uint_lt(site.n_offers, 2 * N_REQUESTS);
		const double by_least =
			measure_p99_us(cases[i].n, cases[i].n_slow, cases[i].slowdown, cases[i].share, BY_LEAST);
		ck_assert_msg(by_load < cases[i].most * by_least, "case %zu: %.0f us, and %.0f by leastconn", i, by_load,
		              by_least);
	}
}
END_TEST

START_TEST(at_a_high_rate_many_connections_need_no_offer)
{
	begin(8, 100);
	for (uint32_t i = 1; i < site.n; i++)
		site.backends[i].mean_us = 100;
	(void)run(200000, N_REQUESTS, BY_LOAD);
	ck_assert_uint_lt(site.n_offers, N_REQUESTS);
}
END_TEST

// The hash's own share varies by 0.013.
START_TEST(a_backend_that_answers_distant_clients_with_errors_gets_no_more_than_by_hash)
{
	for (uint64_t delay_us = 20000; delay_us <= 80000; delay_us *= 2) {
		begin(4, 300);
		site.delay_us = delay_us;
		ck_assert_double_lt(run(60, N_REQUESTS, BY_LOAD), 1.05);
	}
}
END_TEST

START_TEST(a_backend_that_has_lost_its_connections_gets_nearly_all_new_ones)
{
	for (uint32_t n = 3; n <= 4; n++) {
		begin(n, 1e12);
		for (uint32_t i = 1; i < n; i++)
			site.backends[i].mean_us = 1e12;
		(void)run(100, 200 * n, BY_LOAD);
		site.backends[0] = (struct backend){ .mean_us = 1e12 };
		ck_assert_double_ge(run(100, 150, BY_LOAD) / n, 0.85);
	}
}
END_TEST

START_TEST(a_backend_that_is_deep_in_overload_is_relieved_even_by_a_single_peer)
{
	for (uint32_t n = 2; n <= BACKENDS_MAX; n *= 2) {
		begin(n, 1000000);
		(void)run(12 * n, 200 * n, BY_HASH);
		ck_assert_uint_gt(site.backends[0].counts.open, 80);
		(void)run(12 * n, 1500 * n, BY_LOAD);
		ck_assert_uint_lt(site.backends[0].counts.open, 15);
	}
}
END_TEST

START_TEST(a_backend_that_fails_quickly_attracts_nobody_and_takes_part_again_when_it_has_recovered)
{
	for (uint32_t i = 0; i < 6; i++) {
		const uint32_t n = 2u << i / 2;
		begin(n, 100000);
		(void)run(25 * n, 1000, BY_LOAD);
		site.backends[0].mean_us = 1000;
		site.backends[0].refuses = i % 2 != 0;
		ck_assert_double_lt(run(25 * n, N_REQUESTS, BY_LOAD), 1.15);
		site.backends[0].mean_us = 75000;
		site.backends[0].refuses = false;
		ck_assert_double_gt(run(25 * n, N_REQUESTS, BY_LOAD), 1.05);
	}
}
END_TEST

START_TEST(a_new_backend_catches_up_although_its_first_connections_were_short)
{
	begin(4, 1e12);
	for (uint32_t i = 1; i < site.n; i++)
		site.backends[i].mean_us = 1e12;
	(void)run(100, 2000, BY_HASH);
	site.backends[0] = (struct backend){ .mean_us = 1000 };
	(void)run(100, 400, BY_LOAD);
	site.backends[0].mean_us = 1e12;
	ck_assert_double_gt(run(100, 2400, BY_LOAD), 1.12);
}
END_TEST

SUITE_MAIN("offers", the_99th_percentile_stays_close_to_that_of_leastconn,
           at_a_high_rate_many_connections_need_no_offer,
           a_backend_that_answers_distant_clients_with_errors_gets_no_more_than_by_hash,
           a_backend_that_has_lost_its_connections_gets_nearly_all_new_ones,
           a_backend_that_is_deep_in_overload_is_relieved_even_by_a_single_peer,
           a_backend_that_fails_quickly_attracts_nobody_and_takes_part_again_when_it_has_recovered,
           a_new_backend_catches_up_although_its_first_connections_were_short)
