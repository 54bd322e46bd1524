// Internal interface of the agent's control thread.
#pragma once

#include "common/io/capture/capture_node.h"
#include "common/io/conn.h"
#include "common/io/kernel_watch.h"
#include "common/io/manager_link.h"
#include "common/io/membership_socket.h"
#include "common/io/node_troubles.h"
#include "common/io/state_saver.h"
#include "common/io/uplink/status_filler.h"
#include "common/model/objects/store.h"
#include "hostagent/core/handle_sweeper.h"
#include "hostagent/core/services/ejections.h"
#include "hostagent/dpdk/data_plane.h"
#include "hostagent/io/announcer.h"
#include "hostagent/io/attach_guard.h"
#include "hostagent/io/claim_control.h"
#include "hostagent/io/config.h"
#include "hostagent/io/flow_files.h"
#include "hostagent/io/link_watch.h"
#include "hostagent/io/local_socket.h"
#include "hostagent/io/mac_learner.h"
#include "hostagent/io/move_control.h"
#include "hostagent/io/prober.h"
#include "hostagent/io/snat_control.h"
#include "hostagent/io/traffic_control.h"

#define REFUSED_FLOWS_MS 60000u // for which the alarm outlasts the last refusal

// The drops for lack of room, when they last rose.
struct refused_flows {
	uint64_t n_of_table;
	uint64_t n_of_dips;
	uint64_t at_ms;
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
	struct state_saver *saver;
	uint64_t n_returned; // leases that were given back when something was saved last
	uv_loop_t *loop;
	struct manager_link *link;
	struct local_socket *socket;
	struct capture_node *capture;
	uv_timer_t tend;
	bool tends_soon;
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
	struct kernel_watch *kernel;
	struct move_control *moves;
	struct membership_socket *membership;
	bool has_had_leader; // since this process started
	bool is_locked_out; // since it last had one
	uint32_t n_open_handles;
};

// ---- control_alarms.c ----

// The DIP's state, as the status names it.
const char *control_dip_state(const struct control *c, const struct agent_dip *dip);

// Reports each VM's port to the prober. Opening all ports takes a while after a start, so a port counts as missing only
// once is_settled is true.
void control_update_prober(struct control *c, bool is_settled);

// Raises and clears the alarms about the certificate, addresses, gateways, interfaces, workers and the flow table.
void control_update_alarms(struct control *c);

// ---- control_status.c ----

// Answers a status request. user is the struct control.
void control_fill_status(struct node_status *status, void *user);
