#include "hostagent/dpdk/shards/inbox.h"

#include "common/base/memory.h"

struct inbox *inbox_create(uint32_t n_shards)
{
	struct inbox *box = memory_aligned(64, sizeof *box + n_shards * sizeof *box->rings);
	if (box == nullptr)
		return nullptr;
	box->n_shards = n_shards;
	box->reserve = INBOX_RESERVE / (n_shards - 1);
	return box;
}

// The order of the loads keeps the result from being negative.
static uint32_t count_buffers(const struct inbox_ring *r)
{
	const uint32_t n_taken = atomic_load_explicit(&r->buffers_taken, memory_order_acquire);
	return atomic_load_explicit(&r->buffers_put, memory_order_relaxed) - n_taken;
}

bool inbox_is_behind(const struct inbox *box, uint32_t from)
{
	return count_buffers(&box->rings[from]) >= box->reserve;
}

static bool is_full(const struct inbox *box)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < box->n_shards; i++)
		n += count_buffers(&box->rings[i]);
	return n >= INBOX_BUFFERS;
}

// Each hand-off has a buffer, so a ring with room for buffers has a free place.
bool inbox_put(struct inbox *box, uint32_t from, struct handoff handoff)
{
	struct inbox_ring *r = &box->rings[from];
	if (inbox_is_behind(box, from) && is_full(box))
		return false;
	r->handoffs[r->n_put++ % INBOX_BUFFERS] = handoff;
	const uint32_t n_buffers = atomic_load_explicit(&r->buffers_put, memory_order_relaxed) + handoff.n_buffers;
	atomic_store_explicit(&r->buffers_put, n_buffers, memory_order_relaxed);
	return true;
}

// This and inbox_sleep each store before they load, sequentially consistent, so one of them sees the other.
bool inbox_publish(struct inbox *box, uint32_t from)
{
	atomic_store(&box->rings[from].n_published, box->rings[from].n_put);
	return atomic_load(&box->is_asleep) && atomic_exchange(&box->is_asleep, false);
}

uint32_t inbox_take(struct inbox *box, uint32_t from, struct handoff *ret_handoffs, uint32_t max)
{
	struct inbox_ring *r = &box->rings[from];
	const uint32_t n_there = atomic_load_explicit(&r->n_published, memory_order_acquire) - r->n_taken;
	const uint32_t n = n_there < max ? n_there : max;
	if (n == 0)
		return 0;
	uint32_t n_buffers = atomic_load_explicit(&r->buffers_taken, memory_order_relaxed);
	for (uint32_t i = 0; i < n; i++) {
		ret_handoffs[i] = r->handoffs[(r->n_taken + i) % INBOX_BUFFERS];
		n_buffers += ret_handoffs[i].n_buffers;
	}
	r->n_taken += n;
	atomic_store_explicit(&r->buffers_taken, n_buffers, memory_order_release);
	return n;
}

bool inbox_sleep(struct inbox *box)
{
	atomic_store(&box->is_asleep, true);
	for (uint32_t i = 0; i < box->n_shards; i++) {
		if (atomic_load(&box->rings[i].n_published) != box->rings[i].n_taken) {
			inbox_wake(box);
			return false;
		}
	}
	return true;
}

void inbox_wake(struct inbox *box)
{
	atomic_store_explicit(&box->is_asleep, false, memory_order_relaxed);
}
