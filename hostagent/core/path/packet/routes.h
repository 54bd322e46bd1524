// The routes of a private network, as both ends of a tunnel between two members see them (docs/internals/routes.md).
//
// An address is *foreign* if it is no member's and a route leads to it. It may equal any address of the fabric, such
// as a host's or a plain DIP, so no table but the network's routes may be asked about it.
// Addresses have 4 or 16 bytes, as a packet has them.
#pragma once

#include "common/packet/encap.h"
#include "hostagent/core/path/packet/networks.h"

// Between members, a lower TTL might expire in the fabric. One of 255 proves that a packet took no hop (RFC 5082).
#define ROUTES_PLAIN_TTL_MIN 16

// Returns true if the packet's TTL must arrive unchanged: it is below ROUTES_PLAIN_TTL_MIN, or 255.
static HOT_PATH bool packet_must_keep_ttl(const struct packet *p)
{
	const uint8_t ttl = p->frame[p->ip.l3_off + (p->ip.is_ip6 ? 7 : 8)];
	return ttl < ROUTES_PLAIN_TTL_MIN || ttl == UINT8_MAX;
}

// Returns true if the header at p->ip, which must be the outermost one, is that of a tunnel from a mux or a host.
static inline bool packet_is_nodes_tunnel(const struct agent *a, const struct packet *p)
{
	return ip_protocol_is_tunnel(p->ip.protocol) &&
	       !agent_config_is_in_networks(a->config, packet_src(p), p->ip.is_ip6);
}

// Returns true if a packet to a DIP has come out of another member's tunnel.
static HOT_PATH bool packet_is_from_tunnel(const struct packet *p)
{
	return p->origin != FROM_MUX && __builtin_expect(packet_has_outer(p), 0);
}

// Returns the length of the longest IP packet that a tunnel between two members carries.
static inline uint16_t routes_mtu(const struct agent *a, bool is_ip6)
{
	return (uint16_t)(a->uplink_mtu - (is_ip6 ? ENCAP6_BYTES : ENCAP_BYTES));
}

// Returns the DIP at this port that routes for the address, or 0 if the address is not behind that VM.
struct addr_ref routes_find_router(const struct agent *a, uint16_t port, const uint8_t *addr, bool is_ip6);

// Returns the DIP to which a member's packet must be tunnelled unless it belongs to a translated flow, or NULL if it
// needs no tunnel. A packet from a foreign address always needs one, so NULL then means that it has nowhere to go.
const uint8_t *routes_find_next_hop(const struct agent *a, const struct packet *p);

// Checks whether the packet may come out of a tunnel from the member `sender` to the local DIP p->dip. Returns
// DROP_NONE, or the reason why not.
enum drop_reason routes_check_inner(const struct agent *a, const struct packet *p, const uint8_t *sender);
