// The documents of an `apply`, with the scope and the preconditions of its change.
#pragma once

#include "manager/clients/documents/config_diff.h"

struct apply_request {
	struct config_set *set; // its documents get their addresses
	struct config_scope scope;
	uint64_t if_version; // of the cluster; 0: any
	struct vip_expect_list expects;
	bool expects_only_vip; // the one expectation is that of the set's one VIP, whatever its address comes to
	struct addr_list free_names; // vip_name_id of names that must stay free
	uint64_t free_version; // of the cluster when they were; 0: there are none
	bool takes_over;
	bool is_dry_run;
	bool is_preview; // a dry run that the leader does not decide
	bool omits_names;
	// May refuse the changes that the comparison has found, before they are submitted. ERR_INVALID.
	int (*on_compared)(const struct store *state, const struct change_list *changes, void *user, struct error *err);
	// May reword a refusal of these changes.
	void (*on_refusal)(const struct change_list *changes, void *user, struct error *err);
	void *user;
};
