// A stream that never pauses: its packets wait once, until those before them have come by the muxes (fastpath.h).
#include "hostagent/core/path/fastpath/fastpath.h"
#include "hostagent/core/path/packet/frame.h"

static bool is_time_to_wait(const struct agent *a, const struct fastpath_flow *d)
{
	const struct fastpath_stream *s = &a->fastpath->stream;
	uint32_t now_ms = a->fastpath->now_ms;
	bool is_stream = d->state == FASTPATH_AGREED && d->n_in_a_row >= FASTPATH_STREAM_PACKETS;
	return is_stream && now_ms - d->sent_ms <= FASTPATH_GAP_MS && s->is_possible && s->n_held == 0 &&
	       !mono_is_before(a->now, s->not_before);
}

bool fastpath_hold(struct agent *a, const struct packet *p, uint32_t len, const struct flow_entry *flow)
{
	struct fastpath_stream *s = &a->fastpath->stream;
	struct fastpath_flow *d = fastpath_flow_of(a, flow);
	if (packet_is_piece(p))
		return false;
	if (is_time_to_wait(a, d)) {
		d->state = FASTPATH_WAITING;
		s->flow = (uint32_t)(flow - a->flows.entries);
	}
	if (d->state != FASTPATH_WAITING)
		return false;
	s->n_held += 1 + len / FASTPATH_HELD_BYTES;
	counter_add(&a->counters.fastpath_held, p->n_packets);
	return true;
}

bool agent_release_stream(struct agent *a)
{
	struct fastpath *f = a->fastpath;
	if (f == nullptr || f->stream.n_held == 0)
		return false;
	struct flow_entry *flow = &a->flows.entries[f->stream.flow];
	struct fastpath_flow *d = fastpath_flow_of(a, flow);
	bool is_over = !flow_entry_has_fastpath(flow) || d->state != FASTPATH_WAITING;
	bool is_full = f->stream.n_held > FASTPATH_HOLD_PACKETS - AGENT_BURST;
	if (!is_over && !is_full && f->now_ms - d->sent_ms <= FASTPATH_GAP_MS)
		return false;
	f->stream.n_held = 0;
	if (!is_over && is_full) {
		d->state = FASTPATH_AGREED;
		d->n_in_a_row = 0;
		f->stream.not_before = mono_add_us(a->now, FASTPATH_TOO_FAST_MS * 1000ull);
	} else if (!is_over) {
		fastpath_go_direct(a, flow);
	}
	return true;
}
