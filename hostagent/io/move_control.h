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

// Closes the connections to other agents, and frees `c` in the loop's next iterations. Call it after the link to the
// managers is destroyed. Accepts NULL.
void move_control_destroy(struct move_control *c);

// Merges into an update the switches that the managers do not have yet, and announces the DIPs of VMs that start here.
// Call it before the update is applied. Returns true if the update has a DIP that has moved here.
bool move_control_merge(struct move_control *c, struct change_list *changes);

// Updates the moves from the store. Call it after the store's DIPs have changed, once the worker has its configuration.
// Fails with ERR_NO_MEMORY.
NODISCARD int move_control_on_store(struct move_control *c);

// Advances the moves after an update has replaced all leases.
void move_control_on_leases(struct move_control *c);
bool move_control_awaits_leases(const struct move_control *c);

// Checks whether an expected VM has sent its first frame, and advances its move. Call it when a worker signals a VM
// event.
void move_control_on_vm_events(struct move_control *c);

// Returns why the muxes do not reach a DIP that has moved here, or NULL if no fault is known. It writes the text to
// `buf`, which has CAUSE_BYTES.
const char *move_control_find_trouble(const struct move_control *c, const struct ip_addr *dip, char *buf);

// Adds to the status the blocker, if any, that keeps the VM expected at status->interface from moving here.
void move_control_fill(const struct move_control *c, struct node_status *status);

enum {
	MOVE_N_COUNTERS = 0
#define X(name, type, help) +1 // NOLINT(bugprone-macro-parentheses)
	MOVE_COUNTERS(X)
#undef X
};
void move_control_read_counters(const struct move_control *c, struct counter ret_values[MOVE_N_COUNTERS]);
