#include "mux/dpdk/captured.h"

#include "common/io/os/clock.h"
#include "mux/core/path/vip_ping.h"
#include "mux/core/tables/family.h"

static_assert(CAPTURE_BURST >= BURST_MAX, "a note for each");

static void note(struct capture_tap *t, uint32_t i, const struct rte_mbuf *m)
{
	capture_note(t, i, rte_pktmbuf_mtod(m, const uint8_t *), m->data_len, m->pkt_len);
}

// What leaves without a tunnel is the mux's own answer to the packet.
static bool is_forwarded(const struct mux_frame *f)
{
	const uint8_t *ip = f->data + ETH_BYTES;
	const bool is_ip6 = frame_ether_type(f->data) == be16_from(ETHER_IP6);
	return ip_protocol_is_tunnel(is_ip6 ? ((const struct ip6_header *)ip)->next_header
	                                    : ((const struct ip4_header *)ip)->protocol);
}

static struct capture_outcome outcome_of(const struct mux_frame *f)
{
	struct capture_outcome o = { .verdict = CAPTURE_TO_NODE, .reason = (enum drop_reason)f->reason };
	switch ((enum mux_verdict)f->verdict) {
	case MUX_DROP: o.verdict = CAPTURE_DROPPED; break;
	case MUX_TO_UPLINK:
		o.verdict = is_forwarded(f) ? CAPTURE_SENT : CAPTURE_ANSWERED;
		o.frame = f->data;
		o.n_bytes = f->len;
		break;
	case MUX_HELD: o.verdict = CAPTURE_HELD; break;
	case MUX_TO_TAP:
	case MUX_CONSUMED: break;
	}
	return o;
}

// Returns true if the frame leaves in a tunnel to the via or the locator of the filter's DIP, which no header names.
static bool is_sent_to_dip(const struct capture_tap *t, const struct mux_tables *tables, const struct mux_frame *f)
{
	struct capture_headers left;
	struct ip_addr addr;
	if (tables == nullptr || (t->filter.conditions & CAPTURE_DIP) == 0 || f->verdict != MUX_TO_UPLINK)
		return false;
	memcpy(addr.bytes, t->filter.dip, sizeof addr.bytes);
	const struct addr_ref dip = family_lookup(tables->handles, &addr);
	capture_read_headers(f->data, f->len, &left);
	if (addr_ref_is_none(dip) || capture_tunnel(&left) == nullptr)
		return false;
	addr_handles_expand(tables->handles, vias_way_to(&tables->vias, dip), addr.bytes);
	return memcmp(capture_tunnel(&left)->dst, addr.bytes, sizeof addr.bytes) == 0;
}

void captured_process(struct capture_tap *t, struct mux_worker *w, const struct mux_tables *tables,
                      struct rte_mbuf **mbufs, uint16_t n, struct burst_out *out)
{
	struct mux_frame frames[BURST_MAX];
	bool is_ping[BURST_MAX];
	t->time_us = clock_us(CLOCK_REALTIME);
	for (uint16_t i = 0; i < n; i++) {
		note(t, i, mbufs[i]);
		is_ping[i] = vip_ping_is_ours(tables, rte_pktmbuf_mtod(mbufs[i], const uint8_t *), mbufs[i]->data_len);
	}
	burst_read_frames(frames, mbufs, n);
	mux_pipeline_burst(w, tables, frames, n);
	for (uint16_t i = 0; i < n; i++) {
		const struct capture_outcome o = outcome_of(&frames[i]);
		if (is_sent_to_dip(t, tables, &frames[i]))
			t->notes[i].found |= CAPTURE_DIP;
		if (!is_ping[i])
			capture_settle(t, i, CAPTURED_UPLINK, &o);
	}
	burst_sort(frames, mbufs, n, out);
}

void captured_drop(struct capture_tap *t, struct rte_mbuf *const *mbufs, uint32_t n, enum drop_reason reason)
{
	const struct capture_outcome o = { .verdict = CAPTURE_DROPPED, .reason = reason };
	t->time_us = clock_us(CLOCK_REALTIME);
	for (uint32_t i = 0; i < n; i++) {
		note(t, 0, mbufs[i]);
		capture_settle(t, 0, CAPTURED_UPLINK, &o);
	}
}

uint32_t captured_let_in(struct capture_tap *t, struct gate *g, struct mux_worker *w, const struct mux_tables *tables,
                         struct rte_mbuf *const *mbufs, uint32_t n, struct rte_mbuf **ret_in,
                         struct rte_mbuf **ret_refused)
{
	uint32_t n_in = 0;
	for (uint32_t i = 0; i < n; i++) {
		struct rte_mbuf *m = mbufs[i];
		const enum drop_reason reason = gate_ask(g, w, tables, rte_pktmbuf_mtod(m, const uint8_t *), m->data_len);
		if (reason == DROP_NONE) {
			ret_in[n_in++] = m;
			continue;
		}
		captured_drop(t, &m, 1, reason);
		ret_refused[i - n_in] = m;
	}
	return n_in;
}
