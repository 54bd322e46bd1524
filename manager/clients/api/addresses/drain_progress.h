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

// The version that nodes must have: the argument, or else that of call->state.
uint64_t drain_version(const struct api_call *call, const json_t *args);

// Asks the muxes, and then the host (NULL: none) into call->nodes.
NODISCARD int drain_ask(struct api_call *call, const json_t *args, const char *host, struct drain_facts *ret_facts);

// `vip` is unspecified for the drain of all VIPs.
const struct store_mark *drain_lookup(const struct store *state, const struct ip_addr *dip, const struct ip_addr *vip);

// Does an endpoint of the VIP send the DIP new connections?
bool drain_is_balanced(const struct store *state, const struct vip_config *vip, const struct ip_addr *dip);

// The shape DipDrain. *ret_end may be DRAIN_EMPTY for a DIP that is not drained, although its "end" is null.
json_t *drain_make_progress(const struct drain_facts *f, const struct ip_addr *dip, const struct ip_addr *vip,
                            enum drain_end *ret_end);

const char *drain_end_name(enum drain_end end); // NULL for DRAIN_GOES_ON
