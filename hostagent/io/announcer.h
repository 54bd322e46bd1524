// The routes that the host's BIRD announces, where the agent's configuration has "bgp": each DIP whose port is open, the VIPs with
// vm.direct of those DIPs, and the host's outside addresses.
//
// With proxy_arp, the host joins the multicast groups of the same addresses instead, or as well.
//
// The host's prefixes replace the routes that they cover (hostagent/core/host_routes.h). The kernel's routes hang on a
// tun of this process, and end with it, but the routers keep theirs for a while (session_guard.h).
// Threads: the control thread.
#pragma once

#include "common/bgp/session_watch.h"
#include "common/io/node/uplink/node_groups.h"
#include "common/io/os/state_dir.h"
#include "hostagent/core/host_routes.h"
#include "hostagent/dpdk/data_plane.h"
#include "hostagent/io/config.h"

struct announcer {
	struct node_troubles *troubles;
	struct netlink *netlink; // NULL: there is no "bgp"
	struct routes routes;
	struct route_prefixes prefixes; // those of the configuration, and those that the managers have added
	struct host_routes wanted;
	const struct agent_file_config *config;
	const struct state_dir *dir;
	uv_loop_t *loop;
	const struct store *store;
	uint64_t listed_version; // of the store, when `wanted` was updated
	bool has_had_leader; // the caller sets it
	struct session_watch *sessions;
	uint64_t announced; // a hash of what is
	struct node_groups *groups; // NULL: the agent answers for no DIP on the segment
	bool has_only_members; // as proxies_members
	uint64_t joined; // a hash of the addresses whose groups are joined
	uint32_t first_slot; // of those addresses
};

// Sets up the routes, the session watch and the multicast groups that the configuration asks for. It borrows its
// arguments. Fails with ERR_IO or ERR_NO_MEMORY. Call announcer_fini after a failure, too.
NODISCARD int announcer_init(struct announcer *a, uv_loop_t *loop, const struct agent_file_config *config,
                             const struct state_dir *dir, const struct store *store, struct node_troubles *troubles,
                             struct error *err);
void announcer_fini(struct announcer *a);

// Brings the routes and groups in line with the data plane. It logs a failure, and the next call tries again.
void announcer_tend(struct announcer *a, const struct data_plane *dp);

// Lets BIRD reach the routers after the start. A graceful restart waits for all routes, since a router flushes those
// that a new session does not begin with.
void announcer_allow_sessions(const struct announcer *a, bool has_all_routes);

// Updates the routes like announcer_tend, but compares them with the kernel's table even if the data plane has not
// changed. Call it only if the configuration has "bgp".
NODISCARD int announcer_restore(struct announcer *a, const struct data_plane *dp, struct error *err);

// Returns the number of VMs that have a DIP outside the host's prefixes.
uint32_t announcer_count_displaced(const struct announcer *a, const struct data_plane *dp);

// Adds the BGP sessions to the status.
void announcer_fill(const struct announcer *a, struct node_status *status);
