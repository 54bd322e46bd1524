// The dirty VIPs: those that may not be healthy. `anantactl status` need not evaluate the others.
//
// A change marks the VIPs that it may affect as dirty. A query that finds one healthy takes it out of the set. So each
// replica has its own set, which no command reads. On a replica that answers no queries the set has all VIPs, and costs
// a change next to nothing.
#pragma once

#include "manager/core/state/cluster_state.h"
#include "manager/core/state/vip_health.h"

#define DIRTY_VIPS_KEY 0 // of their set in cluster_state.doubted, which also has the set of the ungraded VIPs

// Returns true if the VIP is fully healthy: each endpoint has DIPs, and all of them get new connections, as does its
// VM. The VIP must also use no DIP of another tenant, and be neither diverted nor withdrawn.
bool vip_is_healthy(const struct store *store, const struct vip_config *vip);

// Marks as dirty the VIPs that this object may affect. Call it after the object has changed.
// Returns ERR_NO_MEMORY if out of memory.
NODISCARD int vip_doubts_note(struct cluster_state *s, const struct object_key *key);

// Evaluates a VIP, which must exist, and returns true if it is healthy. A healthy VIP leaves the dirty set.
bool dirty_vips_settle(struct cluster_state *s, const struct ip_addr *vip);

// ---- grades, for manager/core/queries/vip_grade_counts.h ----

struct graded_vip {
	struct ip_addr vip;
	uint64_t tenant_key; // addr_index_key_of_name
	enum vip_grade grade;
	bool is_faulty; // false: all that is wrong is that an operator has withdrawn or diverted it
};

// Returns a VIP that a change may have affected since it was graded, or NULL if there is none.
const struct ip_addr *dirty_vips_next_ungraded(const struct cluster_state *s);

// Grades the VIP, and updates its entry in cluster_state.graded.
// Returns ERR_NO_MEMORY and leaves the VIP ungraded if out of memory.
NODISCARD int dirty_vips_grade(struct cluster_state *s, const struct vip_config *vip);

enum vip_grade dirty_vips_last_grade(const struct cluster_state *s, const struct ip_addr *vip);
