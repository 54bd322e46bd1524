// ananta-resolver.service, which runs `anantactl resolver run` on this machine. No package has the unit, since it names
// the machine's addresses.
#pragma once

#include "common/base/error.h"

#define RESOLVER_UNIT_FILE "/etc/systemd/system/ananta-resolver.service"
#define UNBOUND_HOME "/var/lib/unbound"
#define RESOLVER_DIR UNBOUND_HOME "/ananta" // AppArmor and SELinux let unbound use few other places

// Writes and starts the unit with these options of the command, and returns once the resolver answers. Fails with
// ERR_IO.
NODISCARD int resolver_unit_enable(const char *options, struct error *err);

// Stops the resolver, and deletes its unit and its names. It succeeds on a machine without a resolver. Fails with
// ERR_IO.
NODISCARD int resolver_unit_remove(struct error *err);
