// The edge of moves (core/path/moves/moves.h): connections with other agents, by TLS with both certificates; the timer; and requests to the managers.
//
// The agent listens on MOVE_PORT of the host's address, and only while it has a part in a move.
// Threads: the control thread.
#pragma once

#include "common/io/rpc/conn.h"
#include "common/io/rpc/manager_link.h"
#include "common/io/node/node_troubles.h"
#include "hostagent/core/path/moves/moves.h"
#include "hostagent/dpdk/data_plane.h"
#include "hostagent/io/config.h"

#define MOVE_PORT 7404

struct move_control;

struct move_control_config {
	uv_loop_t *loop;
	const struct agent_file_config *agent;
	const struct store *store;
	struct addr_handles *handles;
	struct data_plane *dp;
	struct manager_link *link;
	struct node_troubles *troubles;
	bool (*place)(const struct dip_info *dip, void *user); // as of struct moves_io
	void *user;
};

NODISCARD int move_control_create(const struct move_control_config *config, struct move_control **ret_control);

// Once the link to the managers is destroyed. The memory goes with the loop's next turns. NULL is fine.
void move_control_destroy(struct move_control *c);

// Before an update is applied. Returns whether it has a DIP that has moved here.
bool move_control_merge(struct move_control *c, struct change_list *changes);

// The store has other DIPs, and the worker has its configuration. ERR_NO_MEMORY.
NODISCARD int move_control_on_store(struct move_control *c);

// An update has replaced all leases.
void move_control_on_leases(struct move_control *c);
bool move_control_awaits_leases(const struct move_control *c);

// The worker has news of a VM: it may be the first frame of one that is expected.
void move_control_on_vm_events(struct move_control *c);

// Why muxes do not reach a DIP that has moved here, in buf of CAUSE_BYTES; NULL: nothing is known.
const char *move_control_find_trouble(const struct move_control *c, const struct ip_addr *dip, char *buf);

// Says in the status what keeps the VM that is expected at status->interface from moving here.
void move_control_fill(const struct move_control *c, struct node_status *status);

enum {
	MOVE_N_COUNTERS = 0
#define X(name, type, help) +1 // NOLINT(bugprone-macro-parentheses)
	MOVE_COUNTERS(X)
#undef X
};
void move_control_read_counters(const struct move_control *c, struct counter ret_values[MOVE_N_COUNTERS]);
