// Packets for a DIP whose VM runs on another host than the one that the network sends them to (docs/guides/moves.md).
//
//   encapsulated   mux -> DIP [client -> VIP]   ==>   DIP -> its host [client -> VIP]      no longer than it came
//   plain          client -> DIP                ==>   DIP -> its host [client -> DIP]      with FASTPATH_MARK
//
// The outer source says whose packet it is; of a DIP with a via it is that. The host takes it only while the DIP's move names a host that
// forwards. Each such hop counts in the packet's TTL.
#pragma once

#include "hostagent/core/path/agent.h"

static inline bool moved_any(const struct agent *a)
{
	return a->config != NULL && a->config->n_moves > 0;
}

// Does the DIP move, and run elsewhere at the moment? Its flows here are copies then.
bool moved_is_away(const struct agent *a, struct addr_ref dip);

// Is the DIP here, while its route may still lead to its first host?
bool moved_is_routed_elsewhere(const struct agent *a, struct addr_ref dip);

// A flow is to begin with this packet of the uplink: a copy that has its key gives way.
void moved_make_way(struct agent *a, const struct agent_packet *p);

// Of a packet to no DIP of this host; `source`: as the configuration knows it. False: it is for none that has moved, and untouched.
bool moved_send_on(struct agent *a, struct agent_packet *p, const struct parsed *ip, enum drop_reason reason,
                   struct addr_ref source);

enum moved_taking {
	MOVED_NOT, // it is untouched
	MOVED_RESTORED, // it is as it came to the host that forwarded it
	MOVED_DROPPED,
};

// Of a whole packet to the host's own address.
enum moved_taking moved_take(struct agent *a, struct agent_packet *p, const struct parsed *ip);

// The DIP that has left, and has a flow of this packet to the host's outside address; 0: none.
struct addr_ref moved_dip_of_outside(struct agent *a, const struct agent_packet *p, const struct parsed *ip);

// How many packets were forwarded for the DIP, by this host or to it, and for those few that share its counter.
static inline uint32_t *moved_count(struct agent *a, struct addr_ref dip)
{
	return &a->n_moved[addr_map_start(dip) % AGENT_PORTS_MAX];
}

// With proxy_arp: tells the segment that the address is here. Into AGENT_FRAME_BYTES_MAX; returns its bytes, 0: there is nothing to say.
uint32_t moved_write_announcement(const struct agent *a, const struct ip_addr *addr, uint8_t *frame);

// An empty packet as this host would forward it to `host`, which is of the family of the DIP's way. It tests the network before a move.
// Into AGENT_FRAME_BYTES_MAX; returns its bytes, 0: there is no next hop.
uint32_t moved_write_tunnel_probe(const struct agent *a, const struct dip_info *dip, const struct ip_addr *host,
                                  uint8_t *frame);
