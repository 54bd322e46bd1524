// The first step of `apply`: it turns the private addresses of VIPs into DIPs.
//
// Only the managers can give a new subnet its block. So if a VIP's network gains a subnet, the networks are committed
// before the rest, together with the setting networks.prefixes, and are taken back if the rest is refused. A dry run
// predicts the blocks instead.
#pragma once

#include "manager/clients/api/vips/changes/apply_request.h"
#include "manager/clients/api/plan/submit.h"

struct network_step { // all 0 at first
	const struct apply_request *request;
	struct store before;
	struct store after;
	struct config_diff diff; // it has no changes if all blocks exist already
	struct submission submission;
	bool is_committed;
};

// Replaces the private addresses in the request's VIPs by DIPs. Networks that need new blocks are committed first,
// except in a dry run.
NODISCARD int network_step_run(struct network_step *step, struct api_call *call, const struct apply_request *request);

// Reverts the networks and settings that the step has committed, after the rest of `apply` has failed. If some of them
// stay applied, a remark is appended to call->err.
void network_step_undo(const struct network_step *step, struct api_call *call);

void network_step_fini(struct network_step *step);
