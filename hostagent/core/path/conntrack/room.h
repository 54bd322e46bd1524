// Who gets room in the flow table, so that no tenant can take another's, and no endpoint that of another.
//
//   a DIP has max_dip_evictable evictable flows   its own oldest evictable one gives way
//   a DIP has max_dip_flows flows                 one of its own gives way: an evictable one, or else an idle one.
//                                                 Otherwise the new one is refused (DROP_DIP_FLOWS_FULL)
//   ... and under a quarter are evictable         a datagram flow of a large endpoint goes first. A small endpoint
//                                                 loses no live flow, and may exceed the limit by an eighth
//   the table is full                             expired flows go. Then the oldest evictable flow of a DIP goes, if
//                                                 those fill a 64th of the table. Then one of the DIP with the most
//                                                 flows goes, as above. Otherwise the new one is refused
//   only the reserve is left (reserve.h)          the table counts as full for a DIP that has its part of the reserve
//
// A TCP handshake that is under way gives way only to a flood. Its VM may have accepted the connection, which would
// then hang for lack of room. For the same reason, the filters open only connections for which entries are set aside.
//
// An endpoint is *large* if it has a 16th of its DIP's flows, or its even share of them. Its datagram flows can go at
// any age, since the client's next datagram begins the flow again. So a DNS server works at any rate.
// A flood of SYNs costs nobody an established connection, and handshakes still end, since the oldest flows go first.
// Cost: three comparisons for a new flow. The search for room is bounded, and the next one goes on from there. So that
// it finds what it looks for, each new flow removes some outdated notes as soon as little room is left.
#pragma once

#include "hostagent/core/path/state/state.h"

#define FLOWS_FULL_BUDGET 64 // entries that are looked at for one that has expired, when the table is full
#define FLOWS_GIVE_WAY_BUDGET 256 // and for one that gives way
#define FLOWS_NOTES_BUDGET 1024 // and notes for the same, while there are many that may be what is wanted
#define FLOWS_TIDY_BUDGET 64 // and notes for those that are out of date
#define FLOWS_CHOICE 8 // flows among which one is chosen
#define FLOWS_REFUSED_S 10 // after a refusal, room counts as short for so long
constexpr uint32_t FLOWS_HANDSHAKE_S = 3; // a handshake is overdue after this much silence

// Returns the count at which the last 32nd of `limit` begins. From there on, it is time to make room.
static inline uint32_t agent_flows_early(uint32_t limit)
{
	return limit - limit / 32;
}

// Sets room.n_early, which depends on the configuration. Call it regularly.
void agent_flows_follow_reserve(struct agent *a);

// Sets entries aside for the `n_unread` connections that the filters have opened and the worker may not know yet, and
// for further ones. Returns the number of those further ones, which is half of the remaining room.
uint32_t agent_flows_set_aside(struct agent *a, uint32_t n_unread);

// Makes room for one more flow when a quota or the table is nearly used up. It is the slow part of
// agent_flows_make_room, and has the same result.
enum drop_reason agent_flows_give_way(struct agent *a, const struct flow_tuple *t, bool is_to_endpoint);

// Returns true if the DIP and the table have room for another flow without any search.
static inline bool agent_flows_have_room(struct agent *a, struct addr_ref dip)
{
	const uint32_t at = dip_flows_place(&a->dip_flows, dip);
	const bool has_room = a->dip_flows.n_evictable[at] < agent_flows_early(a->settings.max_dip_evictable) &&
	                      a->dip_flows.n_flows[at] < a->settings.max_dip_flows && a->flows.n_flows < a->room.n_early;
	return __builtin_expect(has_room, 1);
}

// Makes room for one more flow, by the rules at the top of this file. Returns DROP_NONE if there is room, or else the
// reason to refuse the flow.
static inline enum drop_reason agent_flows_make_room(struct agent *a, const struct flow_tuple *t, bool is_to_endpoint)
{
	return agent_flows_have_room(a, t->dip) ? DROP_NONE : agent_flows_give_way(a, t, is_to_endpoint);
}

// Returns true if a flow was refused for lack of room in the last FLOWS_REFUSED_S.
static inline bool agent_flows_were_refused(const struct agent *a)
{
	return a->flows.now_s < a->room.short_until_s;
}
