// The tenant and the pool of a new object whose request names none.
#pragma once

#include "manager/clients/api/base/operation.h"

// Finds the caller's identity. It comes from the certificate or, if a gateway makes the call, from the caller's token.
NODISCARD int defaults_find_caller(struct api_call *call, struct identity *ret_who);

// Finds the caller's default tenant. A tenant gets its own name, or the only tenant of its grant, and that grant is
// added to `state`. Other callers get "default". The result may point into `who` or `state`.
NODISCARD int defaults_find_tenant(struct client *c, const struct identity *who, struct store *state,
                                   const char **ret_tenant, struct error *err);

// Adds all pools to the state.
NODISCARD int defaults_fetch_pools(struct client *c, struct store *state, struct error *err);

// Returns the default pool: the only pool, or else the one called "default". Returns NULL if there is no such pool.
const struct pool *defaults_lookup_pool(const struct store *state);
