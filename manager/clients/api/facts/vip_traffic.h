// The traffic of a VIP in `vip show`, and the leader's findings as JSON.
#pragma once

#include "manager/clients/api/base/operation.h"

// The rows that are listed one by one. Sums cover all.
struct traffic_choice {
	uint32_t n_keys;
	struct traffic_key *keys; // ascending
	uint32_t n_others; // further rows, such as those of DIPs that have left the VIP
};

// Queries the hosts of the DIPs in call->state, and adds "traffic", "totals" and "sampled_ms" to a VipStatus.
// call->nodes must hold the muxes (from vip_arrivals_ask), and call->failing the VIP's findings.
NODISCARD int vip_traffic_put(struct api_call *call, const struct vip_config *vip, struct traffic_choice choice,
                              json_t *status);

// Returns the findings that are faults or, without `wants_faults`, those that are not. The result has the form
// [{"what":..,"object":..,"text":..,"since":..}].
json_t *vip_traffic_make_findings(const struct traffic_findings *list, bool wants_faults);

// Adds "begun", "open", and the packets and bytes in each direction to `object`. Returns the object.
json_t *vip_traffic_put_volume(json_t *object, const struct traffic_counts *c);
