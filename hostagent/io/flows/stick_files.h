// The memory of the shards' stick tables (core/flows/stick_table.h): the files `affinity`, `affinity.1` and so on in
// state_dir.
//
// They are created when an endpoint first has an affinity timeout, so other hosts pay nothing. A file belongs to its
// shard's flow table, and begins empty whenever that does. If state_dir has no room, the table lasts only as long as
// the process.
// Threads: the control thread.
#pragma once

#include "hostagent/core/config/config_change.h"
#include "hostagent/dpdk/data_plane.h"
#include "hostagent/io/flows/flow_files.h"

// Gives each worker its stick table, if it has none and a changed VIP needs one. Call it before the workers get the
// configuration. flow_files_close releases the tables.
void stick_files_follow(struct flow_files *f, struct data_plane *dp, const struct store *store,
                        const struct config_change *change);
