// Objects of the state as JSON: in the audit record, and where anantactl prints grants and quotas. Secrets are left out.
#pragma once

#include <jansson.h>

#include "common/model/objects/object.h"

// Returns the object of a change as JSON, or JSON's null for a deletion. The caller frees the result with json_decref.
json_t *object_json_make(const struct change *c);

json_t *object_json_of_prefixes(const struct ip_prefix *prefixes, uint32_t n);
json_t *object_json_of_grant(const struct grant *g);
json_t *object_json_of_quota(const struct quota *q);
json_t *object_json_of_access(const struct access_token *t);
json_t *object_json_of_caller(const struct caller *c);
// Returns a join token as JSON, without its hash.
json_t *object_json_of_token(const struct token *t);
json_t *object_json_of_pool(const struct pool *pool);

// Writes the name by which people know the object into buf, and returns buf: "203.0.113.10", "shop/db" or
// "agent/host1". The buffer must have OBJECT_NAME_BYTES.
#define OBJECT_NAME_BYTES (VIP_NAME_BYTES + 8) // a VIP's name is the longest, and its kind may stand before it
const char *object_format_name(const struct change *c, char *buf);
