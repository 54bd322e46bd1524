#include "hostagent/dpdk/captured.h"

#include "common/io/os/clock.h"
#include "hostagent/core/path/network/port.h"
#include "hostagent/core/path/output/egress.h"

static_assert(CAPTURE_BURST >= AGENT_BURST, "a note for each");

// A packet that a VM sends from a VIP has its DIP in no header.
static bool is_sent_by(const struct agent *a, const struct agent_packet *p, const uint8_t dip[IP6_ADDR_BYTES])
{
	uint8_t addr[IP6_ADDR_BYTES];
	if (a->config == nullptr || p->port >= a->config->n_ports)
		return false;
	const struct sender sender = egress_sender_of(a, p);
	if (addr_ref_is_none(sender.dip) || agent_config_lookup_dip(a->config, sender.dip) != p->port)
		return false;
	addr_handles_expand(a->config->handles, sender.dip, addr);
	return memcmp(addr, dip, sizeof addr) == 0;
}

void captured_begin(struct captured *c, const struct agent *a, const struct agent_packet *packets,
                    const struct rte_mbuf *const *mbufs, uint16_t n, uint16_t port)
{
	struct capture_tap *t = c->tap;
	if (c->cutting != 0)
		return; // they were noted as a whole
	const bool is_from_vms = port != CAPTURED_UPLINK && port != CAPTURED_TAP;
	t->time_us = clock_us(CLOCK_REALTIME);
	for (uint16_t i = 0; i < n; i++) {
		const struct rte_mbuf *m = mbufs[i];
		c->from[i] = is_from_vms ? packets[i].port : port;
		const uint32_t n_wanted = capture_tap_looks_at(t);
		const uint32_t n_bytes = m->pkt_len < n_wanted ? m->pkt_len : n_wanted;
		capture_note(t, i, rte_pktmbuf_read(m, 0, n_bytes, capture_tap_copy(t, i)), n_bytes, m->pkt_len);
		if (is_from_vms && (t->filter.conditions & CAPTURE_DIP) != 0 && is_sent_by(a, &packets[i], t->filter.dip))
			t->notes[i].found |= CAPTURE_DIP;
		if (t->notes[i].is_wanted && a->config != nullptr)
			network_port_show(a->config, is_from_vms ? packets[i].port : AGENT_NO_PORT, capture_tap_copy(t, i),
			                  t->notes[i].n_bytes);
	}
}

static void settle(struct captured *c, uint16_t i, const struct capture_outcome *o)
{
	capture_settle(c->tap, i, c->from[i], o);
}

// The frame as it leaves, up to the end of its first buffer.
static void put_frame(struct capture_outcome *o, const struct agent_packet *p, const struct rte_mbuf *m)
{
	const uint8_t *end = rte_pktmbuf_mtod(m, const uint8_t *) + m->data_len;
	o->frame = p->frame;
	o->n_bytes = m->nb_segs == 1 ? p->len : (uint32_t)(end - p->frame);
}

static struct capture_outcome outcome_of(const struct agent_packet *p, const struct rte_mbuf *m)
{
	struct capture_outcome o = { .verdict = CAPTURE_HELD, .reason = p->reason, .port = p->port };
	switch (p->verdict) {
	case AGENT_DROP:
		o.verdict = CAPTURE_DROPPED;
		if (p->reason == DROP_OVER_DIP_PPS || p->reason == DROP_OVER_DIP_BPS)
			put_frame(&o, p, m); // it is translated already, so a filter on its VIP finds it
		break;
	case AGENT_RELAY:
	case AGENT_HAND_OVER:
	case AGENT_TO_UPLINK:
		o.verdict = p->reason != DROP_NONE ? CAPTURE_ANSWERED : CAPTURE_SENT;
		put_frame(&o, p, m);
		break;
	case AGENT_TO_VM:
		o.verdict = p->reason != DROP_NONE ? CAPTURE_ANSWERED : CAPTURE_DELIVERED;
		put_frame(&o, p, m);
		break;
	case AGENT_TO_TAP: o.verdict = CAPTURE_TO_NODE; break;
	case AGENT_HOLD_FRAGMENT:
	case AGENT_HOLD:
	case AGENT_HOLD_STREAM:
	case AGENT_CUT: break;
	}
	return o;
}

// The shard that goes on with a packet notes it, and knows its fate. One from a VM to a VIP is noted by both, as on two hosts: it was translated.
static bool is_noted_later(const struct agent_packet *p)
{
	return p->verdict == AGENT_HAND_OVER &&
	       (p->in.origin != FROM_VM || handover_read(p->frame).origin == FROM_NEIGHBOR);
}

void captured_end(struct captured *c, const struct agent_packet *packets, const struct rte_mbuf *const *mbufs,
                  uint16_t n)
{
	for (uint16_t i = 0; i < n; i++) {
		const struct capture_outcome o = outcome_of(&packets[i], mbufs[i]);
		if (c->cutting != 0) {
			if (!c->is_settled)
				settle(c, (uint16_t)(c->cutting - 1), &o);
			c->is_settled = true;
			return;
		}
		c->large[i] = packets[i].verdict == AGENT_CUT ? mbufs[i] : nullptr;
		if (c->large[i] == nullptr && !is_noted_later(&packets[i]))
			settle(c, i, &o);
	}
}

void captured_begin_cut(struct captured *c, const struct rte_mbuf *large)
{
	c->is_settled = false;
	for (uint16_t i = 0; i < AGENT_BURST && c->cutting == 0; i++)
		if (c->large[i] == large) {
			c->large[i] = nullptr;
			c->cutting = i + 1;
		}
}

void captured_end_cut(struct captured *c)
{
	const struct capture_outcome o = { .verdict = CAPTURE_DROPPED, .reason = DROP_L4_LENGTH };
	if (c->cutting != 0 && !c->is_settled) // no packet could be made of it
		settle(c, (uint16_t)(c->cutting - 1), &o);
	c->cutting = 0;
}
