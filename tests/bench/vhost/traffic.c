#include "tests/bench/vhost/traffic.h"

#include <time.h>

enum { NS_PER_US = 1000, NS_PER_MS = 1000000 };
enum { LAST_FRAMES_US = 20 }; // the worker has taken them, and needs the CPU to deliver them
enum { AWAY_US = 50 }; // a longer pause of the sender is not made up for
enum { SPIN_BATCH = 256 };

static uint64_t now_ns(void)
{
	struct timespec t;
	clock_gettime(CLOCK_MONOTONIC, &t);
	return (uint64_t)t.tv_sec * 1000 * NS_PER_MS + (uint64_t)t.tv_nsec;
}

static uint64_t ms_from_now(uint32_t ms)
{
	return now_ns() + (uint64_t)ms * NS_PER_MS;
}

static uint32_t least(uint32_t a, uint32_t b)
{
	return a < b ? a : b;
}

static void send_packets(struct traffic *t, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++) {
		nic_put(t->source, &t->packets[t->next_idx]);
		t->next_idx = t->next_idx + 1 < t->n_packets ? t->next_idx + 1 : 0;
	}
	if (n > 0)
		nic_flush(t->source);
}

static void receive_packets(struct traffic *t)
{
	for (uint32_t i = 0; i < t->n_sinks; i++)
		nic_receive(t->sinks[i], &t->arrived);
}

static void receive_until(struct traffic *t, uint64_t end_ns)
{
	while (now_ns() < end_ns)
		receive_packets(t);
}

// The packets under way must also fit into a sink's ring, which is as large as the source's.
static uint32_t count_room(const struct traffic *t, uint32_t n_sent)
{
	const uint32_t n_free = nic_count_free(t->source);
	const uint32_t n_most = (n_free + nic_count_waiting(t->source)) * 15 / 16;
	const uint32_t n_under_way = n_sent - least(n_sent, t->arrived.n);
	return least(n_free, n_most - least(n_most, n_under_way));
}

static void yield_to_worker(struct traffic *t, bool has_more, uint32_t timeout_ms)
{
	const uint32_t n_waiting = nic_count_waiting(t->source);
	if (n_waiting > 0)
		nic_await_taken(t->source, has_more ? n_waiting / 4 : 0, (int)timeout_ms);
	else
		nanosleep(&(struct timespec){ .tv_nsec = (long)LAST_FRAMES_US * NS_PER_US }, NULL);
}

void traffic_saturate(struct traffic *t, uint32_t n, bool shares_cpu, uint32_t timeout_ms)
{
	const uint64_t end_ns = ms_from_now(timeout_ms);
	for (uint32_t n_sent = 0; t->arrived.n < n && now_ns() < end_ns; receive_packets(t)) {
		const uint32_t n_room = count_room(t, n_sent);
		uint32_t n_now = least(n - n_sent, n_room);
		if (!shares_cpu) // whole batches keep the sender off the cache lines that the worker reads
			n_now = n_room < SPIN_BATCH ? 0 : least(n_now, SPIN_BATCH);
		send_packets(t, n_now);
		n_sent += n_now;
		if (shares_cpu)
			yield_to_worker(t, n_sent < n, timeout_ms);
	}
}

uint64_t traffic_time_packet(struct traffic *t, uint32_t silence_ms, uint32_t timeout_ms)
{
	receive_until(t, ms_from_now(silence_ms));
	const uint64_t end_ns = ms_from_now(timeout_ms);
	const uint64_t sent_ns = now_ns();
	send_packets(t, 1);
	while (t->arrived.n == 0 && now_ns() < end_ns)
		receive_packets(t);
	return now_ns() - sent_ns;
}

uint32_t traffic_count_overflow(struct traffic *t, uint32_t silence_ms, uint32_t n, uint32_t ring_size,
                                uint32_t timeout_ms)
{
	uint32_t n_lost = 0;
	uint64_t due_ns = ms_from_now(silence_ms);
	for (uint32_t i = 0; i < n; i++) {
		receive_until(t, due_ns);
		if (nic_count_waiting(t->source) < ring_size)
			send_packets(t, 1);
		else
			n_lost++;
		const uint64_t at_ns = now_ns();
		due_ns = at_ns > due_ns + (uint64_t)AWAY_US * NS_PER_US ? at_ns : due_ns + NS_PER_US;
	}
	for (const uint64_t end_ns = ms_from_now(timeout_ms); t->arrived.n < n - n_lost && now_ns() < end_ns;)
		receive_packets(t);
	return n_lost;
}
