// The rules of offers, in a model of backends that have four workers each and get their clients at random.
#include <math.h>
#include <stdlib.h>

#include "hostagent/core/chain/offers.h"
#include "tests/support/suite.h"

enum { BACKENDS_MAX = 8, WORKERS = 4, OPEN_MAX = 4096, N_REQUESTS = 20000 };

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
	uint32_t n_offers;
	uint32_t n_late; // requests that took over 2 s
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
	*worker = (*worker > site.now_us ? *worker : site.now_us) + draw_us(b->mean_us);
	site.n_late += *worker - site.now_us > 2000000;
	ck_assert_uint_lt(b->counts.open, OPEN_MAX);
	b->ends[b->counts.open++] = *worker;
}

static void arrive(bool balances)
{
	const uint32_t i = (uint32_t)rand_r(&seed) % site.n;
	struct backend *b = update(i);
	if (balances && offers_is_busy(&b->load)) {
		struct backend *other = update((i + 1 + (uint32_t)rand_r(&seed) % (site.n - 1)) % site.n);
		const struct offer offer = { b->load.n_connections, backend_load_duration_us(&b->load), 1, i, 1 };
		const bool is_taken = offers_accept(&other->load, 1, &offer);
		offers_on_answer(&b->load, is_taken);
		site.n_offers++;
		b = is_taken ? other : b;
	}
	serve(b);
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
static double run(double per_s, uint32_t n_requests, bool balances)
{
	const uint64_t before = site.backends[0].counts.begun;
	site.n_late = site.n_offers = 0;
	for (uint32_t i = 0; i < n_requests; i++) {
		site.now_us += draw_us(1e6 / per_s);
		arrive(balances);
	}
	return (double)(site.backends[0].counts.begun - before) * site.n / n_requests;
}

START_TEST(a_slow_backend_gets_only_what_it_can_serve_and_most_connections_need_no_offer)
{
	begin(8, 400000);
	ck_assert_double_lt(run(217, N_REQUESTS, true), 0.45);
	ck_assert_uint_lt(site.n_late, N_REQUESTS / 300);
	ck_assert_uint_lt(site.n_offers, N_REQUESTS / 2);
}
END_TEST

START_TEST(a_backend_that_is_deep_in_overload_is_relieved_even_by_a_single_peer)
{
	for (uint32_t n = 2; n <= BACKENDS_MAX; n *= 2) {
		begin(n, 1000000);
		(void)run(12 * n, 200 * n, false);
		ck_assert_uint_gt(site.backends[0].counts.open, 80);
		(void)run(12 * n, 1500 * n, true);
		ck_assert_uint_lt(site.backends[0].counts.open, 15);
	}
}
END_TEST

START_TEST(a_backend_that_fails_quickly_attracts_nobody_and_takes_part_again_when_it_has_recovered)
{
	for (uint32_t i = 0; i < 6; i++) {
		const uint32_t n = 2u << i / 2;
		begin(n, 100000);
		(void)run(25 * n, 1000, true);
		site.backends[0].mean_us = 1000;
		site.backends[0].refuses = i % 2 != 0;
		ck_assert_double_lt(run(25 * n, N_REQUESTS, true), 1.15);
		site.backends[0].mean_us = 30000;
		site.backends[0].refuses = false;
		ck_assert_double_gt(run(25 * n, N_REQUESTS, true), 1.2);
	}
}
END_TEST

START_TEST(a_new_backend_catches_up_although_its_first_connections_were_short)
{
	begin(4, 1e12);
	for (uint32_t i = 1; i < site.n; i++)
		site.backends[i].mean_us = 1e12;
	(void)run(100, 2000, false);
	site.backends[0] = (struct backend){ .mean_us = 1000 };
	(void)run(100, 400, true);
	site.backends[0].mean_us = 1e12;
	ck_assert_double_gt(run(100, 2400, true), 1.12);
}
END_TEST

SUITE_MAIN("offers", a_slow_backend_gets_only_what_it_can_serve_and_most_connections_need_no_offer,
           a_backend_that_is_deep_in_overload_is_relieved_even_by_a_single_peer,
           a_backend_that_fails_quickly_attracts_nobody_and_takes_part_again_when_it_has_recovered,
           a_new_backend_catches_up_although_its_first_connections_were_short)
