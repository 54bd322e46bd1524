// Remembers the managers that have said that they know less than SCHEMA_OLDEST.
//
// Full: further ones are left out.
#pragma once

#include "common/wire/message.h"

struct old_manager {
	char raft[ENDPOINT_TEXT_BYTES];
	struct error refusal;
};

struct old_managers {
	uint32_t n;
	struct old_manager items[REPLICAS_MAX];
};

// Returns ERR_VERSION, and both ways to upgrade, if the manager that describes itself in this reply is too old.
NODISCARD int old_managers_check_reply(const struct cluster_reply *reply, struct error *err);

// Records a member that is too old, or forgets one that has been upgraded.
void old_managers_note(struct old_managers *old, const struct cluster_reply *reply);

// Returns the refusal of the member with this Raft address, or NULL if it is not known to be too old.
const struct error *old_managers_lookup(const struct old_managers *old, const char *raft);
