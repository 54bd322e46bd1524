// Reads the states that the nodes of a lost site have saved, and brings its backup up to date with them
// (manager/core/lineage/node_memory.h).
#pragma once

#include "manager/clients/cli/shell/command.h"

// Commits the newer revocations to the new site, whose managers carry them across the restore. Sets *ret_bytes to a
// snapshot with the newer leases and locators, for memory_free, or leaves it NULL if no node was read.
NODISCARD int node_states_update_backup(struct cli *cli, const uint8_t *backup, size_t n, uint8_t **ret_bytes,
                                        size_t *ret_n, struct error *err);
