// Keeps unbound's views in step with the managers. It asks the leader which networks have changed, and fetches only
// those.
#pragma once

#include "manager/clients/cli/resolver/unbound.h"
#include "manager/clients/cli/shell/command.h"

// Polls the managers and updates unbound's views. Call unbound_start first. It outlasts every outage of the managers,
// so only a signal ends it.
[[noreturn]] void feeder_run(struct cli *cli, struct resolver_addresses *own);
