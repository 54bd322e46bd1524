// The resolvers of a VM's packets. Their order is at the end of the file.
#include "common/packet/icmp.h"
#include "common/packet/sctp.h"
#include "hostagent/core/path/conntrack/failover.h"
#include "hostagent/core/path/conntrack/idle_resets.h"
#include "hostagent/core/path/conntrack/opening.h"
#include "hostagent/core/path/resolve/adoption.h"
#include "hostagent/core/path/resolve/other_port.h"
#include "hostagent/core/path/resolve/plain.h"
#include "hostagent/core/path/resolve/recovered.h"
#include "hostagent/core/path/resolve/resolve.h"
#include "hostagent/core/path/resolve/routed.h"
#include "hostagent/core/path/resolve/self_call.h"
#include "hostagent/core/path/resolve/whole.h"

#include "hostagent/core/path/packet/read_only.h"

static HOT_PATH bool route(const struct agent *a, const struct packet *p, struct decision *d)
{
	return __builtin_expect(packet_network(a, p) != nullptr, 0) && routed_send(a, p, d);
}

// ---- A known flow ----

COLD_PATH static bool aborted_flow(const struct agent *a, const struct packet *p, struct decision *d)
{
	d->flow_op = OP_ABORTED;
	if ((p->ip.tcp_flags & TCP_RST) == 0)
		return decide_drop(d, DROP_FAILOVER_CLOSED);
	return decide_forward(a, p, d, REWRITE_FLOW, COUNT_OUTBOUND);
}

static HOT_PATH bool known_flow(const struct agent *a, const struct packet *p, struct decision *d)
{
	const struct flow_entry *flow = d->flow;
	if (tcp_is_syn(p->ip.tcp_flags) && flow_state_is_over(flow_entry_state(flow))) {
		decide_stale(d, NOTE_REPLACED); // the VM itself connects, from a port that it used or served before
		return false;
	}
	if (addr_ref_equal(flow->vip, flow->dip)) {
		d->flow_op = OP_TOUCH;
		return route(a, p, d) || plain_send_tracked(a, p, d);
	}
	d->by = BY_FLOW;
	if (__builtin_expect(flow_entry_is_aborted(flow), 0))
		return aborted_flow(a, p, d);
	if (failover_is_muted(a, flow)) {
		d->flow_op = OP_SEE; // without the flow, later datagrams might leave from another address
		return decide_drop(d, DROP_BACKEND_PASSIVE);
	}
	if (idle_resets_is_answer(p, flow)) {
		d->flow_op = OP_TOUCH;
		if (!flow_idles_want_reset(&a->config->idles, flow->vip))
			return decide_drop(d, DROP_NONE);
		d->flow_op = OP_IDLE_RESET;
		return decide_to_vm(d, p->port, REWRITE_RESET, COUNT_NOTHING);
	}
	d->flow_op = OP_FOLLOW;
	return decide_forward(a, p, d, REWRITE_FLOW, COUNT_OUTBOUND);
}

// Says the error that nobody takes such packets there?
static bool is_refusal(const uint8_t *frame, const struct parsed *ip)
{
	const struct icmp_header *icmp = (const struct icmp_header *)(frame + ip->l4_off);
	if (!ip->is_ip6)
		return icmp->type == ICMP_UNREACHABLE &&
		       (icmp->code == ICMP_PORT_UNREACHABLE || icmp->code == ICMP_PROTOCOL_UNREACHABLE);
	return (icmp->type == ICMP6_UNREACHABLE && icmp->code == ICMP6_PORT_UNREACHABLE) ||
	       (icmp->type == ICMP6_PARAMETER_PROBLEM && icmp->code == ICMP6_UNKNOWN_NEXT_HEADER);
}

// The keys of errors and of as_is replies do not name their sender.
static bool is_own_flow(const struct agent *a, const struct packet *p, const struct flow_entry *flow)
{
	return flow != nullptr && agent_config_lookup_dip(a->config, flow->dip) == p->port;
}

static const struct flow_entry *tagged_flow(const struct agent *a, struct flow_key key, struct addr_ref vip,
                                            struct addr_ref dip)
{
	key.addrs = key.addrs >> 32 << 32 | flow_sender_tag(vip, dip).value;
	return flow_of_key(a, key);
}

const struct flow_entry *resolve_leased_flow(const struct agent *a, const struct packet *p)
{
	const bool is_error = p->kind == PACKET_ERROR;
	const struct flow_key key =
		is_error ? error_key(p->frame, &p->error, FLOW_REPLY) : packet_key(p->frame, &p->ip, FLOW_REPLY);
	const struct addr_ref vip = is_error ? p->error.dst : p->ip.src;
	const struct agent_config *c = a->config;
	for (uint32_t i = c->dips_of_port[p->port][p->ip.is_ip6]; i != 0; i = c->dips[i - 1].next_of_port) {
		const struct flow_entry *flow = tagged_flow(a, key, vip, c->dips[i - 1].ref);
		if (is_own_flow(a, p, flow) && addr_ref_equal(flow->vip, vip))
			return flow;
	}
	return nullptr;
}

// From the VM, about a packet that it received: to that packet's sender.
COLD_PATH static bool known_error(const struct agent *a, const struct packet *p, struct decision *d)
{
	if (!is_own_flow(a, p, d->flow) && a->flows.n_as_is != 0)
		d->flow = resolve_leased_flow(a, p);
	if (!is_own_flow(a, p, d->flow) || addr_ref_equal(d->flow->vip, d->flow->dip)) {
		d->flow = nullptr;
		d->hash = packet_hash(a, p);
		return false;
	}
	d->by = BY_FLOW;
	if (is_refusal(p->frame, &p->ip)) {
		if (other_port_refusal(a, p, d))
			return true;
		d->flow_op = OP_REFUSED;
	} else if (packet_icmp(p)->type == (p->ip.is_ip6 ? ICMP6_UNREACHABLE : ICMP_UNREACHABLE) &&
	           (p->ip.is_ip6 || packet_icmp(p)->code != ICMP_FRAGMENTATION_NEEDED)) {
		d->flow_op = OP_REJECTED;
	}
	return decide_forward(a, p, d, REWRITE_ERROR, COUNT_ERROR);
}

// ---- SNAT: nothing of a SNATed DIP reaches the outside but with a leased port ----

// d->tuple and d->hash are those of the packet.
static HOT_PATH bool lease_port(const struct agent *a, const struct packet *p, struct decision *d)
{
	if (moves_await_flows(a, p->dip, MOVE_WAIT_EARLY))
		return decide_drop(d, DROP_MOVE_PENDING);
	d->walls = walls_are_concerned(a, p, p->port) ? WALLS_OUT : 0;
	if (agent_read_snat(a) == nullptr)
		return decide_drop(d, DROP_SNAT_EXHAUSTED);
	opening_decide(d, flow_state_begun(p->ip.protocol, d->tuple.remote_port) | FLOW_IS_SNAT, OPENS_SNAT);
	d->flow_op = OP_OPEN_SNAT;
	d->hashes[FLOW_REPLY] = d->hash;
	return decide_forward(a, p, d, REWRITE_FLOW, COUNT_OUTBOUND);
}

// SCTP has ports in flows of SNAT only, so each of its packets comes here. Other protocols cannot share an address; nor can fragments of
// SCTP, whose checksum covers the whole.
COLD_PATH static bool lease_other(const struct agent *a, const struct packet *p, struct decision *d)
{
	if (!sctp_has_ports(&p->ip) || packet_is_piece(p))
		return decide_refusal(p, d, DROP_SNAT_UNSUPPORTED);
	d->tuple.dip_port = sctp_header_of(p->frame, &p->ip)->src_port;
	d->tuple.remote_port = sctp_header_of(p->frame, &p->ip)->dst_port;
	if (d->tuple.dip_port == 0 || d->tuple.remote_port == 0) // no packet has them (RFC 9260 section 3.1)
		return decide_drop(d, DROP_SNAT_UNSUPPORTED);
	const struct flow_key key = flow_tuple_key(&d->tuple, FLOW_REPLY);
	d->hash = flow_table_hash(&a->flows, &key);
	d->flow = flow_of_key(a, key);
	if (d->flow == nullptr)
		return lease_port(a, p, d);
	d->flow_op = OP_TOUCH;
	return decide_forward(a, p, d, REWRITE_FLOW, COUNT_OUTBOUND);
}

static bool drop_keyless(const struct packet *p, struct decision *d)
{
	const bool is_error = p->status == DROP_NONE && icmp_kind_of(p->frame, &p->ip) == ICMP_KIND_ERROR;
	return decide_drop(d, is_error ? DROP_ICMP_UNKNOWN : DROP_SNAT_UNSUPPORTED);
}

static HOT_PATH bool may_begin(const struct packet *p)
{
	return p->ip.protocol != IP_PROTO_TCP || tcp_is_syn(p->ip.tcp_flags);
}

static bool refuse_unknown(const struct agent *a, const struct packet *p, struct decision *d)
{
	return moves_await_flows(a, p->dip, MOVE_WAIT_LATE) ? decide_drop(d, DROP_MOVE_PENDING)
	                                                    : decide_refusal(p, d, DROP_SNAT_NO_FLOW);
}

static HOT_PATH bool source_nat(const struct agent *a, const struct packet *p, struct decision *d)
{
	d->policy = packet_snat(a, p);
	if (d->policy == nullptr)
		return false;
	if (plain_send_direct(a, p, d))
		return true;
	d->by = BY_SNAT;
	if (p->kind != PACKET_FLOW)
		return drop_keyless(p, d);
	if (packet_is_to_martian(p))
		return decide_drop(d, DROP_BAD_DESTINATION);
	packet_put_tuple(p, FLOW_REPLY, &d->tuple);
	if (!packet_has_ports(&p->ip) && !packet_is_icmp(&p->ip))
		return lease_other(a, p, d);
	return may_begin(p) ? lease_port(a, p, d) : refuse_unknown(a, p, d);
}

// Replies to a VIP always pass a mux, so destinations inside the data centre need a leased port, too.
static bool source_nat_as_is(const struct agent *a, const struct packet *p, struct decision *d)
{
	const struct agent_source *source = agent_config_source_at(a->config, p->port, p->ip.src);
	if (source == nullptr)
		return false;
	d->by = BY_SNAT;
	d->policy = &source->share;
	if (p->kind != PACKET_FLOW)
		return drop_keyless(p, d);
	packet_put_tuple(p, FLOW_REPLY, &d->tuple);
	d->tuple.dip = d->dip = source->share.dip;
	d->tuple.as_is = true;
	if (!packet_has_ports(&p->ip) && !packet_is_icmp(&p->ip))
		return decide_refusal(p, d, DROP_SNAT_UNSUPPORTED);
	if (!may_begin(p)) // from an endpoint's port it gets no RST, since the client may yet restore the flow
		return !agent_config_allows_flow(a->config, &d->tuple, false) && refuse_unknown(a, p, d);
	if (decision_spares(d, tagged_flow(a, packet_key(p->frame, &p->ip, FLOW_REPLY), p->ip.src, d->dip)) != nullptr)
		return decide_drop(d, DROP_FLOW_CONFLICT);
	lease_port(a, p, d);
	if (p->port == a->config->machine_port) // no wall evaluates a connection that a server begins
		d->walls = 0;
	return true;
}

// ---- The order ----

static HOT_PATH bool of_connection(const struct agent *a, const struct packet *p, struct decision *d)
{
	if (d->flow != nullptr && known_flow(a, p, d))
		return true;
	if (tcp_is_syn(p->ip.tcp_flags))
		return false;
	if (p->ip.protocol == IP_PROTO_UDP && a->config->services.n > 0 && other_port_follow(a, p, d))
		return true;
	if (a->has_self_calls && self_call_reply(p, d, self_call_flow_of_reply(a, p)))
		return true;
	if (a->has_open_queries && recovered_resolve(a, p, d))
		return true;
	return adoption_is_possible(a, p) && !packet_is_routed(a, p) && adoption_resolve(a, p, d);
}

// Unless the VM has the whole VIP, it may send from it only within an as_is flow.
APART static bool from_vip(const struct agent *a, const struct packet *p, struct decision *d)
{
	if (packet_network(a, p) != nullptr && routed_forward(a, p, d))
		return true;
	if (!is_own_flow(a, p, d->flow) && a->flows.n_as_is != 0 && p->kind <= PACKET_ERROR)
		d->flow = resolve_leased_flow(a, p);
	if (is_own_flow(a, p, d->flow) && flow_entry_is_as_is(d->flow)) {
		d->dip = d->flow->dip;
		if (p->kind == PACKET_FLOW ? known_flow(a, p, d) : known_error(a, p, d))
			return true;
	}
	d->flow = nullptr;
	if (a->has_open_queries && recovered_resolve(a, p, d))
		return true;
	if (!network_allows_destination(a, p, packet_src(p)))
		return decide_drop(d, DROP_OUTSIDE_NETWORK);
	return whole_send_as_is(a, p, d) || adoption_resolve_as_is(a, p, d) || source_nat_as_is(a, p, d) ||
	       decide_drop(d, DROP_SPOOFED_SOURCE);
}

void resolve_outbound(const struct agent *a, const struct packet *p, struct decision *d)
{
	if (packet_is_from_vip(p) && from_vip(a, p, d))
		return;
	if (p->kind == PACKET_FLOW ? of_connection(a, p, d) : p->kind == PACKET_ERROR && known_error(a, p, d))
		return;
	(void)(route(a, p, d) || source_nat(a, p, d) || plain_send(a, p, d));
}
