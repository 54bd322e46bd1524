// An errand is done whole or not at all, and its sender knows which.
#include "tests/support/suite.h"

#include <pthread.h>

#include "common/dpdk/cross_thread_call.h"

enum { N_ERRANDS = 2000, LONG_US = 60000000 };

static struct dpdk_errands errands;
static struct dpdk_poller poller = { .wake_fd = -1 };
static atomic_bool is_stopping;

static void *work(void *unused)
{
	while (!atomic_load(&is_stopping))
		dpdk_errands_take(&errands);
	return NULL;
}

static void count(void *user)
{
	++*(uint32_t *)user;
}

START_TEST(what_no_worker_takes_in_time_is_never_done)
{
	uint32_t n = 0;
	ck_assert(!dpdk_errands_run(&errands, &poller, 1000, count, &n));
	dpdk_errands_take(&errands);
	ck_assert_uint_eq(n, 0);
}
END_TEST

// Without patience the sender gives up before, while or after the worker takes it.
START_TEST(the_sender_knows_what_was_done)
{
	pthread_t worker;
	uint32_t n_done = 0, n_known = 0;
	ck_assert_int_eq(pthread_create(&worker, NULL, work, NULL), 0);
	for (uint32_t i = 0; i < N_ERRANDS; i++) {
		const bool is_patient = i % 100 == 0;
		const bool is_done = dpdk_errands_run(&errands, &poller, is_patient ? LONG_US : 0, count, &n_done);
		n_known += is_done;
		ck_assert((is_done || !is_patient) && n_known == n_done);
	}
	atomic_store(&is_stopping, true);
	pthread_join(worker, NULL);
}
END_TEST

SUITE_MAIN("errands", what_no_worker_takes_in_time_is_never_done, the_sender_knows_what_was_done)
