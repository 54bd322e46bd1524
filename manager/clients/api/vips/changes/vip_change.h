// The steps that all changes of one VIP's document share.
#pragma once

#include "manager/clients/api/plan/submit.h"

struct vip_change {
	struct change change; // owned. The key of an unplaced VIP follows its name
	json_t *pool_warnings; // owned. If it is set, a document without a pool keeps the old one, and this list says so
	bool has_expect;
	struct vip_expect expect;
	struct submission submission;
	bool is_new;
	json_t *warnings; // NULL: none are known
};

// Before a put: finds the address of its name, its schema step and its warnings.
NODISCARD int vip_change_review(struct api_call *call, struct vip_change *c);

// For a change without a review. The VIP as it is must be in call->state.
void vip_change_warn_of_owner(const struct api_call *call, struct vip_change *c);

// The argument "if_version" goes before c->expect.
NODISCARD int vip_change_submit(struct api_call *call, const json_t *args, struct vip_change *c);

// The result, in the shape VipChange.
NODISCARD int vip_change_finish(struct api_call *call, struct vip_change *c, const char *what, json_t **ret_result);

void vip_change_fini(struct vip_change *c);

// Marks call->err as the failure of the look-up after a command.
int vip_change_fail_lookup(struct api_call *call);
