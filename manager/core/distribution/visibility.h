// What a reader is shown of the state. Operators, viewers and managers see all of it. A placer sees hosts and attachments. A tenant's
// certificate sees the VIPs and groups of its tenants, and the DIPs that are theirs.
//
// Without the verb "read", a tenant sees only what its changes are made from:
//
//   apply    VIPs and their versions, pools and quotas
//   groups   groups and their versions
//   any      its DIPs and networks, and an outline of each VIP: address, names and drain_s. With "drain", also the DIPs
//            of each endpoint
//
// An address may have been another tenant's before. Versions, events and leases of a VIP are shown from the start of the tenure on.
#pragma once

#include "manager/core/state/cluster_state.h"

struct sight {
	const struct cluster_state *state;
	enum identity_role role;
	const struct grant *grant; // NULL: it has none
};

// Returns the visibility of the state for this identity. The result is valid until the state changes.
struct sight sight_of(const struct cluster_state *state, const struct identity *who);

// Returns true if the reader may see the whole state.
static inline bool sight_is_whole(const struct sight *s)
{
	return s->role != IDENTITY_PLACER && s->role != IDENTITY_TENANT && s->role != IDENTITY_GATEWAY;
}

// Returns true if the tenant's grant has one of these verbs, or "read". Other roles have all verbs.
bool visibility_has_verb(const struct sight *s, uint32_t verbs);

// Returns true if the reader may see the object with this key.
bool visibility_has_key(const struct sight *s, const struct object_key *key);
// Returns true if the reader may see the VIP or group with this address or ID.
bool sight_has_vip(const struct sight *s, const struct ip_addr *vip);
// Returns true if the reader may see this DIP.
bool visibility_has_dip(const struct sight *s, const struct ip_addr *dip);
// Returns true if the reader may see at least one DIP that is attached to this host.
bool visibility_has_dip_on(const struct sight *s, const char *host);

// Returns true if the reader may see this version of a VIP or group, which may have been deleted since.
bool sight_has_version(const struct sight *s, const struct ip_addr *id, uint64_t version);
// Returns true if the reader may see the VIP's records from this time, such as events and leases.
bool visibility_has_vip_at(const struct sight *s, const struct ip_addr *vip, uint64_t time_ms);

// Returns true if the reader may see this event. A tenant gets the events of its VIPs and groups, and those that say
// why one of its DIPs fails or is back.
bool sight_has_event(const struct sight *s, const struct cluster_event *e);
// Removes the details that the reader may not see from an event that sight_has_event has allowed.
void event_redact_for(const struct sight *s, struct cluster_event *e);

// Removes the objects that the reader may not see, and blanks the secrets of the others.
void sight_filter_objects(const struct sight *s, bool wants_trust, struct change_list *objects);

// Returns the address of a VIP of the reader that recently had a name like "shop/api" (vip_versions_next_named), or the
// unspecified address if there is none. A VIP that is now "api" of the tenant shop does not count, because both
// readings of the name lead to it.
struct ip_addr former_vip_find(const struct sight *s, const struct ip_addr *name_id, uint64_t now_ms);
