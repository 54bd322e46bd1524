// The VIPs that may not be sound, so that `anantactl status` need not judge the others.
//
// A change puts the VIPs that it may affect in doubt. A query that finds one sound takes it out. So each replica has its own set, which
// no command reads; on one that answers no queries it has all VIPs, and costs a change next to nothing.
#pragma once

#include "manager/core/state/cluster_state.h"

#define VIP_DOUBTS_KEY 0 // of the only set of cluster_state.doubted

// Each endpoint has DIPs, and all of them get new connections, as does its VM. It uses no DIP of another tenant, and is neither diverted
// nor withdrawn.
bool vip_is_sound(const struct store *store, const struct vip_config *vip);

// After this object has changed. ERR_NO_MEMORY.
NODISCARD int vip_doubts_note(struct cluster_state *s, const struct object_key *key);

// Judges a VIP that exists. True: it is sound.
bool vip_doubts_settle(struct cluster_state *s, const struct ip_addr *vip);
