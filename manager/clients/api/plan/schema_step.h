// Finds out whether the cluster must and can move to a later schema (common/model/schema.h).
#pragma once

#include <jansson.h>

#include "manager/clients/rpc/client.h"

struct schema_step {
	uint32_t from; // of the cluster; 0: nobody was asked
	uint32_t to; // for command_terms.schema; 0: it stays
	const char *feature; // that needs it; may be NULL
	struct error refusal; // code 0, or why the leader will refuse the changes
};

// Asks each manager, unless the changes need no later schema than the first. ERR_TIMEOUT: the schema must rise, and a manager is silent.
NODISCARD int schema_step_find(const struct client_config *managers, const struct change_list *changes,
                               struct schema_step *ret_step, struct error *err);

// The same, but it asks nobody if the schema `present` is enough.
NODISCARD int schema_step_from(uint32_t present, const struct client_config *managers,
                               const struct change_list *changes, struct schema_step *ret_step, struct error *err);

// The step to the latest schema that all managers know, but no further than `most`.
NODISCARD int schema_step_up_to(const struct client_config *managers, uint32_t most, struct schema_step *ret_step,
                                struct error *err);

// The oldest of the earlier releases that can run a cluster at this schema. NULL: none can.
const char *schema_oldest_release(uint32_t schema);

// The shape SchemaStep, or NULL if the schema stays.
json_t *schema_step_make(const struct schema_step *step);

// Sets state->nodes_schema, if a history is so long that it matters to a plan's warnings, and the leader answers.
void schema_step_ask_nodes(struct client *c, struct store *state);
