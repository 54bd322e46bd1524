// From a packet to the key of its flow, and to the flow.
#pragma once

#include "common/packet/martian.h"
#include "hostagent/core/path/packet/packet.h"
#include "hostagent/core/path/state/state.h"

// Parses the IP packet at l3_off with parse_ip4 or parse_ip6.
static inline enum drop_reason frame_parse(const uint8_t *frame, uint32_t len, uint32_t l3_off, bool is_ip6,
                                           struct parsed *ret_ip)
{
	return is_ip6 ? parse_ip6(frame, len, l3_off, ret_ip) : parse_ip4(frame, len, l3_off, ret_ip);
}

// Sets the addresses of an IPv6 packet from a remote to a VIP or DIP: the source to its hash, and the destination to
// its handle. The destination is 0 if it is unknown here.
static inline void parsed_handle_inbound(const struct agent *a, const uint8_t *frame, struct parsed *ip)
{
	ip->src = flow_table_addr_hash(&a->flows, parsed_src6(frame, ip));
	ip->dst = agent_lookup_handle(a, parsed_dst6(frame, ip));
}

// Sets the addresses of an IPv6 packet from a DIP to a remote: the source to its handle, and the destination to its
// hash. Returns the remote's handle, or 0.
static inline struct addr_ref parsed_handle_outbound(const struct agent *a, const uint8_t *frame, struct parsed *ip)
{
	ip->src = agent_lookup_handle(a, parsed_src6(frame, ip));
	ip->dst = flow_table_addr_hash(&a->flows, parsed_dst6(frame, ip));
	return agent_lookup_handle(a, parsed_dst6(frame, ip));
}

// Returns the full IPv6 address of the remote of a packet in this direction, or NULL for IPv4.
static inline const uint8_t *packet_remote6(const uint8_t *frame, const struct parsed *ip,
                                            enum flow_direction direction)
{
	if (!ip->is_ip6)
		return nullptr;
	return direction == FLOW_INBOUND ? parsed_src6(frame, ip) : parsed_dst6(frame, ip);
}

static inline struct flow_key packet_key(const uint8_t *frame, const struct parsed *ip, enum flow_direction direction)
{
	struct flow_key key = flow_key_make(ip->src, ip->dst, ip->src_port, ip->dst_port, ip->protocol, direction);
	key.remote6 = packet_remote6(frame, ip, direction);
	return key;
}

// Returns the key of the flow that an ICMP error is about. The quoted packet went the other way.
static inline struct flow_key error_key(const uint8_t *frame, const struct icmp_error *e, enum flow_direction direction)
{
	struct flow_key key = flow_key_make(e->dst, e->src, e->dst_port, e->src_port, e->protocol, direction);
	if (e->is_ip6)
		key.remote6 = direction == FLOW_INBOUND ? icmp_error_dst6(frame, e) : icmp_error_src6(frame, e);
	return key;
}

static inline uint64_t packet_hash(const struct agent *a, const struct packet *p)
{
	const struct flow_key key = packet_key(p->frame, &p->ip, packet_direction(p));
	return flow_table_hash(&a->flows, &key);
}

// Writes the tuple of the packet's connection, without translation. Assigning a whole tuple would copy it through the
// stack, and stall on the parts just stored there.
static HOT_PATH void packet_put_tuple(const struct packet *p, enum flow_direction direction,
                                      struct flow_tuple *ret_tuple)
{
	const struct parsed *ip = &p->ip;
	const bool is_in = direction == FLOW_INBOUND;
	ret_tuple->remote = is_in ? ip->src : ip->dst;
	ret_tuple->vip = ret_tuple->dip = is_in ? ip->dst : ip->src;
	ret_tuple->remote_port = is_in ? ip->src_port : ip->dst_port;
	ret_tuple->vip_port = ret_tuple->dip_port = is_in ? ip->dst_port : ip->src_port;
	ret_tuple->protocol = ip->protocol;
	ret_tuple->as_is = false;
	ret_tuple->shown_port = 0;
	ret_tuple->remote6 = packet_remote6(p->frame, ip, direction);
}

static HOT_PATH struct flow_tuple packet_tuple(const struct packet *p, enum flow_direction direction)
{
	struct flow_tuple t;
	packet_put_tuple(p, direction, &t);
	return t;
}

// Returns the key with which a VM's replies find the flow of this inbound packet.
static HOT_PATH struct flow_key packet_reply_key(const struct packet *p, struct addr_ref dip, be16 dip_port)
{
	struct flow_key key = flow_key_make(dip, p->ip.src, dip_port, p->ip.src_port, p->ip.protocol, FLOW_REPLY);
	key.remote6 = packet_remote6(p->frame, &p->ip, FLOW_INBOUND);
	return key;
}

// Returns the flow with this key, or NULL if there is none.
static inline const struct flow_entry *flow_of_key(const struct agent *a, struct flow_key key)
{
	return flow_table_lookup(&a->flows, &key, flow_table_hash(&a->flows, &key));
}

// Returns the flow that has the tuple's key for this direction, or NULL if there is none.
static inline const struct flow_entry *flow_of_tuple(const struct agent *a, const struct flow_tuple *t,
                                                     enum flow_direction direction)
{
	return flow_of_key(a, flow_tuple_key(t, direction));
}

// Returns the flow with this key, or NULL if there is none. It uses the hash and the candidate that a burst has
// prefetched. The candidate may be out of date.
static HOT_PATH const struct flow_entry *flow_of_hash(const struct agent *a, struct flow_key key, uint64_t hash,
                                                      uint32_t candidate)
{
	candidate = candidate != FLOW_NO_CANDIDATE ? candidate : flow_table_candidate(&a->flows, hash);
	if (candidate == FLOW_NO_CANDIDATE)
		return nullptr;
	const struct flow_entry *e = &a->flows.entries[candidate];
	if (__builtin_expect(flow_entry_has_key(&a->flows, e, &key) && e->state != FLOW_FREE, 1))
		return e;
	const struct flow_key copy = key; // `key` stays in registers
	return flow_table_lookup(&a->flows, &copy, hash);
}

// Returns true if the flow is a VM's call to itself (resolve/self_call.h).
static inline bool self_call_is_flow(const struct agent *a, const struct flow_entry *e)
{
	return flow_entry_is_ip6(e) ? ip6_is_unspecified(flow_table_addrs(&a->flows, e)->remote)
	                            : addr_ref_is_none(e->remote);
}

// Returns a writable pointer to the flow. Only the holder of a mutable agent may change a flow.
static inline struct flow_entry *flow_to_change(struct agent *a, const struct flow_entry *flow)
{
	return &a->flows.entries[flow - a->flows.entries];
}
