#include "common/model/objects/announce_gap.h"

#include <string.h>

#include "common/base/sorted.h"
#include "common/model/routes/bird_sessions.h"

#define ON_LINK "it lies in a mux's subnet, but only BGP announces it, so clients in that subnet cannot reach it"

static const struct announce_gap_row rows[ANNOUNCE_GAPS] = {
	[GAP_NONE] = { LEVEL_REACHABLE, "", "" },
	[GAP_UNUSED] = { LEVEL_NO_MEANS, "no advertisement of its pool applies to it",
	                 "compare the pool's \"announce\" with the VIP's labels and its own \"announce\"" },
	[GAP_NOT_SELECTED] = { LEVEL_NO_MEANS, "its pool's advertisement selects no mux that is in service",
	                       "undrain or repair such a mux, or change the advertisement's \"muxes\"" },
	[GAP_NO_SUBNET] = { LEVEL_NO_MEANS, "it lies in no mux's subnet, so none can announce it on a segment",
	                    "put it into a pool that is announced by \"segment\"" },
	[GAP_NO_ADDRESS] = { LEVEL_NO_MEANS, "no mux that may announce it has an address of its family",
	                     "give those muxes' uplinks such an address" },
	[GAP_NO_INTERFACE] = { LEVEL_NO_MEANS, "the interfaces that its pool names are missing, down or unusable",
	                       "bring one up on a selected mux, or change the advertisement's \"interfaces\"" },
	[GAP_NO_BGP] = { LEVEL_NO_MEANS, "no mux can announce it by BGP", "add \"bgp\" and \"routes\" to mux.json" },
	[GAP_NO_PEER] = { LEVEL_NO_MEANS, "no selected mux has a BGP peer that its pool names",
	                  "add the peer to mux.json, or change the advertisement's \"peers\"" },
	[GAP_NO_SESSION] = { LEVEL_NO_SESSION, "no BGP session is up with a peer that gets its route",
	                     "`anantactl mux show` has the sessions' errors" },
	[GAP_TTL_SECURITY] = { LEVEL_NO_SESSION,
	                       "its BGP sessions are down, probably because the router has no TTL security",
	                       "set \"ttl_security\": false for the peer, or turn it on at the router" },
	[GAP_SESSION_FAMILY] = { LEVEL_NO_SESSION, "no BGP session with its peers carries its address family",
	                         "turn that family on at the router" },
	[GAP_UNDELIVERED] = { LEVEL_ANNOUNCED, "the muxes announce it, but the routers do not deliver it",
	                      "check the routers' prefix lists, import policies and address families" },
	[GAP_ON_LINK] = { LEVEL_ANNOUNCED, ON_LINK, "announce it on the segment" },
	[GAP_ON_LINK_ACCEPTED] = { LEVEL_REACHABLE, ON_LINK, "announce it on the segment if it has such clients" },
	[GAP_OFF_LINK] = { LEVEL_ANNOUNCED,
	                   "it lies in no mux's subnet, and no client has come to the uplinks, where the muxes answer for "
	                   "it",
	                   "check the address, or name its link in the advertisement's \"interfaces\"" },
	[GAP_OFF_LINK_ACCEPTED] = { LEVEL_REACHABLE,
	                            "it lies in no mux's subnet, so the muxes answer only on their uplinks",
	                            "if it has clients on another link, name that in the advertisement's \"interfaces\"" },
	[GAP_PEER_INTERFACE] = { LEVEL_ANNOUNCED,
	                         "its BGP peers are on another interface, where the muxes take no packets for it",
	                         "name that in the advertisement's \"interfaces\"" },
	[GAP_NO_HOST_ADDRESS] = { LEVEL_ANNOUNCED, "it is the network or broadcast address of a mux's subnet",
	                          "choose another address, and take this one out of the pool" },
};

const struct announce_gap_row *announce_gap_row(enum announce_gap gap)
{
	static const struct announce_gap_row unknown = { LEVEL_NO_MEANS, "a newer mux reports a cause that is unknown here",
		                                             "ask again with a newer anantactl" };
	return gap < ANNOUNCE_GAPS ? &rows[gap] : &unknown;
}

enum announce_gap announce_gap_accept(enum announce_gap gap)
{
	return gap == GAP_OFF_LINK ? GAP_OFF_LINK_ACCEPTED : gap;
}

// A mux without any gap gets furthest. Within a level, a later gap is the more specific one.
static uint32_t rank_of(enum announce_gap gap)
{
	return gap == GAP_NONE ? UINT32_MAX : (uint32_t)announce_gap_row(gap)->level << 8 | gap;
}

static enum announce_gap better_gap(enum announce_gap a, enum announce_gap b)
{
	return rank_of(a) >= rank_of(b) ? a : b;
}

// ---- one mux ----

bool announce_is_on_any_link(const struct announce_status *mux, const struct ip_addr *addr)
{
	for (uint32_t i = 0; i < mux->n_interfaces; i++)
		if (announce_is_on_link(&mux->interfaces[i].subnet, addr))
			return true;
	return announce_is_on_link(&mux->subnet, addr) || announce_is_on_link(&mux->subnet6, addr);
}

static bool may_have_interface(const struct announce_status *mux, const char *name)
{
	for (uint32_t i = 0; i < mux->n_interfaces; i++)
		if (strcmp(mux->interfaces[i].name, name) == 0)
			return true;
	return mux->n_interfaces == ANNOUNCE_INTERFACES_MAX;
}

static enum announce_gap find_interface_gap(const struct announce_status *mux, const struct vip_config *vip)
{
	bool may_choose = false;
	for (uint32_t i = 0; i < vip->announced.n_own; i++) {
		const struct advertisement *a = &vip->announced.own[i];
		if (a->by != ADVERTISE_SEGMENT)
			continue;
		may_choose |= a->n_interfaces == 0;
		for (uint32_t k = 0; k < a->n_interfaces; k++)
			if (may_have_interface(mux, a->interfaces[k].name))
				return GAP_NONE;
	}
	if (!may_choose)
		return GAP_NO_INTERFACE;
	return vip->announced.by_bgp || announce_is_on_any_link(mux, &vip->vip) ? GAP_NONE : GAP_OFF_LINK;
}

static bool lacks_address(const struct announce_status *mux, const struct vip_config *vip)
{
	return ip_addr_is_unspecified(announce_own_addr(mux, &vip->vip));
}

static bool is_end_of_subnet(const struct announce_status *mux, const struct ip_addr *addr)
{
	bool is_inside = mux->subnet.is_set && ip_prefix_contains(&mux->subnet.prefix, addr);
	for (uint32_t i = 0; i < mux->n_interfaces; i++)
		is_inside |= mux->interfaces[i].subnet.is_set && ip_prefix_contains(&mux->interfaces[i].subnet.prefix, addr);
	return is_inside && !announce_is_on_any_link(mux, addr);
}

static enum announce_gap find_segment_gap(const struct announce_status *mux, const struct vip_config *vip)
{
	if (!vip_may_hold(vip))
		return GAP_NOT_SELECTED;
	if (!vip->announced.is_by_pool || mux->routing == ROUTING_UNKNOWN)
		return announce_is_possible(mux, &vip->vip, true) ? GAP_NONE : GAP_NO_SUBNET;
	if (is_end_of_subnet(mux, &vip->vip))
		return GAP_NO_HOST_ADDRESS;
	return lacks_address(mux, vip) ? GAP_NO_ADDRESS : find_interface_gap(mux, vip);
}

static bool is_on_other_link(const struct announce_status *mux, const struct ip_addr *addr)
{
	bool is_on_other = false;
	for (uint32_t i = 0; i < mux->n_interfaces; i++) {
		if (!announce_is_on_link(&mux->interfaces[i].subnet, addr))
			continue;
		if (strcmp(mux->interfaces[i].name, mux->interfaces[0].name) == 0) // the uplink comes first
			return false;
		is_on_other = true;
	}
	return is_on_other;
}

static bool is_only_on_uplink(const struct announce_status *mux, const struct vip_config *vip)
{
	for (uint32_t i = 0; i < vip->announced.n_own; i++)
		if (vip->announced.own[i].n_interfaces > 0)
			return false;
	return !is_on_other_link(mux, &vip->vip);
}

// Unless a pool asks for BGP, a static route may bring a family that the session lacks.
static enum announce_gap find_session_gap(const struct announce_status *mux, const struct bgp_session *s,
                                          const struct vip_config *vip)
{
	if (!bgp_session_is_selected(s, &vip->announced))
		return GAP_NO_PEER;
	if (!s->is_up)
		return s->suspects_ttl ? GAP_TTL_SECURITY : GAP_NO_SESSION;
	if (!vip->announced.is_by_pool)
		return GAP_NONE;
	if (!bgp_session_carries(s, &vip->vip))
		return GAP_SESSION_FAMILY;
	return is_on_other_link(mux, &s->router) && is_only_on_uplink(mux, vip) ? GAP_PEER_INTERFACE : GAP_NONE;
}

static enum announce_gap find_route_gap(const struct mux_means *mux, const struct vip_config *vip)
{
	static const struct bgp_session unseen = { .is_up = true }; // another daemon's, or one beyond a full list
	if (!vip_may_route(vip))
		return GAP_NOT_SELECTED;
	if (mux->announce->routing == ROUTING_UNKNOWN)
		return GAP_NONE;
	if (!announce_is_possible(mux->announce, &vip->vip, false))
		return GAP_NO_BGP;
	if (vip->announced.is_by_pool && lacks_address(mux->announce, vip))
		return GAP_NO_ADDRESS;
	enum announce_gap gap = GAP_NO_PEER;
	if (mux->n_sessions == 0 || mux->n_sessions == BGP_SESSIONS_MAX)
		gap = mux->is_isolated ? GAP_NO_SESSION : find_session_gap(mux->announce, &unseen, vip);
	for (uint32_t i = 0; gap != GAP_NONE && i < mux->n_sessions; i++)
		gap = better_gap(gap, find_session_gap(mux->announce, &mux->sessions[i], vip));
	return gap;
}

struct announce_gaps announce_gaps_find(const struct mux_means *mux, const struct store *store,
                                        const struct vip_config *vip)
{
	struct announce_gaps gaps = { GAP_UNUSED, GAP_UNUSED };
	if (vip->vm.is_direct)
		return (struct announce_gaps){ GAP_UNUSED, GAP_NONE };
	if (store_is_on_segment(store, vip))
		gaps.segment = (uint8_t)find_segment_gap(mux->announce, vip);
	if (store_is_routed(store, vip))
		gaps.route = (uint8_t)find_route_gap(mux, vip);
	if (gaps.segment == GAP_UNUSED && gaps.route == GAP_NONE && announce_is_on_any_link(mux->announce, &vip->vip))
		gaps.route = vip->announce == ANNOUNCE_BGP ? GAP_ON_LINK_ACCEPTED : GAP_ON_LINK;
	return gaps;
}

// ---- reports ----

static int compare_with_run(const void *addr, const void *item)
{
	const struct vip_run *run = item;
	if (ip_addr_compare(addr, &run->first) < 0)
		return -1;
	return ip_addr_compare(addr, &run->last) > 0;
}

const struct vip_run *announce_lookup_run(const struct announce_status *mux, const struct ip_addr *vip)
{
	const struct vip_run *run = sorted_lookup(vip, mux->unannounced, mux->n_unannounced, sizeof *run, compare_with_run);
	return run != nullptr ? run : sorted_lookup(vip, mux->impaired, mux->n_impaired, sizeof *run, compare_with_run);
}

struct announce_gaps announce_gaps_of_run(const struct vip_run *run)
{
	if (run == nullptr)
		return (struct announce_gaps){ GAP_NONE, GAP_NONE };
	if (run->segment_gap != GAP_NONE || run->route_gap != GAP_NONE)
		return (struct announce_gaps){ run->segment_gap, run->route_gap };
	if (run->is_on_segment)
		return (struct announce_gaps){ GAP_NO_SUBNET, GAP_UNUSED };
	return (struct announce_gaps){ GAP_UNUSED, GAP_NO_BGP };
}

// A mux without gaps does not say which method is unused.
static uint8_t merge_method(enum announce_gap a, enum announce_gap b)
{
	return (uint8_t)(a == GAP_UNUSED || b == GAP_UNUSED ? GAP_UNUSED : better_gap(a, b));
}

struct announce_gaps announce_gaps_merge(struct announce_gaps a, struct announce_gaps b)
{
	return (struct announce_gaps){ merge_method(a.segment, b.segment), merge_method(a.route, b.route) };
}

enum announce_level announce_gaps_level(struct announce_gaps gaps)
{
	return announce_gap_row(better_gap(gaps.segment, gaps.route))->level;
}

enum announce_gap announce_gaps_worst(struct announce_gaps gaps)
{
	if (gaps.segment == GAP_UNUSED)
		return gaps.route;
	if (gaps.route == GAP_UNUSED)
		return gaps.segment;
	return rank_of(gaps.segment) <= rank_of(gaps.route) ? gaps.segment : gaps.route;
}
