// --agent-socket: the agent of this very host takes a change, and asks the leader itself. It works while no manager is in reach.
#pragma once

#include "manager/clients/api/addresses/attachment.h"
#include "manager/clients/cli/shell/command.h"

// The result has "dip", "host" and "version", which is 0 if the managers have not been told yet.
// A refusal or a missing answer is left in `err`, with STATUS_DONE.
NODISCARD enum status agent_socket_send(const struct cli *cli, const json_t *args, struct attachment *a,
                                        json_t **ret_result, struct error *err);

// 0 if nothing keeps a VM from moving to this interface. `version` is that of the preparation.
NODISCARD int agent_socket_ask_ready(const struct cli *cli, const char *interface, uint64_t version, struct error *err);
