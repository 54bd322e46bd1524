// The VIPs that may not be sound, so that `anantactl status` need not judge the others.
//
// A change puts the VIPs that it may affect in doubt. A query that finds one sound takes it out. So each replica has its own set, which
// no command reads; on one that answers no queries it has all VIPs, and costs a change next to nothing.
#pragma once

#include "manager/core/state/cluster_state.h"
#include "manager/core/state/vip_health.h"

#define VIP_DOUBTS_KEY 0 // of their set in cluster_state.doubted, which also has the set of the ungraded VIPs

// Each endpoint has DIPs, and all of them get new connections, as does its VM. It uses no DIP of another tenant, and is neither diverted
// nor withdrawn.
bool vip_is_sound(const struct store *store, const struct vip_config *vip);

// After this object has changed. ERR_NO_MEMORY.
NODISCARD int vip_doubts_note(struct cluster_state *s, const struct object_key *key);

// Judges a VIP that exists. True: it is sound.
bool vip_doubts_settle(struct cluster_state *s, const struct ip_addr *vip);

// ---- grades, for manager/core/queries/vip_census.h ----

struct graded_vip {
	struct ip_addr vip;
	uint64_t tenant_key; // addr_index_key_of_name
	enum vip_grade grade;
	bool is_faulty; // false: all that is wrong is that an operator has withdrawn or diverted it
};

// A VIP that a change may have affected since it was graded. NULL: there is none.
const struct ip_addr *vip_doubts_next_ungraded(const struct cluster_state *s);

// Brings its entry in cluster_state.graded up to date. ERR_NO_MEMORY leaves it ungraded.
NODISCARD int vip_doubts_grade(struct cluster_state *s, const struct vip_config *vip);

enum vip_grade vip_doubts_last_grade(const struct cluster_state *s, const struct ip_addr *vip);
