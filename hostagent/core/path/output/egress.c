#include "hostagent/core/path/output/egress.h"

#include "hostagent/core/path/conntrack/metering.h"
#include "hostagent/core/path/packet/addresses.h"

// What a VM sends from a VIP on its interface counts for that VIP's DIP, and what it routes for the route's `via`.
static void note_sender_as_is(const struct agent *a, const uint8_t *frame, uint32_t len, struct sender *sender)
{
	const bool is_ip6 = len >= ETH_BYTES + IP6_BYTES && frame_ether_type(frame) == be16_from(ETHER_IP6);
	if (len < ETH_BYTES + IP4_BYTES)
		return;
	const uint8_t *src = frame + ETH_BYTES + (is_ip6 ? 8 : 12);
	const struct agent_whole *w = whole_on_interface(a, sender->port, src, is_ip6);
	struct addr_ref dip = w != nullptr ? w->dip : as_is_sender(a, sender->port, src, is_ip6);
	if (addr_ref_is_none(dip))
		dip = routes_find_router(a, sender->port, src, is_ip6);
	if (!addr_ref_is_none(dip))
		sender->dip = dip;
}

bool egress_is_limited(const struct agent *a, const struct agent_packet *packets, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		if (a->config->has_egress_limit[packets[i].port])
			return true;
	return false;
}

static HOT_PATH struct sender sender_of(const struct agent *a, const struct agent_packet *p)
{
	const uint32_t len = p->len & ~AGENT_LARGE;
	struct sender sender = { .port = p->port };
	if (len >= ETH_BYTES + IP6_BYTES && frame_ether_type(p->frame) == be16_from(ETHER_IP6))
		sender.dip = agent_lookup_handle(a, ((const struct ip6_header *)(p->frame + ETH_BYTES))->src);
	else if (len >= ETH_BYTES + IP4_BYTES)
		sender.dip = addr_ref_of_ip4(((const struct ip4_header *)(p->frame + ETH_BYTES))->src);
	if ((whole_any(a) || as_is_any(a) || a->config->n_networks > 0) &&
	    agent_config_lookup_dip(a->config, sender.dip) != p->port)
		note_sender_as_is(a, p->frame, len, &sender);
	return sender;
}

struct sender egress_sender_of(const struct agent *a, const struct agent_packet *p)
{
	return sender_of(a, p);
}

uint32_t egress_note_senders(const struct agent *a, const struct agent_packet *packets, uint32_t n,
                             struct sender *ret_senders)
{
	const bool *has_limit = a->config->has_egress_limit;
	uint32_t n_senders = 0;
#pragma GCC unroll 4
	for (uint32_t i = 0; i < n; i++)
		if (__builtin_expect(has_limit[packets[i].port], 0))
			ret_senders[n_senders++].packet = (uint16_t)i;
	for (struct sender *s = ret_senders; s != ret_senders + n_senders; s++) {
		s->dip = sender_of(a, &packets[s->packet]).dip;
		s->port = packets[s->packet].port;
	}
	return n_senders;
}

static bool leaves_vm(const struct agent_packet *p, uint16_t port)
{
	return p->verdict == AGENT_TO_UPLINK || (p->verdict == AGENT_TO_VM && p->port != port) ||
	       (p->verdict == AGENT_HAND_OVER && p->reason == DROP_NONE);
}

void egress_limit(struct agent *a, struct agent_packet *packets, uint32_t n, const struct sender *senders)
{
	for (uint32_t i = 0; i < n; i++) {
		struct agent_packet *p = &packets[senders[i].packet];
		if (!leaves_vm(p, senders[i].port))
			continue;
		const struct dip_wall *d = walls_find_dip(a->config->walls, senders[i].dip);
		const uint32_t n_packets = p->segment_bytes != 0 ? p->in.n_packets : 1;
		const uint32_t n_bytes = p->len - ETH_BYTES + (n_packets > 1 ? (n_packets - 1) * p->in.header_bytes : 0);
		const struct shaper_request request = { .lane =
			                                        shaper_lane_of(senders[i].port, addr_ref_is_ip6(senders[i].dip)),
			                                    .prices = { d->packet_price, d->bits_price },
			                                    .n_packets = n_packets,
			                                    .n_bytes = n_bytes };
		if (shaper_pass(&a->shaper, &request, a->now))
			continue;
		const enum drop_reason reason = shaper_refusal(&a->shaper, request.lane);
		if (reason == DROP_NONE) {
			p->hold_slot = (uint16_t)(1 + request.lane);
			continue;
		}
		p->verdict = AGENT_DROP;
		p->reason = reason;
		counter_add(&a->counters.drops[reason], n_packets);
		metering_on_egress_dropped(a, senders[i].port);
	}
}
