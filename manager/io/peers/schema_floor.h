// Keeps everything below SCHEMA_OLDEST (common/model/schema.h) away from the rest of the manager.
//
//   the site          its leader raises it, and serves only afterwards
//   a node or client  is refused (requests.c). A node keeps forwarding by the state that it has
//   a manager         would end at that raise. So while the site is below the floor, this one does not run beside it.
//                     One that comes after the raise ends by itself, and its message asks for the newer version
//
// An old manager may start later than this one, which may then be elected. So the leader asks all members before it
// raises the schema. A member that does not answer counts as stopped.
#pragma once

#include "manager/io/service.h"

// Returns ERR_VERSION if the site is below the floor and has a running manager that is too old.
NODISCARD int schema_floor_check_managers(const struct server *s, struct error *err);

extern const struct service schema_floor_hooks;
