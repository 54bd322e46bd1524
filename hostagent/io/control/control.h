// The agent's control: what managers send becomes the store, the store becomes the data plane's configuration.
//
//   manager_link --update--> store --> agent_config_update, or _create --> data_plane_set_config
//                              +-----> store_file (for the next process)
//                              +-----> prober (health of the VMs) --HealthReport--> manager_link
//   local_socket --command--> host checked and filled in --> manager_link_request --> leader --> reply passed back
//
// It serves with the last configuration for as long as no manager is reachable; after a restart with the one from the
// state directory, and after a reboot with the boot state (control_saved.c).
// Threads: everything on the thread of its uv loop.
#pragma once

#include <uv.h>

#include "common/io/rpc/conn.h"
#include "common/io/rpc/manager_link.h"
#include "common/model/objects/store.h"
#include "hostagent/dpdk/data_plane.h"
#include "hostagent/io/config.h"
#include "hostagent/io/flows/flow_files.h"

struct control;
struct shared_uplink;

// Loads the last configuration, begins to subscribe, listens on the local socket. Borrows all of its arguments; from now on its
// thread gives the handles of addresses. It keeps its own files beside the flow files.
NODISCARD int control_create(uv_loop_t *loop, const struct agent_file_config *config, struct flow_files *flows,
                             struct data_plane *dp, struct shared_uplink *shared, struct addr_handles *handles,
                             struct control **ret_control, struct error *err);

// The check of common/io/node/readiness.h.
const char *control_check_start(void *control);

// Closes everything; the memory goes with the loop's next turns. The data plane stays as it is.
void control_destroy(struct control *c);

// Valid until control_destroy.
struct node_troubles *control_troubles(struct control *c);
struct status_filler *control_uplink_filler(struct control *c);
