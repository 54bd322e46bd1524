#include "hostagent/core/path/resolve/whole.h"

#include "common/packet/icmp.h"
#include "common/packet/ip_layout.h"
#include "hostagent/core/path/conntrack/opening.h"
#include "hostagent/core/path/fastpath/fastpath.h"

#include "hostagent/core/path/packet/read_only.h"

// ---- In ----

// As the mux decides it.
static bool is_for_endpoint(const struct packet *p, const struct agent_whole *w)
{
	if (w->rules == nullptr)
		return false;
	if (p->kind == PACKET_ERROR)
		return whole_has_endpoint(w, p->error.protocol, be16_to(p->error.src_port));
	return whole_has_endpoint(w, p->ip.protocol, be16_to(p->ip.dst_port));
}

// An error may come from any router, so it counts as sent by the other end of the packet inside.
static bool is_let_in(const struct packet *p, const struct agent_whole *w)
{
	const bool is_error = p->kind == PACKET_ERROR;
	if (w->rules == nullptr || w->rules->access == nullptr)
		return true;
	if (p->ip.is_ip6)
		return access_list_allows6(w->rules->access, is_error ? icmp_error_dst6(p->frame, &p->error) : packet_src(p));
	return access_list_allows4(w->rules->access, addr_ref_ip4(is_error ? p->error.dst : p->ip.src));
}

// An error counts as sent by the other end of the packet that it quotes, whether a flow could have that packet or not.
// The Internet could otherwise forge errors about the connections between members. A subnet may hide the router.
static bool passes_border(const struct agent *a, const struct packet *p, const struct agent_whole *w)
{
	const struct agent_network *n = a->config->network_of_port[w->port];
	if (n == nullptr || packet_has_ports(&p->ip))
		return network_allows_client(a, p, w->port);
	const uint8_t *packet = p->frame + p->ip.l3_off;
	const struct ip_layout layout = ip_layout_read(packet, p->ip.l3_bytes);
	const uint32_t quote_off = ip_layout_quote_off(&layout, packet, p->ip.l3_bytes);
	if (quote_off == 0)
		return network_allows_client(a, p, w->port);
	const uint8_t *quoted_dst = packet + quote_off + layout.addrs_off + layout.addr_bytes;
	return !agent_config_is_in_networks(a->config, packet_src(p), p->ip.is_ip6) &&
	       network_allows_vip(a->config, n, packet_dst(p), quoted_dst, p->ip.is_ip6);
}

bool whole_rules_pass(const struct packet *p, const struct agent_whole *w)
{
	return !is_for_endpoint(p, w) && is_let_in(p, w);
}

// A flow of the same client port to the same port of the VM, direct or by way of an endpoint, would take the VM's
// answers. No other client port can be shown without a flow.
static void clear_way_back(const struct agent *a, const struct packet *p, struct decision *d)
{
	const bool begins = p->ip.protocol == IP_PROTO_UDP || tcp_is_syn(p->ip.tcp_flags);
	if (!begins && p->ip.protocol == IP_PROTO_TCP)
		return;
	const struct flow_entry *old = flow_of_key(a, packet_reply_key(p, d->dip, p->ip.dst_port));
	if (old != nullptr && (flow_entry_is_direct(old) || (begins && flow_entry_is_balanced(old))))
		(void)opening_displaces(a, d, old, CLAIM_LATEST);
}

// False: the packet gets no flow, and goes on like one from the outside.
static bool remember_client(const struct agent *a, const struct packet *p, struct decision *d,
                            const struct agent_whole *w)
{
	const bool is_echo = packet_is_icmp_of_kind(p, ICMP_KIND_ECHO);
	if (!is_echo && (!packet_may_have_flow(p) || (p->ip.tcp_flags & TCP_RST) != 0))
		return false;
	d->tuple = packet_tuple(p, FLOW_INBOUND);
	d->tuple.vip = d->tuple.dip = w->dip;
	if (is_echo)
		d->tuple.remote_port = packet_icmp(p)->id;
	if (walls_are_concerned(a, p, w->port) && walls_evaluate(a->config, &d->tuple, FLOW_INBOUND) != DROP_NONE) {
		d->walls = WALLS_IN; // the filter refuses it, since it is no reply to anything that the VM sent from its DIP
		return true;
	}
	d->tuple.vip = w->vip;
	const struct flow_entry *pinged = is_echo ? flow_of_tuple(a, &d->tuple, FLOW_INBOUND) : nullptr;
	if (pinged != nullptr) {
		d->flow = pinged;
		d->flow_op = OP_SEE;
		return true;
	}
	const enum flow_state state =
		is_echo ? FLOW_PINGED : flow_state_first(p->ip.protocol, FLOW_INBOUND, p->ip.tcp_flags);
	if (!opening_plan(a, d, CLAIM_LATEST, state, OPENS_TRACKED))
		return false;
	d->flow_op = OP_TRY_OPEN;
	return true;
}

bool whole_deliver(const struct agent *a, const struct packet *p, struct decision *d)
{
	const struct agent_whole *w = whole_of_receiver(a, p);
	if (w == nullptr || (p->kind == PACKET_FRAGMENT ? !whole_takes_any_fragment(a, p, w) : is_for_endpoint(p, w)))
		return false;
	d->by = BY_WHOLE;
	d->dip = w->dip;
	d->vip = w->vip;
	if (!agent_owns_port(a, w->port)) // the mux has not heard yet that the VIP has another VM
		return decide_hand_over(d, a->config->shard_of_port[w->port], FROM_MUX, w->dip, be16_to(p->mark));
	if (packet_is_from_martian(p))
		return decide_drop(d, DROP_BAD_SOURCE);
	if (packet_is_from_prober(a, p)) // the VM's firewall lets that in
		return decide_drop(d, DROP_PROBE_NOT_LOCAL);
	if (!passes_border(a, p, w))
		return decide_drop(d, DROP_OUTSIDE_NETWORK);
	if (!is_let_in(p, w))
		return decide_drop(d, DROP_ACCESS_DENIED);
	if (whole_needs_flow(a, p, w) && remember_client(a, p, d, w))
		return decide_to_vm(d, w->port, REWRITE_ADDRESS, COUNT_INBOUND);
	if (!w->as_is && dip_flows_has_any(&a->dip_flows, w->dip))
		clear_way_back(a, p, d);
	d->walls = walls_are_concerned(a, p, w->port) ? WALLS_TRACK : 0;
	return decide_to_vm(d, w->port, w->as_is ? REWRITE_NONE : REWRITE_ADDRESS, COUNT_INBOUND);
}

// ---- Out ----

const struct agent_whole *whole_find_peer(const struct agent *a, const struct packet *p, const struct agent_whole *w)
{
	const struct agent_whole *peer = whole_of_vip(a, packet_dst(p), p->ip.is_ip6);
	if (peer == nullptr || packet_is_piece(p))
		return nullptr;
	const bool is_itself =
		addr_ref_equal(peer->vip, w->vip) && (peer->rules == nullptr || peer->rules->n_endpoints == 0);
	if (!is_itself && !(w->is_peer && peer->is_peer))
		return nullptr;
	const bool is_ip6 = addr_ref_is_ip6(agent_config_tunnel_dst(a->config, peer->dip));
	const bool fits = peer->port != AGENT_NO_PORT || packet_fits(p, fastpath_most_bytes(a, is_ip6));
	return fits && agent_has_family(a, is_ip6) ? peer : nullptr;
}

bool whole_send(const struct agent *a, const struct packet *p, struct decision *d, const struct agent_whole *w)
{
	const enum rewrite rewrite = p->as_is != nullptr ? REWRITE_NONE : REWRITE_ADDRESS;
	const struct agent_whole *peer = whole_find_peer(a, p, w);
	d->by = BY_WHOLE;
	d->vip = w->vip;
	if (peer == nullptr)
		return decide_forward(a, p, d, rewrite, COUNT_OUTBOUND);
	const struct addr_ref way = agent_config_tunnel_dst(a->config, peer->dip);
	d->rewrite = (uint8_t)rewrite;
	d->traffic = COUNT_FASTPATH;
	if (peer->port != AGENT_NO_PORT)
		decide_again(d, FROM_MUX, peer->dip);
	else
		decide_tunnel(d, way, addr_ref_is_ip6(way) ? agent_addr6(a, way) : nullptr, FASTPATH_MARK);
	return true;
}

bool whole_send_echo_reply(const struct agent *a, const struct packet *p, struct decision *d)
{
	if (!packet_is_icmp_of_kind(p, ICMP_KIND_ECHO_REPLY))
		return false;
	struct flow_key key = flow_key_make(p->ip.src, p->ip.dst, 0, packet_icmp(p)->id, p->ip.protocol, FLOW_REPLY);
	key.remote6 = packet_remote6(p->frame, &p->ip, FLOW_REPLY);
	const struct flow_entry *flow = flow_of_key(a, key);
	if (flow == nullptr || !whole_has_flow(a, flow))
		return false;
	d->by = BY_WHOLE;
	d->vip = flow->vip;
	return decide_forward(a, p, d, REWRITE_ADDRESS, COUNT_OUTBOUND);
}

bool whole_send_as_is(const struct agent *a, const struct packet *p, struct decision *d)
{
	if (p->as_is == nullptr)
		return false;
	d->flow = nullptr;
	d->walls = walls_are_concerned(a, p, p->port) ? WALLS_TRACK : 0;
	return whole_send(a, p, d, p->as_is);
}
