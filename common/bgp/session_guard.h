// Ends a node's BGP and BFD sessions at its routers when the program stops or dies. BIRD cannot, since its packets
// pass through the program. A router would otherwise keep the old sessions, refuse the new ones, and drop the routes
// when a timer expires, long after the restart.
//
// A host with graceful restart and with routes starts one, also when BIRD ends or hangs. Any other node sends a Cease
// and a BFD Down.
// The frames come from the BGP snoop table (common/packet/bgp_snoop.h), which lies in the watchdog's page.
// Threads: the control thread, and the watchdog's process.
#pragma once

#include "common/bgp/bgp_config.h"
#include "common/io/node/watchdog_process.h"
#include "common/packet/bgp_snoop.h"

struct session_guard_page {
	struct watchdog_page common;
	alignas(64) struct bgp_book book;
	bool guards_sessions;
	char interfaces[NODE_LINKS][NODE_INTERFACE_BYTES];
	struct ip_addr aliases[NODE_LINKS]; // by which BIRD knows the router of an unnumbered link; else unspecified
	uint16_t vlan;
	struct bgp_config bgp;
};

// Sets up the watchdog's page, and returns the BGP snoop table for the worker to fill. Returns NULL if this node's
// sessions are not guarded. A host's table is closed at first, and its agent opens it once the routes are set.
struct bgp_book *session_guard_begin(struct watchdog_process *w, const struct node_config *node,
                                     const struct bgp_file_config *bgp);

// Copies the peers and their passwords into the watchdog's page, as is needed after a reload. `w` may be NULL.
void session_guard_set_peers(struct watchdog_process *w, const struct bgp_file_config *bgp);

// Ends the watchdog and the sessions, within 0.1 s. For a graceful restart, the routes must still exist. Accepts NULL.
void session_guard_stop(struct watchdog_process *w);

// The routers whose sessions were ended without a graceful restart.
struct ended_sessions {
	uint32_t n_routers;
	uint32_t n_reached; // the kernel has taken a frame for them
};

// Watches the program until it is dead, and then ends its sessions. It runs in the watchdog's process.
struct ended_sessions session_guard_watch(const struct watchdog_program *program, const struct watchdog_page *page);
