// Runs the probes of the paths to the hosts (mux/core/health/path_probes.h), and reports their outcome to the leader if
// it wants reports.
//
//   timer, each PATH_PROBES_STEP_US: answers --> path_probes --> probes --> the first worker
//                                                  '--> PATH_REPORT --> leader
//
// The pings to VIPs (mux/core/routes/vip_probes.h), the probes of single DIPs and of prefixes
// (mux/core/health/dip_probes.h and prefix_probes.h) and the role notices use the same timer and rings.
// Threads: the control thread.
#pragma once

#include <uv.h>

#include "common/io/node/node_config.h"
#include "common/io/node/node_troubles.h"
#include "common/wire/message.h"
#include "mux/core/health/dip_probes.h"
#include "mux/core/health/path_probes.h"
#include "mux/core/routes/announcement.h"
#include "mux/core/routes/vip_probes.h"
#include "mux/dpdk/workers.h"

struct path_prober;
struct updater;

struct path_prober_parts { // borrowed; they outlive the prober
	struct workers *workers;
	const struct updater *updater; // NULL: neither role notices nor probes of single DIPs are sent
	const char *name; // of the mux
	struct node_troubles *troubles;
	bool has_ip4; // whether the mux has an address of each family; neither: nothing is probed
	bool has_ip6;
	uint32_t mtu; // of the uplink
	const struct node_config *routed_node; // the mux's configuration if it pings its VIPs, else NULL
	bool are_pings_allowed; // see vip_probes_config
	const struct announcement *announcement;
	void (*tell)(const struct message *m, void *user); // the leader
	void (*on_step)(struct path_probes *paths, struct mono_time now, void *user); // NULL: nobody follows them
	void *user;
};

// Creates the prober, and starts its timer. Fails with ERR_NO_MEMORY.
NODISCARD int path_prober_create(uv_loop_t *loop, const struct path_prober_parts *parts,
                                 struct path_prober **ret_prober);
// Stops and frees the prober. Accepts NULL.
void path_prober_destroy(struct path_prober *p);

// Updates the probed hosts and the role notices, once the live tables have this change.
void path_prober_on_hosts(struct path_prober *p, const struct store *store, const struct tables_change *change);

// Handles the leader's PATH_ASK: probes these hosts afresh, and turns on reports to the leader.
void path_prober_on_ask(struct path_prober *p, const struct path_list *hosts);
// Turns off reports, because the connection to the leader is gone.
void path_prober_on_link_down(struct path_prober *p);

// Returns the state of the path probes.
struct path_probes *path_prober_paths(struct path_prober *p);
struct vip_probes *path_prober_vips(struct path_prober *p);
const struct dip_probes *path_prober_dips(const struct path_prober *p);

// Schedules a report of all known paths, if the leader has asked for reports. The leader asks before it sends the first
// update, but reports reach it only once the link is up.
void path_prober_on_link_up(struct path_prober *p);
