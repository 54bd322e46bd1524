#include "hostagent/core/path/cache/special_flows.h"

#include "common/packet/ethernet.h"
#include "hostagent/core/flows/delivered.h"
#include "hostagent/core/path/cache/record_sync.h"
#include "hostagent/core/path/cache/services.h"
#include "hostagent/core/path/conntrack/flows.h"
#include "hostagent/core/path/conntrack/metering.h"
#include "hostagent/core/path/conntrack/review.h"
#include "hostagent/core/path/filter/filter.h"
#include "hostagent/core/path/ingress/ingress.h"
#include "hostagent/core/path/local/local.h"
#include "hostagent/core/path/lookup/lookup.h"
#include "hostagent/core/path/resolve/resolve.h"

// A packet from the middle of a flow, made from its key.
struct rebuilt_packet {
	struct agent_packet io;
	uint8_t frame[AGENT_HEADERS_BYTES];
};

// Nothing here reads its checksums.
static uint32_t write_frame(uint8_t *frame, const struct cache_key *key, bool is_ip6)
{
	const uint32_t l3_bytes = is_ip6 ? IP6_BYTES : IP4_BYTES;
	const uint32_t l4_bytes = sizeof(struct tcp_header);
	uint8_t *ip = frame + ETH_BYTES;
	if (is_ip6) {
		*(struct ip6_header *)ip = (struct ip6_header){ .version_class_label = ip6_begin(0, 0),
			                                            .payload_length = be16_from((uint16_t)l4_bytes),
			                                            .next_header = (uint8_t)key->protocol,
			                                            .hop_limit = ENCAP_TTL };
		memcpy(ip + offsetof(struct ip6_header, src), key, 2 * IP6_ADDR_BYTES);
	} else {
		*(struct ip4_header *)ip = (struct ip4_header){ .version_ihl = 0x45,
			                                            .total_length = be16_from((uint16_t)(l3_bytes + l4_bytes)),
			                                            .ttl = ENCAP_TTL,
			                                            .protocol = (uint8_t)key->protocol,
			                                            .src = (be32)(key->src[1] >> 32),
			                                            .dst = (be32)(key->dst[1] >> 32) };
	}
	// A datagram gets the same header, with ones for its length and checksum.
	*(struct tcp_header *)(ip + l3_bytes) = (struct tcp_header){ .src_port = (be16)key->ports,
		                                                         .dst_port = (be16)(key->ports >> 16),
		                                                         .seq = UINT32_MAX,
		                                                         .data_offset = (uint8_t)(l4_bytes / 4 << 4),
		                                                         .flags = TCP_ACK };
	return ETH_BYTES + l3_bytes + l4_bytes;
}

// Returns true if the packets for this address come to a VM without a tunnel.
static bool comes_bare(const struct agent *a, const struct cache_entry *e)
{
	const struct addr_ref dst = reach_ref_of(a, e->key.dst);
	const struct agent_whole *w = reach_find_whole(a, e->key.dst);
	if (e->link == 0)
		return false;
	if (w != nullptr)
		return w->is_direct;
	return agent_is_outside(a, dst) || agent_config_lookup_dip(a->config, dst) != AGENT_NO_PORT;
}

// Passes the packet through ingress. A client's packet enters as if a mux had just sent it to the entry's DIP, unless
// it comes without a tunnel. The filters give a machine that is its own client a stand-in address, which the cache does
// not know.
static bool rebuilt_enter(const struct agent *a, const struct cache_dry_run *t, struct rebuilt_packet *ret_packet)
{
	static const struct mac gateway = AGENT_GATEWAY_MAC;
	const struct cache_key *key = &t->entry.key;
	const bool is_ip6 = cache_addr_is_ip6(key->dst);
	const bool is_bare = (t->entry.traits & CACHE_IS_BARE) != 0;
	struct agent_packet *io = &ret_packet->io;
	const struct packet *p = &io->in;
	*io = (struct agent_packet){ .frame = ret_packet->frame,
		                         .len = write_frame(ret_packet->frame, key, is_ip6),
		                         .port = t->cookie.port };
	eth_put(io->frame, is_bare ? &a->settings.uplink_mac : &gateway, &a->config->ports[io->port].mac, is_ip6);
	if (key->action == CACHE_REPLY)
		ingress_vm(a, io);
	else if (is_bare)
		ingress_uplink(a, io);
	else
		ingress_handed(a, io, &(struct handover){ .dip = reach_find_dip(a, key), .origin = FROM_MUX });
	if (p->kind != PACKET_FLOW || local_is_concerned(p))
		return false;
	if (p->origin == FROM_VM) // the edge may give a member's DIP its locator
		return !agent_config_is_in_networks(a->config, packet_dst(p), is_ip6);
	return t->entry.link != 0 || !agent_config_is_machine(a->config, packet_sender(a, p));
}

// Returns true if the stages send the packet between the uplink and this port.
static bool rebuilt_decide(const struct agent *a, const struct packet *p, uint16_t port, struct decision *ret_decision)
{
	struct decision *d = ret_decision;
	decision_begin(d, p);
	d->flow = lookup_flow(a, p);
	resolve(a, p, d);
	filter(a, p, d);
	if (d->reason != DROP_NONE)
		return false;
	return p->origin == FROM_VM ? d->action == ACTION_TO_UPLINK : d->action == ACTION_TO_VM && d->port == port;
}

// Returns true if the agent does nothing for such packets but rewrite and count them. The machine's port carries only
// translated flows.
static bool only_follows(const struct agent *a, const struct packet *p, const struct decision *d, bool is_of_vm)
{
	if ((d->notes & ~(uint32_t)(NOTE_OWN_MAC | NOTE_OUTSIDE)) != 0)
		return false;
	const bool is_translated = d->by == BY_FLOW && d->rewrite == REWRITE_FLOW && d->flow_op == OP_FOLLOW;
	const bool is_only_tracked =
		(d->by == BY_WHOLE || d->by == BY_PLAIN) && d->flow_op == (d->flow != nullptr ? OP_TOUCH : OP_NONE);
	if (!is_translated && !(is_of_vm && is_only_tracked))
		return false;
	if (d->flow == nullptr)
		return true;
	if (flow_entry_has_fastpath(d->flow) ||
	    (is_translated && a->fastpath != nullptr && fastpath_is_allowed(a, d->flow)))
		return false;
	return flow_entry_is_steady(d->flow, packet_direction(p), 0) && !flow_state_is_query(flow_entry_state(d->flow)) &&
	       !flow_review_would_end(a, d->flow);
}

// Returns true if agent_flow_close_entries would close the entry with this key.
static bool is_key_of(const struct agent *a, const struct flow_entry *flow, const struct cache_key *key)
{
	struct cache_key own = agent_flow_cache_key(a, flow, (enum cache_action)key->action);
	return cache_key_equal(&own, key) || (agent_flow_whole_key(a, flow, &own) && cache_key_equal(&own, key));
}

// Fills in the address and the ports that the decision gives to a packet.
static void translate(const struct agent *a, const struct decision *d, struct cache_entry *e)
{
	const bool is_reply = e->key.action == CACHE_REPLY;
	e->ports = e->key.ports;
	memcpy(e->addr, is_reply ? e->key.src : e->key.dst, sizeof e->addr);
	if (d->rewrite == REWRITE_ADDRESS)
		addr_handles_expand(agent_handles(a), is_reply ? d->vip : d->dip, (uint8_t *)e->addr);
	if (d->rewrite != REWRITE_FLOW)
		return;
	CHECK(d->flow != nullptr);
	const struct flow_tuple tuple = flow_entry_tuple(&a->flows, d->flow);
	services_translate(a, &tuple, (enum cache_action)e->key.action, e->addr, &e->ports);
}

// Names the flow, the meter and the counters of the decision's packets.
static void fill_cookie(struct agent *a, const struct decision *d, struct cache_cookie *cookie)
{
	cookie->flow = d->flow != nullptr ? (uint32_t)(d->flow - a->flows.entries) : SPECIAL_NO_FLOW;
	if (d->by == BY_PLAIN) {
		cookie->counted_as = COUNTED_AS_PLAIN;
	} else if (d->by == BY_WHOLE) {
		cookie->counted_as = COUNTED_AS_WHOLE;
		cookie->meter = metering_meter_of_whole(a, d->vip, d->dip);
	} else {
		cookie->counted_as = (d->notes & NOTE_OUTSIDE) != 0 ? COUNTED_AS_OUTSIDE : 0;
		cookie->meter = metering_meter_of(a, d->flow);
	}
}

// Returns true if the backend sees a VIP's client with another port, which the worker or the filters have chosen.
// A flow's first datagram has no record yet, so only a record with its tuple makes the search worth its cost.
static bool has_changed_port(const struct agent *a, const struct flow_entry *flow)
{
	if (!flow_entry_is_balanced(flow))
		return false;
	if (flow_entry_has_shown_port(flow))
		return true;
	if (!agent_config_is_machine(a->config, flow->dip))
		return false;
	const struct shared_tuple tuple = flow_delivered_tuple(&a->flows, flow);
	if (flow_entry_state(flow) == FLOW_UDP_IN && record_table_find(a->records, &tuple) == NO_RECORD)
		return false;
	return record_table_find_port(a->records, &tuple) != tuple.remote_port;
}

void special_flows_on_punt(struct agent *a, const struct flow_entry *flow)
{
	if (!flow_entry_is_steady(flow, FLOW_INBOUND, 0) || !has_changed_port(a, flow))
		return;
	const enum cache_action last = flow_entry_is_steady(flow, FLOW_REPLY, 0) ? CACHE_REPLY : CACHE_UNWRAP;
	for (enum cache_action action = CACHE_UNWRAP; action <= last; action++) {
		const struct cache_key key = agent_flow_cache_key(a, flow, action);
		flow_cache_open_now(a->cache, &key);
	}
}

// The dry run puts a packet from the middle of the flow through the stages that only decide.
enum punt_reason special_flows_decide(struct agent *a, struct cache_dry_run *t)
{
	struct cache_entry *e = &t->entry;
	const bool is_reply = e->key.action == CACHE_REPLY;
	struct rebuilt_packet packet;
	struct decision d;
	if (!is_reply && comes_bare(a, e))
		e->traits |= CACHE_IS_BARE;
	if (!rebuilt_enter(a, t, &packet) || !rebuilt_decide(a, &packet.io.in, t->cookie.port, &d))
		return PUNT_SPECIAL_FLOW;
	if (d.flow != nullptr && flow_entry_state(d.flow) == FLOW_UDP_DOUBTED) // only until the backend's next answer
		return PUNT_FLOW_STATE;
	if (!only_follows(a, &packet.io.in, &d, e->link != 0))
		return PUNT_SPECIAL_FLOW;
	if (d.flow != nullptr && e->link != 0 && !is_key_of(a, d.flow, &e->key))
		return PUNT_SPECIAL_FLOW;
	if (d.flow != nullptr && services_has_permit(a, d.flow))
		return PUNT_FLOW_STATE;
	translate(a, &d, e);
	fill_cookie(a, &d, &t->cookie);
	e->mtu = is_reply ? a->uplink_mtu : reach_mtu(a, t->cookie.port);
	e->traits |= d.flow == nullptr ? CACHE_IS_STATELESS : 0;
	t->outlasts_silence = d.flow != nullptr && has_changed_port(a, d.flow);
	t->is_volatile = d.by != BY_FLOW; // another flow may begin with the same tuple at the VM
	return PUNT_NONE;
}
