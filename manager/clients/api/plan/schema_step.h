// Finds out whether the cluster must and can move to a later schema (common/model/schema.h).
#pragma once

#include <jansson.h>

#include "manager/clients/rpc/client.h"

struct schema_step {
	uint32_t from; // of the cluster; 0: nobody was asked
	uint32_t to; // for command_terms.schema; 0: it stays
	const char *feature; // that needs it; may be NULL
	struct error refusal; // code 0, or why the site cannot take the changes
};

// Finds the schema step that the changes need. Queries each manager, unless SCHEMA_OLDEST is enough for the changes.
// Returns ERR_TIMEOUT if the schema must rise and a manager does not answer.
NODISCARD int schema_step_find(const struct client_config *managers, const struct change_list *changes,
                               struct schema_step *ret_step, struct error *err);

// Works like schema_step_find, but queries no manager if the schema `present` is enough for the changes.
NODISCARD int schema_step_from(uint32_t present, const struct client_config *managers,
                               const struct change_list *changes, struct schema_step *ret_step, struct error *err);

// Finds the step to the latest schema that all managers know, but no further than `most`. Returns ERR_VERSION if a
// manager is too old.
NODISCARD int schema_step_up_to(const struct client_config *managers, uint32_t most, struct schema_step *ret_step,
                                struct error *err);

// Returns the step in the shape SchemaStep, or NULL if the schema does not change.
json_t *schema_step_make(const struct schema_step *step);
