// Many proxies decode %2F and normalise the path, and clients resolve ".." themselves. A request that names a VIP can
// then arrive as a request for another object, and nothing in it shows that. So the gateway refuses a path to which the
// name of an existing VIP could have led. Threads: a worker's.
#pragma once

#include "manager/clients/gateway/request/reply.h"
#include "manager/clients/http/syntax.h"

// `minds_all_paths`: also look for names that lead out of the VIPs' names, which costs a query for every request.
// False: 409, or the managers have failed.
bool path_guard_check(struct api_call *api, const struct operation *op, struct span path, bool minds_all_paths,
                      struct problem *p);
