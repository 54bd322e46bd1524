// Reads the command line of `init`, `join` and `reset`. ERR_INVALID names the option.
#pragma once

#include "manager/clients/cli/shell/options.h"
#include "manager/clients/cli/site/membership.h"

NODISCARD int request_read(const struct options *o, struct site_request *r, struct error *err);

// Reads the token and the manager for `join`. `manager` is an address or a name, with or without a port. Returns
// ERR_UNAVAILABLE if the name is unknown.
NODISCARD int request_read_invitation(const struct options *o, const char *manager, struct site_request *r,
                                      struct invitation *i, struct error *err);
