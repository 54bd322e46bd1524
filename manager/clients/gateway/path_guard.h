// Many proxies decode %2F and normalise the path, and clients resolve ".." themselves. A request that names a VIP can
// then arrive as a request for another object, and nothing in it shows that. So the gateway refuses a path to which the
// name of an existing VIP could have led. Threads: a worker's.
#pragma once

#include "manager/clients/gateway/request/reply.h"
#include "manager/clients/http/syntax.h"

// Checks that the path cannot be a rewritten request for another, existing VIP. Returns false and fills *p if it can be
// (409), or if a query to the managers fails.
// With `minds_all_paths`, it also looks for names that lead out of the VIPs' part of the path, which costs a query for
// every request.
bool path_guard_check(struct api_call *api, const struct operation *op, struct span path, bool minds_all_paths,
                      struct problem *p);
