#include "hostagent/core/path/lookup/lookup.h"

#include "hostagent/core/path/resolve/whole.h"

// May a packet of this VM be a translated flow's?
static bool may_have_flow(const struct agent *a, const struct packet *p)
{
	return dip_flows_read(&a->dip_flows, p->dip) > 0 || packet_snat(a, p) != nullptr ||
	       (a->has_outside_remotes[p->port][p->ip.is_ip6] && whole_of_sender(a, p) != nullptr) ||
	       (agent_config_has_service(a->config, p->dip) && !packet_is_to_cluster(a, p));
}

// A datagram is tracked only if it must be translated or evaluated. One for a VM of this host is tracked once on each
// shard, for the walls of both.
static bool is_tracked(const struct agent *a, const struct packet *p)
{
	if (p->origin == FROM_MUX)
		return !whole_takes_any_fragment(a, p, whole_of_receiver(a, p));
	if (p->origin != FROM_VM)
		return (p->origin == FROM_NETWORK || a->shard.n_hops > 0) &&
		       (walls_are_concerned(a, p, p->port) || packet_is_from_outside(a, p));
	if (packet_is_routed(a, p)) // a fragment that must be cut for the tunnel comes again, in pieces
		return packet_fits(p, routes_mtu(a, p->ip.is_ip6)) || !packet_may_be_fragmented(p);
	const uint16_t to = agent_config_lookup_dip(a->config, p->peer);
	return walls_are_concerned(a, p, p->port) || (to != AGENT_NO_PORT && a->config->has_walls[to]) ||
	       (p->as_is == nullptr && (packet_is_from_vip(p) || may_have_flow(a, p)));
}

// All of the TCP header must be there, as in a whole packet (parse.h): a way that cuts it does not exist (RFC 791 section 3.2).
static enum drop_reason check_tcp(const uint8_t *frame, const struct parsed *ip)
{
	const struct tcp_header *tcp = (const struct tcp_header *)(frame + ip->l4_off);
	uint32_t header_bytes = (uint32_t)(tcp->data_offset >> 4) * 4u;
	uint32_t l4_bytes = (uint32_t)ip->l3_off + ip->l3_bytes - ip->l4_off;
	return header_bytes < sizeof *tcp || header_bytes > l4_bytes ? DROP_L4_LENGTH : DROP_NONE;
}

static enum drop_reason read_first(const struct agent *a, struct packet *p)
{
	fragment_read_ports(p->frame, &p->ip);
	const bool has_key = !packet_is_icmp(&p->ip) || packet_read_echo(a, p) || p->origin != FROM_VM;
	p->kind = has_key ? PACKET_FLOW : PACKET_OTHER;
	p->hash = packet_hash(a, p);
	if (p->ip.protocol == IP_PROTO_TCP)
		return check_tcp(p->frame, &p->ip);
	return packet_has_l4(&p->ip) ? DROP_NONE : DROP_L4_LENGTH;
}

bool lookup_datagram(struct agent *a, struct packet *p, struct decision *d, struct open_datagram *ret_datagram)
{
	if (!agent_tracks_fragments(a) || !is_tracked(a, p))
		return false;
	if (datagram_take(a, p, d, ret_datagram))
		return true;
	if (p->kind == PACKET_LATER_FRAGMENT)
		return false;
	const enum drop_reason reason = read_first(a, p);
	d->hash = p->as_is != nullptr ? d->hash : p->hash;
	return reason != DROP_NONE && decide_drop(d, reason);
}
