// The steps that all changes of one VIP's document share.
#pragma once

#include "manager/clients/api/plan/submit.h"
#include "manager/clients/documents/omitted_probes.h"

struct vip_change {
	struct change change; // owned. The key of an unplaced VIP follows its name
	json_t *pool_warnings; // owned. If it is set, a document without a pool keeps the old one, and this list says so
	struct omitted_probes omitted_probes; // of its document
	bool has_expect;
	struct vip_expect expect;
	struct submission submission;
	bool is_new;
	json_t *warnings; // NULL: none are known
};

// Prepares a put: resolves the VIP's name to its address, fills in the omitted probes, and works out the schema step
// and the warnings.
NODISCARD int vip_change_review(struct api_call *call, struct vip_change *c);

// Adds a warning if a Kubernetes controller owns the VIP. This is for changes that skip vip_change_review. call->state
// must contain the current VIP.
void vip_change_warn_of_owner(const struct api_call *call, struct vip_change *c);

// Submits the change to the leader. The argument "if_version" takes precedence over c->expect.
NODISCARD int vip_change_submit(struct api_call *call, const json_t *args, struct vip_change *c);

// Builds the result of a submitted change, in the shape VipChange. `what` is the word for the field "result".
NODISCARD int vip_change_finish(struct api_call *call, struct vip_change *c, const char *what, json_t **ret_result);

void vip_change_fini(struct vip_change *c);

// Prefixes call->err to say that the change was made, but its addresses could not be read back. Returns the error's
// code.
int vip_change_fail_lookup(struct api_call *call);
