// Internal interface of the agent's control thread.
#pragma once

#include "common/io/node/capture/capture_node.h"
#include "common/io/rpc/conn.h"
#include "common/bgp/gateway_watch.h"
#include "common/io/node/kernel_watch.h"
#include "common/io/rpc/manager_link.h"
#include "common/io/node/membership_socket.h"
#include "common/io/node/node_troubles.h"
#include "common/io/node/state_saver.h"
#include "common/io/node/uplink/status_filler.h"
#include "common/model/objects/store.h"
#include "hostagent/core/handle_sweeper.h"
#include "hostagent/core/health/ejections.h"
#include "hostagent/core/health/modes.h"
#include "hostagent/core/health/notice_stamps.h"
#include "hostagent/dpdk/data_plane.h"
#include "hostagent/io/announcer.h"
#include "hostagent/io/attach_guard.h"
#include "hostagent/io/claim_control.h"
#include "hostagent/io/config.h"
#include "hostagent/io/connection_lister.h"
#include "hostagent/io/connection_log/connection_log.h"
#include "hostagent/io/flows/flow_files.h"
#include "hostagent/io/direct_control.h"
#include "hostagent/io/link_watch.h"
#include "hostagent/io/local_socket.h"
#include "hostagent/io/mac_learner.h"
#include "hostagent/io/move_control.h"
#include "hostagent/io/owner_reporter.h"
#include "hostagent/io/health/prober.h"
#include "hostagent/io/snat/snat_control.h"
#include "hostagent/io/health/traffic_control.h"
#include "hostagent/io/usage/usage_control.h"

#define REFUSED_FLOWS_MS 60000u // for which the alarm outlasts the last refusal

// The drops for lack of room, when they last rose.
struct refused_flows {
	uint64_t n_of_table;
	uint64_t n_of_dips;
	uint64_t at_ms;
};

struct saved_file {
	struct control *control;
	struct state_saver *saver; // NULL: the configuration turns this file off
	uint64_t n_returns_taken; // leases that had been given back at the last snapshot
	uint64_t n_returns_saved; // and at the last one that was written
};

struct control {
	const struct agent_file_config *config;
	const struct state_dir *dir;
	struct flow_files *flows;
	struct data_plane *dp;
	struct shared_uplink *shared; // NULL: the uplink is the agent's own
	struct addr_handles *handles;
	struct handle_sweeper sweeper;
	struct store store;
	struct agent_config *spare; // as the worker's (config.h); NULL: the next change makes one
	struct snat_control snat;
	struct prober *prober;
	struct ejections ejections;
	struct traffic_control traffic;
	struct usage_control *usage;
	uv_timer_t mux_reports;
	uint64_t asked_until_ms; // until then a mux wants them
	struct modes modes;
	struct notice_stamps notice_stamps;
	uint64_t n_stale_notices;
	bool has_new_notices;
	bool has_booted; // no earlier process has served, and no leader has got a whole report since
	struct saved_file for_restart;
	struct saved_file for_boot;
	struct snat_image saved_leases; // as they were loaded, until the first update
	bool is_of_earlier_boot; // the store is, until the first update. Meanwhile the files stay as they are
	uv_timer_t boot_wait;
	struct {
		uint64_t version;
		char source[ENDPOINT_TEXT_BYTES];
	} early_denial; // the newest refusal of this host that came while the store was empty
	uv_loop_t *loop;
	struct manager_link *link;
	struct local_socket *socket;
	struct capture_node *capture;
	struct connection_lister lister;
	struct owner_reporter owner_reporter;
	uv_timer_t tend;
	bool tends_soon;
	uint64_t began_ms; // of the loop
	bool has_served; // it has opened the ports of a configuration, and set their routes
	struct link_watch links;
	uv_timer_t orders;
	uv_poll_t reports;
	uv_poll_t vm_events;
	struct mac_learner macs;
	struct claim_control claims;
	struct attach_guard attachments;
	struct vm_runs runs;
	struct node_troubles troubles;
	struct refused_flows refused_flows;
	struct status_filler uplink_filler;
	struct announcer announcer;
	struct direct_control direct;
	struct kernel_watch *kernel;
	struct gateway_watch *gateways;
	struct move_control *moves;
	struct membership_socket *membership;
	bool has_had_leader; // since this process started
	bool is_locked_out; // since it last had one
	uint32_t n_open_handles;
};

// ---- control_alarms.c ----

// Returns the DIP's state, as the status names it.
const char *control_dip_state(const struct control *c, const struct agent_dip *dip);

// Reports each VM's port to the prober. Opening all ports takes a while after a start, so a port counts as missing only
// once is_settled is true.
void control_update_prober(struct control *c, bool is_settled);

// Raises and clears the alarms about the certificate, addresses, interfaces, workers and the flow table.
void control_update_alarms(struct control *c);

// ---- control_modes.c ----

// Updates the backends' modes from the store. Call it before the workers get the store's configuration. Fails with
// ERR_NO_MEMORY.
NODISCARD int control_configure_modes(struct control *c);

// Records a role notice if it is fresh, for the next control_update_modes. `user` is the struct control.
void control_on_role_notice(const struct heard_notice *heard, void *user);

// Gives the workers the backends' modes if they have changed. Call it after notices, and every second.
void control_update_modes(struct control *c);

// ---- control_saved.c ----

NODISCARD int control_start_savers(struct control *c, struct error *err);

// Schedules a write of both files: the state for a restart, and the boot state.
void control_save(struct control *c);
// Schedules a write of the boot state only.
void control_save_for_boot(struct control *c);

// Saves the state often enough that the files' time of the last contact with a leader stays recent enough for the
// leases. Call it every second.
void control_save_seen(struct control *c);

bool control_has_boot_state(const struct control *c);
// Returns the log position of the boot state, or all 0 if the file cannot be read.
struct log_position control_read_boot_position(const struct control *c);
// Returns true if an earlier process of this boot has used the boot state.
bool control_has_used_boot_state(const struct control *c);

// Fills the empty store and saved_leases from one of the two files, and reports how long ago the agent had a leader.
// The VMs of an earlier boot count as stopped. Returns false if the file is missing or unusable.
bool control_load(struct control *c, const struct saved_file *file, uint64_t *ret_unseen_ms);

// Queues saved_leases for the worker. After a reboot, a VM's leases wait until it starts, so call it again then.
void control_use_saved_leases(struct control *c, uint64_t unseen_ms);

// ---- control_status.c ----

// Answers a status request. user is the struct control.
void control_fill_status(struct node_status *status, void *user);
