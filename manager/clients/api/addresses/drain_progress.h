// How far the drain of a DIP has come.
//
// It is not enough that its agent counts no connections: a mux or agent that has not heard of the drain may still bring one. So all
// that answer must have the drain's version first. A silent mux at worst sends new connections to the agent, which passes them on.
#pragma once

#include "manager/clients/api/base/operation.h"

#define ARG_SINCE_VERSION                \
	ARG("version", ARG_NUMBER, IN_QUERY, \
	    "The `version` that the PUT returned. Muxes and hosts must have it before their word counts.")

// From the best to the worst.
enum drain_end { DRAIN_EMPTY, DRAIN_PASSED, DRAIN_GOES_ON };

struct drain_facts {
	const struct store *state; // with the DIP and its VIPs
	const struct node_status *host; // NULL: it was not asked
	bool is_settled; // the muxes and the host have the drain
	uint64_t now_ms; // since 1970
};

// Returns the version that the nodes must have reached: the argument "version", or else the version of call->state.
uint64_t drain_version(const struct api_call *call, const json_t *args);

// Gathers the facts about a drain by querying the muxes and then `host`, unless that is NULL. The host's status stays
// in call->nodes.
NODISCARD int drain_ask(struct api_call *call, const json_t *args, const char *host, struct drain_facts *ret_facts);

// Returns the mark that drains the DIP from `vip`, or NULL if there is none. An unspecified `vip` selects the DIP's
// drain from all VIPs.
const struct store_mark *drain_lookup(const struct store *state, const struct ip_addr *dip, const struct ip_addr *vip);

// Returns true if the DIP is a backend of one of the VIP's endpoints, and is neither drained from that VIP nor
// disowned.
bool drain_is_balanced(const struct store *state, const struct vip_config *vip, const struct ip_addr *dip);

// Returns the progress of a DIP's drain in the shape DipDrain. *ret_end may be DRAIN_EMPTY for a DIP that is not
// drained, although the result's "end" is null then.
json_t *drain_make_progress(const struct drain_facts *f, const struct ip_addr *dip, const struct ip_addr *vip,
                            enum drain_end *ret_end);

// Returns the API's word for how a drain has ended, or NULL for DRAIN_GOES_ON.
const char *drain_end_name(enum drain_end end);
