// Turns what a node knows of each manager into facts for next_step.h. Pure.
//
// A recovery fences the managers that it gives up, by naming them in the Secret. They may return with the earlier
// history, and even lead it. The nodes ignore them until they are members of the present one.
#pragma once

#include "manager/clients/kubernetes/core/site/next_step.h"

struct site_manager {
	bool is_own;
	bool is_recorded; // the Secret lists it
	bool is_fenced;
	bool is_member; // according to the managers that are not fenced
	bool has_answered; // as a member, or with a history of its own
	bool has_lost_data;
	bool knows_leader;
};

// Counts the managers into `f`, and sets the facts about this node's own manager. f->has_leader must be set, and must
// not count a fenced leader.
void site_count_managers(const struct site_manager *managers, uint32_t n, struct site_member_facts *f);

// Returns true if this manager's node must be lost before this node may take over. Call site_count_managers first.
bool site_awaits_manager(const struct site_member_facts *f, const struct site_manager *m);
