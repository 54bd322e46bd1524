// --wait of commands that change the configuration: until all muxes and agents that are connected have it.
#pragma once

#include "manager/clients/cli/shell/command.h"

// Waits when it was asked for, WAIT_DEFAULT_S unless --wait=SECONDS or --timeout say how long, and says who lags: in text at once,
// in JSON into *document (NULL without -o json). STATUS_UNREACHABLE when some do at the end.
NODISCARD enum status ack_wait(struct cli *cli, uint64_t version, json_t *document);

// Waits until the managers have replaced the cluster's keys and those nodes have the last step, which drops the last old
// key. If `limit_ms` passes first, *ret_steps_left is not 0. A limit of 0 is none. cli->state has the keys afterwards.
NODISCARD enum status ack_wait_for_keys(struct cli *cli, uint32_t limit_ms, uint32_t *ret_steps_left);

#define WAIT_DEFAULT_S 30
