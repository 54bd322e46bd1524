// Packets that need no flow: later fragments, which follow a stored decision, and those that ingress has set aside.
#include "hostagent/core/path/resolve/chain.h"
#include "hostagent/core/path/resolve/moves.h"
#include "hostagent/core/path/resolve/plain.h"
#include "hostagent/core/path/resolve/resolve.h"
#include "hostagent/core/path/resolve/routed.h"
#include "hostagent/core/path/resolve/whole.h"

#include "hostagent/core/path/packet/read_only.h"

static void follow_inbound(const struct agent *a, const struct packet *p, struct decision *d)
{
	if (p->stored.way == FRAGMENT_SENT_ON) {
		chain_follow(a, p, d);
		return;
	}
	d->dip = p->stored.addr;
	const uint16_t port = agent_config_lookup_dip(a->config, d->dip);
	const bool is_as_is = p->origin == FROM_MUX && p->stored.way == FRAGMENT_AS_IT_IS;
	d->by = is_as_is ? BY_WHOLE : BY_FRAGMENT;
	const struct agent_whole *w =
		is_as_is && port != AGENT_NO_PORT ? whole_on_interface(a, port, packet_dst(p), p->ip.is_ip6) : nullptr;
	d->vip = w != nullptr ? w->vip : p->ip.dst;
	if (port == AGENT_NO_PORT || (is_as_is && w == nullptr))
		decide_drop(d, DROP_NOT_FOR_US);
	else if (p->origin == FROM_NETWORK)
		decide_to_vm(d, port, REWRITE_NONE, COUNT_PLAIN_IN);
	else
		decide_to_vm(d, port, p->stored.way == FRAGMENT_TRANSLATED ? REWRITE_ADDRESS : REWRITE_NONE, COUNT_INBOUND);
}

static void follow_outbound(const struct agent *a, const struct packet *p, struct decision *d)
{
	if (routed_forward(a, p, d))
		return;
	if (p->stored.way == FRAGMENT_SENT_ON) {
		if (packet_network(a, p) == nullptr || !routed_send(a, p, d))
			decide_drop(d, DROP_FRAGMENT);
		return;
	}
	if (p->stored.way == FRAGMENT_AS_IT_IS) {
		(void)(whole_send_as_is(a, p, d) || plain_send(a, p, d));
		return;
	}
	d->vip = p->stored.addr;
	d->id = p->stored.id;
	d->notes |= NOTE_NEW_ID;
	decide_forward(a, p, d, REWRITE_ADDRESS, COUNT_OUTBOUND);
}

void resolve_special(const struct agent *a, const struct packet *p, struct decision *d)
{
	switch (p->kind) {
	case PACKET_LATER_FRAGMENT:
		if (packet_is_from_tunnel(p) && routed_deliver(a, p, d))
			break;
		if (p->origin == FROM_NEIGHBOR) {
			plain_deliver(a, p, d);
			break;
		}
		d->by = BY_FRAGMENT;
		d->notes |= NOTE_LATER_FRAGMENT;
		(p->origin == FROM_VM ? follow_outbound : follow_inbound)(a, p, d);
		break;
	case PACKET_MOVED_AWAY: moves_send_on(a, p, d); break;
	case PACKET_MOVED_HERE: moves_restore(p, d); break;
	case PACKET_TOO_BIG: decide_too_big(a, p, d, a->uplink_mtu); break;
	case PACKET_UNCUT: decide_as_is(d, AGENT_CUT); break;
	case PACKET_FLOW:
	case PACKET_FRAGMENT:
	case PACKET_ERROR:
	case PACKET_OTHER:
	case PACKET_HOST:
	case PACKET_ARP:
	case PACKET_ND:
	case PACKET_DHCP:
	case PACKET_GATEWAY_ECHO:
	case PACKET_HEALTH_PROBE:
	case PACKET_MUX_PROBE:
	case PACKET_VRRP:
	case PACKET_FASTPATH:
	case PACKET_INVALID:
	default: decide_drop(d, p->status); break;
	}
}
