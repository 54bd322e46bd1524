#include "hostagent/core/walls/fair_queue.h"

#include <stddef.h>

#include "common/base/check.h"

void fair_queue_put(struct fair_queue *q, uint16_t sender, struct fair_frame frame)
{
	CHECK(q->n_buffers <= FAIR_QUEUE_BUFFERS && frame.n_buffers > 0);
	struct fair_sender *s = &q->senders[sender];
	const uint16_t at = q->free != 0 ? q->free : ++q->n_used;
	q->free = q->frames[at].next;
	q->frames[at] = frame;
	if (s->n_buffers == 0) {
		s->first = at;
		s->start = s->start > q->level ? s->start : q->level;
		q->waiting[q->n_waiting++] = sender;
	} else {
		q->frames[s->last].next = at;
	}
	s->last = at;
	s->n_buffers += frame.n_buffers;
	q->n_buffers += frame.n_buffers;
}

// The oldest frame of the i-th sender that waits.
static struct fair_frame take(struct fair_queue *q, uint32_t i)
{
	struct fair_sender *s = &q->senders[q->waiting[i]];
	const struct fair_frame frame = q->frames[s->first];
	q->frames[s->first].next = q->free;
	q->free = s->first;
	s->first = frame.next;
	s->n_buffers -= frame.n_buffers;
	q->n_buffers -= frame.n_buffers;
	if (s->n_buffers == 0)
		q->waiting[i] = q->waiting[--q->n_waiting];
	return frame;
}

void *fair_queue_evict(struct fair_queue *q, uint32_t most_buffers)
{
	uint32_t longest = 0;
	if (q->n_buffers <= most_buffers)
		return nullptr;
	for (uint32_t i = 1; i < q->n_waiting; i++)
		if (q->senders[q->waiting[i]].n_buffers > q->senders[q->waiting[longest]].n_buffers)
			longest = i;
	return take(q, longest).frame;
}

static uint32_t find_next(const struct fair_queue *q)
{
	uint32_t next = 0;
	for (uint32_t i = 1; i < q->n_waiting; i++)
		if (q->senders[q->waiting[i]].start < q->senders[q->waiting[next]].start)
			next = i;
	return next;
}

void *fair_queue_peek(const struct fair_queue *q)
{
	return q->n_waiting == 0 ? nullptr : q->frames[q->senders[q->waiting[find_next(q)]].first].frame;
}

void fair_queue_pop(struct fair_queue *q)
{
	const uint32_t next = find_next(q);
	struct fair_sender *s = &q->senders[q->waiting[next]];
	q->level = s->start;
	s->start += take(q, next).n_bytes;
}
