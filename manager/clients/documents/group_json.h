// A security group as a JSON document, in both directions, and what a plan says of a change to one.
#pragma once

#include <jansson.h>

#include "common/model/objects/store.h"
#include "common/model/qualified_name.h"

// Reads and validates a security group's document, ignoring its member "status". In an error's sentence, `path`
// precedes the field.
NODISCARD int group_json_read(json_t *root, const char *path, struct security_group **ret_group, struct error *err);
json_t *group_json_make(const struct security_group *g);

// Returns a warning for each rule of `g` that names a group that `state` lacks. `state` must contain `g` itself.
json_t *group_json_warnings(const struct store *state, const struct security_group *g);

// Returns a plan's entry for the group `id`, in this form:
// { "group": "shop/db", "action": "create" | "change" | "delete", "members": N,
//   "add": [ RULE, .. ], "remove": [ .. ], "warnings": [ .. ] }
json_t *group_json_plan(const struct store *before, const struct store *after, const struct ip_addr *id,
                        uint32_t n_members);

// Splits a group's full name, TENANT/NAME, into its parts. Returns ERR_INVALID if the name is malformed.
NODISCARD int group_json_split_name(const char *text, struct qualified_name *ret_name, struct error *err);
// Parses TENANT/NAME into the group's ID. Returns ERR_INVALID if the name is malformed.
NODISCARD int group_json_parse_name(const char *text, struct ip_addr *ret_id, struct error *err);
