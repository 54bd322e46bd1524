// Who has a right to an address.
//
//   holder     the group whose VIP has it
//   claimant   a Service that has it in its status
//   published  a member of the holder claims it, or is about to. Until then another claimant may take it
//   guest      a claimant that has left the holder by changing its share key. The holder serves it until its status changes
//   reserved   nobody holds it, but a Service requests it or counts on its claim. Pools do not choose it
#pragma once

#include "manager/clients/kubernetes/core/sync/parts.h"

// Returns the usable address of this family in the Service's status, or NULL.
const struct ip_addr *sync_status_addr(const struct kube_service *service, enum kube_family f);
// Returns the group whose VIP has the address, or NULL. `addr` may be NULL.
struct sync_group *sync_holder(const struct kube_sync *s, const struct ip_addr *addr);
// Returns the next entry of a walk over an address's claims or requests, or NULL at the end.
struct sync_entry *sync_next_claimant(struct object_walk *walk);

bool sync_service_has_family(const struct kube_service *service, enum kube_family f);
bool sync_service_claims(const struct kube_service *service, const struct ip_addr *addr);

// Returns true if the group's VIP of this family belongs to another owner or cluster.
bool sync_is_foreign(const struct kube_sync *s, const struct sync_group *g, enum kube_family f);

bool sync_is_published(const struct sync_group *g, enum kube_family f);

// Returns a kube_group with only the configuration and the pools, for the functions kube_pool_*.
struct kube_group sync_pools(const struct kube_sync *s);

// Returns true if the Service may once have been a member of the group.
bool sync_is_related(const struct kube_sync *s, const struct sync_group *g, const struct kube_service *service);

bool sync_is_guest(const struct kube_sync *s, const struct sync_group *g, const struct sync_entry *e,
                   enum kube_family f);

struct sync_claimants {
	bool has_wanted; // one of ours that still needs the address
	bool has_guest;
	bool has_rival; // neither a member nor a guest, and it counts on the address
	bool has_foreign_rival; // a rival that another controller serves
	bool is_requested_here; // by a member
	bool is_requested_elsewhere; // by a Service of another group
	bool is_confirmed_elsewhere; // that Service claims it too
};

struct sync_claimants sync_claimants_of(const struct kube_sync *s, const struct sync_group *g,
                                        const struct ip_addr *addr);

// Fills the reserved addresses of the request.
void sync_list_reserved(struct kube_sync *s, struct kube_sync_request *r);

// Returns true if the group has no VIP, or may give it up for an address that a member claims. It may not while members
// or guests use that VIP.
bool sync_may_reclaim(const struct kube_sync *s, const struct sync_group *g, enum kube_family f);

// Returns true if the address of the group's VIP must stay out of further statuses, because a rival has it or a guest
// may take it along.
bool sync_is_contested(const struct kube_sync *s, const struct sync_group *g, enum kube_family f);
