// The tenant and the pool of a new object whose request names none.
#pragma once

#include "manager/clients/api/base/operation.h"

// The certificate's identity, or the token's if a gateway asks.
NODISCARD int defaults_find_caller(struct api_call *call, struct identity *ret_who);

// A tenant's own name, or the only tenant of its grant, which is added to `state`. Other callers get "default".
// The result points into `who` or `state`.
NODISCARD int defaults_find_tenant(struct client *c, const struct identity *who, struct store *state,
                                   const char **ret_tenant, struct error *err);

// Adds all pools to the state.
NODISCARD int defaults_fetch_pools(struct client *c, struct store *state, struct error *err);

// The only pool, or the one called "default", or NULL.
const struct pool *defaults_lookup_pool(const struct store *state);
