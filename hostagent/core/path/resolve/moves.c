#include "hostagent/core/path/resolve/moves.h"

#include "hostagent/core/path/resolve/chain.h"
#include "hostagent/core/path/resolve/routed.h"

#include "hostagent/core/path/packet/read_only.h"

static uint8_t hops_left(const struct packet *p)
{
	return p->ip.is_ip6 ? ((const struct ip6_header *)(p->frame + ETH_BYTES))->hop_limit : packet_ip4(p)->ttl;
}

void moves_send_on(const struct agent *a, const struct packet *p, struct decision *d)
{
	const bool is_plain = packet_has_outer(p) || !packet_is_nodes_tunnel(a, p);
	const uint32_t most = a->uplink_mtu - (is_plain ? (p->ip.is_ip6 ? ENCAP6_BYTES : ENCAP_BYTES) : 0u);
	const bool fits = p->ip.l3_bytes <= most;
	d->by = BY_MOVE;
	d->hash = packet_hash(a, p);
	if (addr_ref_is_none(p->move->host[p->ip.is_ip6])) {
		decide_drop(d, DROP_NO_NEXT_HOP);
	} else if (packet_has_outer(p)) {
		routed_refuse_moved(a, p, d, most);
	} else if (p->segment_bytes != 0 || (!fits && is_plain && packet_may_be_fragmented(p))) {
		decide_as_is(d, AGENT_CUT);
		d->mtu = p->segment_bytes != 0 ? 0 : (uint16_t)most;
	} else if (!fits && is_plain) {
		chain_refuse_too_big(p, d, most);
	} else if (!fits || hops_left(p) <= 1) {
		decide_drop(d, fits ? DROP_MOVE_LOOP : DROP_TOO_BIG);
	} else {
		d->action = ACTION_TO_UPLINK;
		d->rewrite = REWRITE_MOVED_AWAY;
		d->traffic = COUNT_MOVED_AWAY;
		d->notes |= NOTE_MOVE;
	}
}

// A host that expects the VM sends nothing back: the other one has yielded, and the claim is about to end.
void moves_restore(const struct packet *p, struct decision *d)
{
	d->by = BY_MOVE;
	d->notes |= NOTE_MOVE;
	if (packet_end(p) == p->ip.l4_off) { // moves_write_tunnel_probe
		decide_drop(d, DROP_NONE);
	} else if (p->move->is_incoming) {
		decide_drop(d, DROP_VM_NOT_READY);
	} else {
		d->rewrite = REWRITE_MOVED_HERE;
		d->traffic = COUNT_MOVED_HERE;
		decide_again(d, FROM_NETWORK, p->move->dip);
	}
}

bool moves_resolve_outside(const struct agent *a, const struct packet *p, struct decision *d)
{
	if (d->flow == nullptr || p->status != DROP_NONE || !moves_is_away(a, d->flow->dip))
		return p->port == AGENT_NO_PORT && decide_drop(d, DROP_NOT_FOR_US);
	d->by = BY_MOVE;
	d->flow_op = p->kind == PACKET_FLOW ? OP_SEE : OP_NONE;
	d->rewrite = REWRITE_ENCAP;
	decide_again(d, FROM_NETWORK, d->flow->dip);
	return true;
}
