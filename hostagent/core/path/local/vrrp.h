// VRRP (RFC 5798) between the VMs that share an address. The fabric carries no multicast, and lowers the TTL that VRRP
// checks, so the agent relays a sharer's packets unchanged. Sharing is the permission, so no security group is asked.
//
// A copy for another host goes in the hosts' tunnel to the peer's DIP. The sender's DIP follows the packet, as 16
// bytes, since an IPv6 packet has only a link-local source.
#pragma once

#include "hostagent/core/path/packet/decision.h"

#define VRRP_PACKET_BYTES_MAX 1200 // its tunnel fits any MTU that IPv6 allows
#define VRRP_ROOM_BYTES (AGENT_HEADROOM + ETH_BYTES + VRRP_PACKET_BYTES_MAX + sizeof(struct ip_addr))

// Returns true if a VM's packet is VRRP from its own address, to the group or to a peer, and there is a peer to relay
// it to. It serves ingress.
bool vrrp_is_for_peers(const struct agent *a, const struct packet *p);
// Returns true if a packet inside a tunnel is VRRP to the group or to p->dip. It serves ingress.
bool vrrp_is_relayed(const struct agent *a, const struct packet *p);

// Delivers a relayed VRRP packet. A VM's own packet gets the verdict AGENT_RELAY, unless it is too big or over the
// limit.
void vrrp_take(struct agent *a, struct agent_packet *io, struct decision *d);

// Writes the next copy of a packet with the verdict AGENT_RELAY into `room`, and decides on it. *cursor is 0 at first.
// Returns false after the last peer, or at the VM's limit.
bool vrrp_next_copy(struct agent *a, const struct packet *p, uint32_t *cursor, uint8_t *room,
                    struct agent_packet *ret_io, struct decision *ret_d);
