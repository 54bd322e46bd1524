#include "hostagent/core/path/resolve/routed.h"

#include "hostagent/core/path/packet/read_only.h"

// The receiver takes no fragments of a tunnel, so the packet is cut before it enters.
static bool resolve_oversized(const struct agent *a, const struct packet *p, struct decision *d)
{
	const uint16_t mtu = routes_mtu(a, p->ip.is_ip6);
	if (!packet_may_be_fragmented(p))
		return decide_too_big(a, p, d, mtu);
	decide_as_is(d, AGENT_CUT);
	if (p->segment_bytes == 0) {
		d->mtu = mtu;
		d->notes |= NOTE_FRAGMENTED;
	}
	return true;
}

static bool send_to(const struct agent *a, const struct packet *p, struct decision *d, const uint8_t *next_hop)
{
	decide_route(a, d, next_hop);
	if (d->port == p->port && next_hop != packet_dst(p)) // the VM would get its own packet back
		return decide_drop(d, DROP_NO_ROUTE);
	if (!packet_fits(p, routes_mtu(a, p->ip.is_ip6)))
		return resolve_oversized(a, p, d);
	d->walls = a->config->has_walls[p->port] ? WALLS_TRACK : 0;
	d->traffic = COUNT_ROUTED_OUT;
	return true;
}

bool routed_send(const struct agent *a, const struct packet *p, struct decision *d)
{
	const uint8_t *next_hop = routes_find_next_hop(a, p);
	return next_hop != nullptr && send_to(a, p, d, next_hop);
}

// Lookup has searched with the foreign address, so a flow that it found is another DIP's.
bool routed_forward(const struct agent *a, const struct packet *p, struct decision *d)
{
	if (!packet_is_forwarded(a, p))
		return false;
	d->flow = nullptr;
	return routed_send(a, p, d) || decide_drop(d, DROP_NO_ROUTE);
}

void routed_answer(const struct agent *a, const struct packet *p, struct decision *d)
{
	struct addr_ref vip;
	if (d->rewrite == REWRITE_ADDRESS)
		vip = d->vip;
	else if (d->rewrite == REWRITE_FLOW || d->rewrite == REWRITE_ERROR)
		vip = decision_opens(d) || d->flow == nullptr ? d->tuple.vip : d->flow->vip;
	else
		return;
	if (!network_vip_needs_route(a, vip, d->dip, packet_dst(p)))
		return;
	if (packet_fits(p, routes_mtu(a, p->ip.is_ip6)))
		decide_route_of_client(a, d, vip, packet_dst(p));
	else
		resolve_oversized(a, p, d);
	if (d->action != ACTION_ROUTE) {
		d->flow_op = OP_NONE;
		d->notes &= ~(uint32_t)NOTE_NEW_ID;
	}
}

bool routed_deliver(const struct agent *a, const struct packet *p, struct decision *d)
{
	const bool has_walls = a->config->has_walls[p->port];
	const bool is_between_members = addr_ref_equal(p->ip.dst, p->dip) && !packet_enters_network(a, p, p->port);
	d->notes |= NOTE_ROUTED_IN;
	if (is_between_members && p->kind != PACKET_LATER_FRAGMENT)
		return false;
	d->by = BY_ROUTE;
	d->flow = nullptr;
	if (has_walls && p->origin != FROM_NEIGHBOR && p->status != DROP_NONE && p->kind != PACKET_FLOW &&
	    p->kind != PACKET_LATER_FRAGMENT)
		return decide_drop(d, p->status);
	d->walls = has_walls ? WALLS_TRACK : 0;
	return decide_to_vm(d, p->port, REWRITE_NONE, COUNT_NOTHING);
}

// The error takes the tunnel back, in the name of the VM that has left.
void routed_refuse_moved(const struct agent *a, const struct packet *p, struct decision *d, uint32_t most)
{
	const uint8_t *sender = p->frame + ETH_BYTES + (p->ip.is_ip6 ? 8 : 12);
	decide_drop(d, DROP_TOO_BIG);
	if (!icmp_may_answer(p->frame, &p->ip))
		return;
	d->dip = p->move->dip;
	decide_route(a, d, sender);
	d->rewrite = REWRITE_TOO_BIG;
	d->mtu = (uint16_t)(most - (p->ip.l3_off - ETH_BYTES));
}
