// Reads the options of `init` and `join` that describe the fabric.
#pragma once

#include "manager/clients/cli/shell/options.h"
#include "manager/clients/cli/site/fabric.h"

// ERR_INVALID begins with the option, and never quotes the password. The caller has set f->addresses.
NODISCARD int fabric_options_read(const struct options *o, struct fabric *f, struct error *err);
