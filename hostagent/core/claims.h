// Turns what VMs show of their shared addresses into claims for the leader (common/model/objects/dip_sharing.h).
//
// An announcement is claimed until the leader has answered. It can also get lost, or be made before the address is
// shared. So the workers probe each sharer once a second, and the host reports a VM that has the address without
// holding it, and a holder that has it no more.
// Threads: the control thread. The state lies in the snapshot that is in use.
#pragma once

#include "hostagent/core/config/config.h"

#define CLAIM_INTERVAL_US 1000000u // between two claims of one VM for one address
#define CLAIM_BURST_US 100000u // keepalived repeats each announcement at once, and those count as one
#define CLAIM_SILENCE_US 2500000u // a VM that has missed two probes does not have the address
#define CLAIMS_PER_COMMAND 256

// Copies the state of the claims from `before`, which may be NULL, to `config`. Call it once the workers have switched
// to `config`.
void claims_carry_over(const struct agent_config *before, const struct agent_config *config, struct mono_time now);

// Appends the claims that are due to `changes`, up to CLAIMS_PER_COMMAND. Returns 0 or ERR_NO_MEMORY.
NODISCARD int claims_collect(const struct agent_config *config, const struct store *store, struct mono_time now,
                             struct change_list *changes);

// Records whether the leader has applied the claims that claims_collect appended last, or they have failed.
void claims_on_answer(const struct agent_config *config, bool is_applied);

// Updates which shared addresses this host yields, and returns true if that has changed for any address.
// A host without a leader cannot learn that another VM has claimed an address. So it stops attracting the packets of an
// address that its own VM has given up.
bool claims_yield(const struct agent_config *config, const struct store *store, bool has_leader, struct mono_time now);
