// Intrusive queues and timers. All 0 is an empty queue, an unqueued link, or a stopped timer.
#pragma once

#include "common/base/mono.h"
#include "common/base/paged_array.h"

#define SYNC_OWNER(pointer, type, member) ((type *)(void *)((char *)(pointer)-offsetof(type, member)))

struct sync_link {
	struct sync_queue *queue;
	struct sync_link *prev;
	struct sync_link *next;
};

struct sync_queue {
	uint32_t n;
	struct sync_link *first;
	struct sync_link *last;
};

static inline void sync_queue_remove(struct sync_link *l)
{
	struct sync_queue *q = l->queue;
	if (q == nullptr)
		return;
	*(l->prev != nullptr ? &l->prev->next : &q->first) = l->next;
	*(l->next != nullptr ? &l->next->prev : &q->last) = l->prev;
	q->n--;
	*l = (struct sync_link){};
}

// Appends the link to the queue, and removes it from any other. A link that is already in this queue keeps its place.
static inline void sync_queue_append(struct sync_queue *q, struct sync_link *l)
{
	if (l->queue == q)
		return;
	sync_queue_remove(l);
	*l = (struct sync_link){ .queue = q, .prev = q->last };
	*(q->last != nullptr ? &q->last->next : &q->first) = l;
	q->last = l;
	q->n++;
}

static inline void sync_queue_prepend(struct sync_queue *q, struct sync_link *l)
{
	sync_queue_remove(l);
	*l = (struct sync_link){ .queue = q, .next = q->first };
	*(q->first != nullptr ? &q->first->prev : &q->last) = l;
	q->first = l;
	q->n++;
}

struct sync_timer {
	struct mono_time due;
	uint64_t serial; // orders timers of the same time; 0: stopped
};

struct sync_timers {
	struct paged_array running;
	uint64_t last_serial;
};

static inline int sync_timer_compare(const void *key, const void *item)
{
	const struct sync_timer *a = key;
	const struct sync_timer *b = *(void *const *)item;
	if (a->due.us != b->due.us)
		return a->due.us < b->due.us ? -1 : 1;
	return (a->serial > b->serial) - (a->serial < b->serial);
}

static inline bool sync_timer_is_running(const struct sync_timer *t)
{
	return t->serial != 0;
}

static inline void sync_timer_stop(struct sync_timers *all, struct sync_timer *t)
{
	void *found;
	if (sync_timer_is_running(t))
		paged_array_remove(&all->running, paged_array_find(&all->running, t, sync_timer_compare, &found));
	t->serial = 0;
}

NODISCARD static inline int sync_timer_start(struct sync_timers *all, struct sync_timer *t, struct mono_time due)
{
	void *found;
	sync_timer_stop(all, t);
	*t = (struct sync_timer){ due, ++all->last_serial };
	const int code =
		paged_array_insert(&all->running, paged_array_find(&all->running, t, sync_timer_compare, &found), t);
	if (code != 0)
		t->serial = 0;
	return code;
}

static inline uint64_t sync_timers_due_us(const struct sync_timers *all)
{
	return all->running.n > 0 ? ((const struct sync_timer *)paged_array_at(&all->running, 0))->due.us : UINT64_MAX;
}

// Stops and returns a timer that is due, or returns NULL if none is.
static inline struct sync_timer *sync_timers_take(struct sync_timers *all, struct mono_time now)
{
	if (sync_timers_due_us(all) > now.us)
		return nullptr;
	struct sync_timer *t = paged_array_at(&all->running, 0);
	sync_timer_stop(all, t);
	return t;
}

#define SYNC_BACKOFF_FIRST_US 125000ULL
#define SYNC_BACKOFF_SHORT_US 4000000ULL // the most after an outage
#define SYNC_BACKOFF_LONG_US 32000000ULL // the most after a refusal

static inline uint64_t sync_backoff_us(uint32_t n_failures, uint64_t max_us)
{
	return n_failures < 16 && SYNC_BACKOFF_FIRST_US << n_failures < max_us ? SYNC_BACKOFF_FIRST_US << n_failures
	                                                                       : max_us;
}
