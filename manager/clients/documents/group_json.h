// A security group as a JSON document, in both directions, and what a plan says of a change to one.
#pragma once

#include <jansson.h>

#include "common/model/objects/store.h"
#include "common/model/qualified_name.h"

// `path` stands in front of the field in the sentence of a failure. A member "status" is ignored.
NODISCARD int group_json_read(json_t *root, const char *path, struct security_group **ret_group, struct error *err);
json_t *group_json_make(const struct security_group *g);

// Sentences about what its author has probably not meant, in a state that holds the group.
json_t *group_json_warnings(const struct store *state, const struct security_group *g);

// { "group": "shop/db", "action": "create" | "change" | "delete", "members": N, "add": [ RULE, .. ], "remove": [ .. ], "warnings": [ .. ] }
json_t *group_json_plan(const struct store *before, const struct store *after, const struct ip_addr *id,
                        uint32_t n_members);

// TENANT/NAME. ERR_INVALID.
NODISCARD int group_json_split_name(const char *text, struct qualified_name *ret_name, struct error *err);
NODISCARD int group_json_parse_name(const char *text, struct ip_addr *ret_id, struct error *err);
