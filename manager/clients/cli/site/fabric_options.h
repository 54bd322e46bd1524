// Reads the options of `init` and `join` that describe the fabric.
#pragma once

#include "manager/clients/cli/shell/options.h"
#include "manager/clients/cli/site/fabric.h"

// Reads the fabric options into `f`, whose addresses the caller must have set. The message of ERR_INVALID begins with
// the option, and never quotes the password.
NODISCARD int fabric_options_read(const struct options *o, struct fabric *f, struct error *err);
