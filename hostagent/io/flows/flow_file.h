// The flow table's memory: its entries in a file of state_dir, which a new process attaches to, its index beside them in
// anonymous memory, in one block of addresses (core/flows/flow_table.h).
//
// A file that attach refuses is set aside as flows.damaged, with an event that says why, and the agent begins with an empty
// table. A file of another capacity (max_flows was changed) is carried over. All memory is allocated here, at the start: a
// tmpfs that is too small is an error now, and not a SIGBUS later. The addresses of IPv6 flows are a hole in the file until the host has a DIP
// of IPv6 (lacks_room6). On a shared uplink, dpdk/flow_growth.h then gives the unused part back.
// Threads: open and close on the main one, before and after the data plane.
#pragma once

#include "common/base/mono.h"
#include "hostagent/core/flows/flow_table.h"
#include "common/io/os/state_dir.h"

struct flow_file {
	void *map; // all that is mapped
	size_t map_bytes;
	bool is_restored; // attached to what another process left
};

struct flow_file_config {
	const struct state_dir *dir;
	const char *host;
	uint32_t shard; // the file of shard 0 is "flows", and the others are "flows.1" and so on
	uint32_t capacity;
	bool keeps_holes; // a table that grows on demand (dpdk/flow_growth.h) begins small, or at its last size
	struct addr_handles *handles; // of the process; the calling thread gives them
	struct mono_time now;
};

// Both fail with ERR_IO or ERR_NO_MEMORY.
NODISCARD int flow_file_open(struct flow_file *f, const struct flow_file_config *c, struct flow_table *ret_table,
                             struct error *err);

// Opens a file with the capacity that it has. If there is no usable one, `f` and the table are all 0.
NODISCARD int flow_file_open_left(struct flow_file *f, const struct flow_file_config *c, struct flow_table *ret_table,
                                  struct error *err);

void flow_file_remove(const struct state_dir *dir, uint32_t shard);
void flow_file_close(struct flow_file *f);
