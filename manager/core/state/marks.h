// Marks other than drains of DIPs: the rules, and whom a mark concerns.
//
//   unhealthy   a DIP that is attached, in an endpoint that has a probe. Goes with the endpoint, the DIP's place in it, the
//               probe, and when the DIP is detached or attached on another host; stays when the probe is defined anew.
//               With the cause PROBE_AWAITED it is a new backend's, and no fault (cluster_state_unprobed.c)
//   port closed an unhealthy mark without an endpoint: of a DIP that is attached. Goes when it is detached, or
//               attached on another host
//   host gone   of a known host; goes with it
//   mux drain   of a known mux, and one that is not drained must be left; goes with the mux
//   VIP divert, VIP blackhole   of a VIP that is there; go with it
//
// Putting a mark that is there changes nothing. Deleting one that is not there is ERR_NOT_FOUND for a mux drain, which is an
// operator's; nothing for the others, which are the leader's own (rules_check_operators).
// Pure. Threads: as the state.
#pragma once

#include "manager/core/state/cluster_state.h"

NODISCARD int marks_check_change(const struct cluster_state *s, const struct change *c, struct error *err);

struct marked_backend {
	const struct vip_config *vip;
	const struct endpoint *endpoint;
	const struct endpoint_dip *backend;
};

// Returns the backend that an unhealthy mark of this key can be of now. It is all NULL if the mark may not exist.
struct marked_backend marks_lookup_backend(const struct store *store, const struct object_key *key);

static inline bool marked_backend_is_probed(struct marked_backend b)
{
	return b.endpoint != nullptr && endpoint_is_probed(b.endpoint, b.backend);
}

// Returns the key of the unhealthy mark of one of the endpoint's own backends.
struct object_key marks_key_of_backend(const struct ip_addr *vip, const struct endpoint *e,
                                       const struct endpoint_dip *d);

// Could there be an unhealthy mark of this key now: of an endpoint, or of the port of a VM?
bool marks_may_be_unhealthy(const struct store *store, const struct object_key *key);

// Can the DIP answer, as far as is known: is it attached on a host that has had an agent, with its VM's port open?
bool marks_dip_can_answer(const struct store *store, const struct ip_addr *dip);

// The index in store->unhealthy of the first mark of this DIP; the others follow it.
uint32_t marks_first_of_dip(const struct store *store, const struct ip_addr *dip);

// Appends the VIPs whose eligible DIPs depend on the mark of this key. ERR_NO_MEMORY.
struct addr_list;
NODISCARD int marks_list_vips(const struct cluster_state *s, const struct object_key *key, struct addr_list *vips);

// The DIPs that the mark of a host may concern: its own, and those that it forwards for. *i is 0 at first. NULL: no more.
const struct dip_info *marks_next_dip_of_host(const struct cluster_state *s, const char *host, uint32_t *i);

// Is the mark there, and does it need no update for this cause? It does if a declared standby has died or recovered.
bool marks_has_unhealthy(const struct store *store, const struct object_key *key, const char *cause);
