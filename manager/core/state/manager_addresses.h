// No VIP and no DIP may have the address of a manager: muxes would draw its packets, or hosts answer for it.
//
// Only the leader and plans look at this, before a command is proposed: managers of earlier versions accepted such states, which must load and
// stay the same on every replica. What is there already may be changed and taken away.
#pragma once

#include "common/model/objects/store.h"

// Checks that the change gives no new VIP or DIP a manager's address, and no manager the address of a VIP or DIP.
// Returns ERR_CONFLICT otherwise, with a message that names the present holder of the address.
NODISCARD int manager_addresses_check(const struct store *store, const struct change *c, struct error *err);
