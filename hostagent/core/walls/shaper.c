#include "hostagent/core/walls/shaper.h"

#include <stddef.h>

#include "common/base/allowance.h"
#include "common/base/check.h"

static uint64_t later(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

static struct shaper_times cost_of(const struct shaper_lane *l, uint32_t n_packets, uint32_t n_bytes)
{
	return (struct shaper_times){ l->prices.packets * n_packets, allowance_bytes(l->prices.bits, n_bytes) };
}

// A packet that one limit refuses takes nothing of the other.
static bool charge(struct shaper_lane *l, struct shaper_times cost, struct mono_time now)
{
	const uint64_t time = allowance_time(now.us);
	const uint64_t burst = allowance_time(SHAPER_BURST_US);
	struct shaper_times tat = l->tat;
	if (!allowance_take(&tat.packets, cost.packets, time, burst) || !allowance_take(&tat.bits, cost.bits, time, burst))
		return false;
	l->tat = tat;
	return true;
}

// A large frame that takes longer than a burst would exceed the limit if it passed whole, and stall the lane afterwards.
static bool must_be_cut(const struct shaper *s, const struct shaper_request *request, struct shaper_times cost)
{
	return s->has_queues && request->n_packets > 1 && later(cost.packets, cost.bits) > allowance_time(SHAPER_BURST_US);
}

bool shaper_pass(struct shaper *s, const struct shaper_request *request, struct mono_time now)
{
	struct shaper_lane *l = &s->lanes[request->lane];
	if (request->prices.packets == 0 && request->prices.bits == 0)
		return true;
	l->prices = request->prices;
	const struct shaper_times cost = cost_of(l, request->n_packets, request->n_bytes);
	if (l->n == 0 && !mono_is_before(now, l->closed_until) && !must_be_cut(s, request, cost) && charge(l, cost, now))
		return true;
	l->closed_until = mono_add_us(now, 1);
	return false;
}

enum drop_reason shaper_refusal(const struct shaper *s, uint16_t lane)
{
	const struct shaper_lane *l = &s->lanes[lane];
	const uint64_t most = allowance_time(l->n < SHAPER_PACKETS_MIN ? SHAPER_DELAY_MAX_US : SHAPER_DELAY_US);
	if (s->has_queues && l->n < SHAPER_PACKETS - s->n && later(l->backlog.packets, l->backlog.bits) < most)
		return DROP_NONE;
	const bool is_by_packets =
		l->prices.bits == 0 || l->tat.packets + l->backlog.packets > l->tat.bits + l->backlog.bits;
	return is_by_packets ? DROP_OVER_DIP_PPS : DROP_OVER_DIP_BPS;
}

void shaper_put(struct shaper *s, struct shaper_frame frame, uint32_t n_bytes)
{
	CHECK(s->n < SHAPER_PACKETS);
	struct shaper_lane *l = &s->lanes[frame.lane];
	const uint16_t at = s->free != 0 ? s->free : ++s->n_used;
	s->free = s->frames[at].next;
	frame.cost = cost_of(l, 1, n_bytes);
	s->frames[at] = frame;
	if (l->n == 0) {
		l->first = at;
		s->busy[s->n_busy++] = frame.lane;
		s->due = mono_from_us(0);
	} else {
		s->frames[l->last].next = at;
	}
	l->last = at;
	l->backlog.packets += frame.cost.packets;
	l->backlog.bits += frame.cost.bits;
	l->n++;
	s->n++;
}

static struct shaper_frame pop(struct shaper *s, struct shaper_lane *l)
{
	const struct shaper_frame frame = s->frames[l->first];
	s->frames[l->first] = (struct shaper_frame){ .next = s->free };
	s->free = l->first;
	l->first = frame.next;
	l->backlog.packets -= frame.cost.packets;
	l->backlog.bits -= frame.cost.bits;
	l->n--;
	s->n--;
	return frame;
}

uint32_t shaper_take(struct shaper *s, struct mono_time now, struct shaper_frame *ret_frames, uint32_t n)
{
	uint32_t n_taken = 0;
	uint64_t first_tat = UINT64_MAX;
	if (mono_is_before(now, s->due))
		return 0;
	for (uint32_t i = 0; i < s->n_busy;) {
		struct shaper_lane *l = &s->lanes[s->busy[i]];
		const struct shaper_frame *first = &s->frames[l->first];
		if (n_taken == n)
			return n;
		if (first->frame == nullptr) {
			(void)pop(s, l);
		} else if (charge(l, first->cost, now)) {
			ret_frames[n_taken++] = pop(s, l);
		} else {
			const uint64_t tat = later(l->tat.packets, l->tat.bits);
			first_tat = tat < first_tat ? tat : first_tat;
			i++;
		}
		if (l->n == 0)
			s->busy[i] = s->busy[--s->n_busy];
	}
	s->due = mono_from_us(((first_tat - 1) >> ALLOWANCE_SHIFT) + 1 - SHAPER_BURST_US);
	return n_taken;
}

void *shaper_cancel_next(struct shaper *s, const bool *port_is_open, uint32_t *cursor)
{
	while (*cursor < s->n_used) {
		struct shaper_frame *f = &s->frames[++*cursor];
		void *frame = f->frame;
		if (frame == nullptr ||
		    (port_is_open[shaper_port_of(f->lane)] && (f->to >= SHAPER_LANES / 2 || port_is_open[f->to])))
			continue;
		f->frame = nullptr;
		return frame;
	}
	return nullptr;
}
