// Muxes and agents that hold the state of another cluster. A node drops that state when it joins, so the leader makes it wait.
//
//   they outnumber the cluster's own nodes   the managers have lost their data, and a restore is needed
//   otherwise                                they block nothing. If the cluster was in service before the first of them came, they were
//                                            moved here, and join after FOREIGN_WAIT_S. Else they wait for an operator
//
// Nothing here is replicated: refused nodes retry at least once a second, so a new leader soon knows them all.
// Pure; time is counted in steps. Memory: one entry for each certificate. Cost: O(log n) an attempt, O(n) a step, for n waiting nodes.
#pragma once

#include "manager/core/state/name_table.h"

#define FOREIGN_SETTLE_S 10 // for nodes to find a new leader
#define FOREIGN_WAIT_S 5 // for the other nodes of a lost cluster to appear
#define FOREIGN_FORGET_S 30 // after a node's last attempt

struct foreign_nodes { // all 0 when a leadership begins
	struct name_table waiting[2]; // hosts, muxes
	uint32_t n_registered; // of those: the cluster has a node of that name
	uint32_t now_s;
	uint32_t served_s; // with VIPs and nodes, while no node waited
};

struct own_nodes {
	uint32_t n_subscribed;
	uint32_t n_registered;
	bool has_vips;
};

struct foreign_attempt {
	const char *name;
	bool is_mux;
	bool is_registered;
};

// Frees the waiting nodes, and resets *f to its initial state.
void foreign_nodes_fini(struct foreign_nodes *f);

// Records a foreign node's attempt to subscribe. Returns true if the node may join.
bool foreign_nodes_on_attempt(struct foreign_nodes *f, const struct foreign_attempt *a, struct own_nodes own);
// Removes this node from the waiting nodes, if it is among them.
void foreign_nodes_remove(struct foreign_nodes *f, bool is_mux, const char *name);
// Advances the time by one second, and forgets the nodes that have stopped trying. Call it once a second.
void foreign_nodes_step(struct foreign_nodes *f, struct own_nodes own);

uint32_t foreign_nodes_count(const struct foreign_nodes *f);
bool foreign_nodes_has(const struct foreign_nodes *f, bool is_mux, const char *name);
// Returns true if the waiting nodes outnumber the cluster's own, which means that the managers have lost their data.
bool foreign_nodes_need_restore(const struct foreign_nodes *f, struct own_nodes own);
