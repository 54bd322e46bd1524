// Waits until a new VIP is served: the connected muxes and agents have it, and a mux announces it.
//
// Servers that are down get a warning and no wait, because they may be started later.
#pragma once

#include "manager/clients/cli/shell/command.h"

// Waits until the VIP is served. It prints the outcome, or adds "served" and "warnings" to `document` unless that is
// NULL. Returns STATUS_UNREACHABLE if the time runs out.
// The DIPs of a new VIP serve before their first probe, so with `awaits_probes` it first waits for those probes to end.
NODISCARD enum status served_wait(struct cli *cli, const struct ip_addr *vip, uint64_t version, bool awaits_probes,
                                  json_t *document);
