// --agent-socket: the agent of this very host takes a change, and asks the leader itself. It works while no manager is in reach.
#pragma once

#include "manager/clients/api/addresses/attachment.h"
#include "manager/clients/cli/shell/command.h"
#include "manager/clients/cli/shell/polling.h"

// Sends the attachment's changes to this host's agent. The result has "dip", "host" and "version", which is 0 if the
// change has not reached the managers yet.
// If the agent refuses or does not answer, it sets `err` and returns STATUS_DONE.
NODISCARD enum status agent_socket_send(const struct cli *cli, const json_t *args, struct attachment *a,
                                        json_t **ret_result, struct error *err);

// Asks this host's agent whether a VM can move to this interface, and returns 0 if nothing blocks the move. `version`
// is the version at which the move was prepared.
NODISCARD int agent_socket_ask_ready(const struct cli *cli, const char *interface, uint64_t version, struct error *err);

// Begins the wait for the paths of a prepared move.
static inline struct polling move_polling_begin(const struct options *o)
{
	enum { FIRST_PAUSE_MS = 50, LAST_PAUSE_MS = 1000, READY_MS = 10000 };
	return polling_begin(FIRST_PAUSE_MS, LAST_PAUSE_MS, o->wait_ms != 0 ? o->wait_ms : READY_MS);
}
