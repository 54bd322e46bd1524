// Stage 3: from a packet's key to its flow, or to the stored decision of its datagram.
#pragma once

#include "hostagent/core/path/conntrack/datagrams.h"
#include "hostagent/core/path/resolve/target.h"
#include "hostagent/core/snat/snat_state.h"

// Handles a PACKET_FRAGMENT whose datagram must be tracked: a first fragment gets its ports, and a later one the stored
// decision. Returns true if the fragment waits or is refused.
// The table of datagrams records each fragment, which is all that lookup changes.
bool lookup_datagram(struct agent *a, struct packet *p, struct decision *d, struct open_datagram *ret_datagram);

// Returns the flow that the packet belongs to, or that its ICMP error is about, or NULL.
static HOT_PATH const struct flow_entry *lookup_flow(const struct agent *a, const struct packet *p)
{
	if (__builtin_expect(p->kind != PACKET_FLOW, 0))
		return p->kind == PACKET_ERROR ? flow_of_key(a, error_key(p->frame, &p->error, packet_direction(p))) : nullptr;
	if (p->origin == FROM_VM)
		return flow_of_hash(a, packet_key(p->frame, &p->ip, FLOW_REPLY), p->hash, p->candidate);
	return flow_of_hash(a, packet_key(p->frame, &p->ip, FLOW_INBOUND), p->hash, p->candidate);
}

// ---- Ahead of it, for a whole burst, so that memory is waited for once ----

// Finds the candidate for the packet's flow, and prefetches its entry.
static inline void lookup_prefetch_flow(const struct agent *a, struct packet *p)
{
	if (p->kind <= PACKET_ERROR)
		p->candidate = p->ip.is_ip6 ? flow_table_prefetch_entry6(&a->flows, p->hash)
		                            : flow_table_prefetch_entry(&a->flows, p->hash);
}

// Sets p->target and returns true if the packet is a SYN that will begin a flow to a VIP. The target's reply key must
// then be looked up.
static HOT_PATH bool lookup_find_target(const struct agent *a, struct packet *p)
{
	if (p->candidate != FLOW_NO_CANDIDATE || p->kind != PACKET_FLOW || p->origin != FROM_MUX ||
	    !tcp_is_syn(p->ip.tcp_flags))
		return false;
	p->target = target_find(a, p, p->dip);
	return true;
}

// Sets the target of a SYN that will begin a flow to a VIP, and prefetches the bucket of its reply key.
static inline void lookup_prefetch_target(const struct agent *a, struct packet *p)
{
	if (lookup_find_target(a, p))
		flow_table_prefetch(&a->flows, p->target.reply_hash);
}

// Returns true if a VM's packet will begin a connection, for which SNAT may choose a port.
static HOT_PATH bool lookup_expects_snat(const struct agent *a, const struct packet *p)
{
	return p->candidate == FLOW_NO_CANDIDATE && tcp_is_syn(p->ip.tcp_flags) && a->snat != nullptr;
}
