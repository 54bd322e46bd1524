// The traffic of a VIP in `vip show`, and the leader's findings as JSON.
#pragma once

#include "manager/cli/shell/command.h"

// `status.traffic` of docs/reference/json-output.md; NULL with a leader of 0.2.0, and for text while there is nothing to say.
// It asks the muxes, and the hosts of the DIPs in cli->state.
NODISCARD enum status vip_traffic_get(struct cli *cli, const struct vip_config *vip, json_t **ret_traffic);
void vip_traffic_print(const json_t *traffic); // NULL is fine

// [{"what":..,"object":..,"text":..,"since":..}]: the faults, or the others.
json_t *vip_traffic_make_findings(const struct traffic_findings *list, bool wants_faults);

// Adds "begun", "open", and packets and bytes each way. Returns the object.
json_t *vip_traffic_put_volume(json_t *object, const struct traffic_counts *c);
