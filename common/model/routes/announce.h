// What a mux reports about its means to announce VIPs.
#pragma once

#include "common/model/ip_addr.h"
#include "common/model/routes/vip_role.h"
#include "common/model/settings.h"

// Who passes a mux's routes on.
enum routing : uint8_t {
	ROUTING_UNKNOWN, // the mux is down, or the reader may not know
	ROUTING_NONE, // its configuration has neither "routes" nor "bgp"
	ROUTING_OTHER, // it has "routes" and sees no BIRD: there may be static routes, or another daemon
	ROUTING_BGP,
};

#define ANNOUNCE_HELD_MAX 256
#define ANNOUNCE_UNHEARD_MAX 16
#define ANNOUNCE_RUNS_MAX 256
#define ANNOUNCE_ADDRS_MAX 256
#define ANNOUNCE_UNDELIVERED_MAX 64
#define ANNOUNCE_UNREACHED_MAX 256
#define ANNOUNCE_AGGREGATES_MAX 64
#define ANNOUNCE_INTERFACES_MAX 64

// One of a mux's routes.prefixes.
struct aggregate {
	struct optional_prefix route;
	bool is_announced;
};

enum announce_gap : uint8_t; // common/model/objects/announce_gap.h

// All VIPs from `first` to `last`.
struct vip_run {
	struct ip_addr first;
	struct ip_addr last;
	bool is_on_segment;
	enum announce_gap segment_gap;
	enum announce_gap route_gap;
};

// Why a mux's probes do not reach a DIP. Statuses carry these numbers.
enum unreached_cause : uint8_t {
	UNREACHED_ROUTE, // its host answers other probes
	UNREACHED_HOST, // the whole path to its host is broken
	UNREACHED_FAMILY, // the mux has no address in the family of the tunnel
};

// A VIP whose packets the mux sends to DIPs that do not answer its probes (mux/core/health/dip_probes.h).
struct unreached_vip {
	struct ip_addr vip;
	uint32_t n_dips; // that get its packets. A DIP counts once for each endpoint, and once for SNAT
	uint32_t n_unreached;
	struct ip_addr dip; // the first unreached one, to which the remaining fields refer
	struct ip_addr tunnel_dst; // the DIP, its via or its locator
	char host[NAME_BYTES];
	enum unreached_cause cause;
};

// An interface of the machine that is up, once for each of its subnets.
struct mux_interface {
	struct optional_prefix subnet;
	char name[16];
};

// A socket of the machine that takes new connections or datagrams.
struct listener {
	struct ip_addr addr; // 0.0.0.0 or :: stands for all addresses of that family
	uint16_t port;
	uint8_t protocol;
};

struct announce_status {
	enum routing routing;
	struct optional_prefix subnet; // the mux's address with its prefix length
	struct optional_prefix subnet6;
	uint32_t n_network_prefixes; // of its settings: it answers for private VIPs, too
	struct ip_prefix network_prefixes[LIMIT_NETWORK_PREFIXES];
	uint32_t segment_vips; // that it could hold
	uint32_t held_vips;
	uint32_t holder_vips; // VIPs with "serve": "holder". Only a mux on a shared uplink reports this and the next field
	struct ip_addr tunnelled_vip; // the first of the other VIPs that is in use; unspecified: there is none
	uint32_t n_held;
	struct ip_addr *held; // some of them, as mux/io/announce_report.h says
	uint32_t n_unheard;
	struct ip_addr *unheard; // muxes of its subnets with which it has exchanged no hello for some seconds
	uint32_t n_unannounced;
	struct vip_run *unannounced; // VIPs that it has no means to announce, ascending; only in a brief status
	uint32_t n_uplink_addrs;
	struct ip_addr *uplink_addrs; // the machine's, on a shared uplink; only with vip_page 1
	uint32_t n_other_addrs;
	struct ip_addr *other_addrs; // likewise, on its other interfaces
	uint32_t n_bound_services;
	struct listener *bound_services; // likewise: those that do not listen on the mux's own address, too
	uint32_t undelivered_vips; // that it announces, and that the routers do not deliver
	uint32_t n_undelivered;
	struct ip_addr *undelivered; // the lowest of them, ascending
	struct aggregate *aggregates;
	uint32_t n_aggregates;
	uint32_t n_roles;
	struct vip_role *roles;
	uint32_t unelected_vips; // VIPs with "serve": "holder" that it announces without a role
	uint32_t n_moves;
	struct vip_move *moves; // only in a status that the mux sends unasked
	uint32_t n_impaired;
	uint32_t n_interfaces;
	struct vip_run *impaired; // like `unannounced`: VIPs for which it has means, but which have a gap
	struct mux_interface *interfaces; // those on which it can answer. A full list may lack some
	struct unreached_vip *unreached; // the lowest ones, ascending, or only the VIP that was asked for
	uint32_t n_unreached;
	bool is_cut_off; // neither the router nor a neighbor answers on its segment, or that was so a moment ago
};

// Returns true if the mux has VIPs with "serve": "holder", and none of its other VIPs is in use.
static inline bool announce_needs_no_tunnels(const struct announce_status *mux)
{
	return mux->holder_vips > 0 && ip_addr_is_unspecified(&mux->tunnelled_vip);
}

// Returns the mux's own address in the family of the VIP.
static inline const struct ip_addr *announce_own_addr(const struct announce_status *mux, const struct ip_addr *vip)
{
	return ip_addr_is_v4(vip) ? &mux->subnet.prefix.addr : &mux->subnet6.prefix.addr;
}

// Returns true if the neighbors in this subnet resolve `addr` by ARP or ND. They never do so for the first and last
// address of an IPv4 subnet larger than a /31.
static inline bool announce_is_on_link(const struct optional_prefix *subnet, const struct ip_addr *addr)
{
	if (!subnet->is_set || !ip_prefix_contains(&subnet->prefix, addr))
		return false;
	if (!ip_addr_is_v4(addr) || subnet->prefix.bits > 30)
		return true;
	const uint32_t mask = UINT32_MAX >> subnet->prefix.bits;
	const uint32_t host = be32_to(ip_addr_to_v4(addr)) & mask;
	return host != 0 && host != mask;
}

// Returns true unless the mux certainly has no means to announce the VIP. Routes that Ananta does not know of can serve
// any address outside the mux's subnets.
static inline bool announce_is_possible(const struct announce_status *mux, const struct ip_addr *vip,
                                        bool is_on_segment)
{
	const struct optional_prefix *subnet = ip_addr_is_v4(vip) ? &mux->subnet : &mux->subnet6;
	const bool is_on_link = announce_is_on_link(subnet, vip);
	if (mux->routing == ROUTING_UNKNOWN)
		return true;
	for (uint32_t i = 0; is_on_segment && i < mux->n_network_prefixes; i++)
		if (ip_prefix_contains(&mux->network_prefixes[i], vip))
			return subnet->is_set;
	if (is_on_segment)
		return is_on_link;
	return mux->routing == ROUTING_BGP || (mux->routing == ROUTING_OTHER && !is_on_link);
}
