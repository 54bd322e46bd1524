// The rings between shards: their bounds, their order, and that no reader sleeps over a frame.
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>

#include "common/base/memory.h"
#include "hostagent/dpdk/shards/inbox.h"
#include "tests/support/suite.h"

enum { N_PARCELS = 20000 };

static struct inbox *box;
static sem_t wakes;

static uint32_t fill(uint32_t from, uint16_t n_buffers)
{
	uint32_t n = 0;
	while (inbox_put(box, from, (struct handoff){ .n_buffers = n_buffers }))
		n += n_buffers;
	(void)inbox_publish(box, from);
	return n;
}

START_TEST(a_flood_leaves_each_other_sender_its_reserve)
{
	struct handoff handoff;
	box = inbox_create(16);
	ck_assert_uint_eq(fill(1, 8), INBOX_BUFFERS);
	ck_assert_uint_eq(inbox_take(box, 1, &handoff, 1), 1);
	ck_assert_uint_eq(fill(1, 1), 8);
	for (uint32_t from = 2; from < 16; from++)
		ck_assert_uint_eq(fill(from, 1), INBOX_RESERVE / 15);
	memory_free(box);
}
END_TEST

START_TEST(a_sleeping_reader_is_woken_once)
{
	box = inbox_create(2);
	ck_assert(inbox_sleep(box));
	ck_assert(inbox_put(box, 1, (struct handoff){ .n_buffers = 1 }));
	ck_assert(inbox_publish(box, 1));
	ck_assert(!inbox_publish(box, 1));
	ck_assert(!inbox_sleep(box));
	ck_assert(!inbox_publish(box, 1));
	memory_free(box);
}
END_TEST

static void *send_all(void *arg)
{
	const uint32_t from = *(const uint32_t *)arg;
	for (uint32_t i = 0; i < N_PARCELS; i++) {
		while (!inbox_put(box, from, (struct handoff){ .n_buffers = 1, .port = (uint16_t)i }))
			sched_yield();
		if (inbox_publish(box, from))
			sem_post(&wakes);
	}
	return NULL;
}

START_TEST(the_parcels_of_two_threads_all_arrive_in_order)
{
	uint32_t senders[2] = { 0, 1 };
	uint32_t n_got[2] = { 0 };
	uint32_t n_wrong = 0;
	pthread_t threads[2];
	box = inbox_create(3);
	sem_init(&wakes, 0, 0);
	for (uint32_t i = 0; i < 2; i++)
		ck_assert_int_eq(pthread_create(&threads[i], NULL, send_all, &senders[i]), 0);
	while (n_got[0] + n_got[1] < 2 * N_PARCELS) {
		struct handoff handoff;
		if (inbox_sleep(box))
			sem_wait(&wakes);
		inbox_wake(box);
		for (uint32_t i = 0; i < 2; i++)
			while (inbox_take(box, i, &handoff, 1) > 0)
				n_wrong += handoff.port != n_got[i]++;
	}
	for (uint32_t i = 0; i < 2; i++)
		pthread_join(threads[i], NULL);
	ck_assert_uint_eq(n_wrong, 0);
	memory_free(box);
}
END_TEST

SUITE_MAIN("agent inbox", a_flood_leaves_each_other_sender_its_reserve, a_sleeping_reader_is_woken_once,
           the_parcels_of_two_threads_all_arrive_in_order)
