#include "common/dpdk/large_frames.h"

#include "common/dpdk/frame_port.h"

// ---- cutting

bool large_cut_begin(struct large_cut *c, const struct rte_mbuf *frame, const struct rte_mempool *pool)
{
	*c = (struct large_cut){ .part = frame };
	const uint32_t room = rte_pktmbuf_data_room_size((struct rte_mempool *)pool) - RTE_PKTMBUF_HEADROOM;
	if (!segments_begin(&c->segments, rte_pktmbuf_mtod(frame, const uint8_t *), frame->data_len, frame->pkt_len,
	                    frame->tso_segsz) ||
	    segments_packet_bytes_max(&c->segments) > room) {
		c->segments.n_left = 0;
		return false;
	}
	c->part_off = c->segments.headers_bytes;
	return true;
}

// The payload of one packet, from as many buffers as it lies in.
static void copy_payload(struct large_cut *c, uint8_t *packet)
{
	uint32_t n_missing;
	while ((n_missing = segments_missing(&c->segments)) > 0) {
		uint32_t n = c->part->data_len - c->part_off;
		if (n == 0) {
			c->part = c->part->next;
			c->part_off = 0;
			continue;
		}
		n = n < n_missing ? n : n_missing;
		segments_copy(&c->segments, packet, rte_pktmbuf_mtod_offset(c->part, const uint8_t *, c->part_off), n);
		c->part_off += n;
	}
}

uint16_t large_cut_next(struct large_cut *c, struct rte_mempool *pool, struct rte_mbuf **packets, uint16_t n)
{
	uint16_t n_made = 0;
	for (; n_made < n && c->segments.n_left > 0; n_made++) {
		struct rte_mbuf *m = rte_pktmbuf_alloc(pool);
		if (m == nullptr)
			break;
		uint8_t *packet = rte_pktmbuf_mtod(m, uint8_t *);
		copy_payload(c, packet);
		m->data_len = (uint16_t)segments_end(&c->segments, packet);
		m->pkt_len = m->data_len;
		packets[n_made] = m;
	}
	return n_made;
}

bool large_frame_is_in_tunnel(const struct rte_mbuf *frame)
{
	struct segments s;
	return segments_begin(&s, rte_pktmbuf_mtod(frame, const uint8_t *), frame->data_len, frame->pkt_len,
	                      frame->tso_segsz) &&
	       s.outer_off != 0;
}

// ---- merging

// A shorter frame is an ACK or a whole message, so it is not read unless it may end a merge.
#define MERGE_LEAST_BYTES 100

// The latest frame of a flow, to which the next ones may be added.
struct merging {
	struct merged merged;
	struct rte_mbuf *first;
	struct rte_mbuf *last;
};

struct merge_burst {
	struct merging flows[MERGE_FLOWS];
	uint32_t n_flows;
	uint32_t n_evicted;
};

static void finish(struct merging *g)
{
	if (g->merged.n_packets == 1)
		return;
	merged_end(&g->merged);
	g->first->ol_flags |= RTE_MBUF_F_TX_TCP_SEG;
	g->first->tso_segsz = g->merged.first.payload_bytes;
}

static void finish_all(struct merge_burst *b)
{
	for (uint32_t i = 0; i < b->n_flows; i++)
		finish(&b->flows[i]);
	b->n_flows = 0;
}

static void append(struct merging *g, struct rte_mbuf *m, const struct segment *s)
{
	rte_pktmbuf_adj(m, s->headers_bytes);
	g->last->next = m;
	g->last = m;
	g->first->nb_segs++;
	g->first->pkt_len += m->data_len;
}

// Where a flow begins that has no place yet: the one that has been there for longest gives way.
static struct merging *take_place(struct merge_burst *b)
{
	return &b->flows[b->n_flows < MERGE_FLOWS ? b->n_flows : b->n_evicted++ % MERGE_FLOWS];
}

// Is the frame part of one before it by now?
static bool merge_frame(struct merge_burst *b, struct rte_mbuf *m, const struct segment *s)
{
	enum merge_verdict verdict = MERGE_OTHER_FLOW;
	struct merging *g = nullptr;
	for (uint32_t i = 0; i < b->n_flows && verdict == MERGE_OTHER_FLOW; i++) {
		g = &b->flows[i];
		verdict = merged_take(&g->merged, s);
	}
	if (verdict == MERGE_TAKEN) {
		append(g, m, s);
		return true;
	}
	if (s->kind != SEGMENT_PLAIN || segment_is_last(s)) // no later frame can join it
		return false;
	if (verdict == MERGE_OTHER_FLOW)
		g = take_place(b);
	if (g == &b->flows[b->n_flows])
		b->n_flows++;
	else
		finish(g);
	merged_begin(&g->merged, s);
	g->first = m;
	g->last = m;
	return false;
}

uint16_t large_frames_merge(struct rte_mbuf **frames, uint16_t n)
{
	struct merge_burst burst = { .n_flows = 0 };
	uint16_t n_left = 0;
	if (n == 1)
		return 1;
	for (uint16_t i = 0; i < n; i++) {
		struct rte_mbuf *m = frames[i];
		if (burst.n_flows == 0 && m->pkt_len < MERGE_LEAST_BYTES) {
			frames[n_left++] = m;
			continue;
		}
		struct segment s = segment_read(rte_pktmbuf_mtod(m, uint8_t *), m->pkt_len);
		s.is_checked = (m->ol_flags & FRAME_IS_CHECKED) != 0;
		if (frame_is_large(m) && s.kind == SEGMENT_PLAIN)
			s.kind = SEGMENT_ALONE;
		if (s.kind == SEGMENT_UNREADABLE)
			finish_all(&burst);
		if (s.kind == SEGMENT_NONE || s.kind == SEGMENT_UNREADABLE || !merge_frame(&burst, m, &s))
			frames[n_left++] = m;
	}
	finish_all(&burst);
	return n_left;
}
