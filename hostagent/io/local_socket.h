// The agent's Unix socket: VMs are attached and detached by those who start them, on the host itself.
//
// Answered: STATUS_REQUEST; VM_LIST_REQUEST (vm_sync.h);
// COMMAND_REQUEST with puts and deletes of DIPs of this host (an empty host name becomes this
// host's), which goes to the leader. The reply to a command is given when this agent has the new configuration, too (or
// LOCAL_APPLY_MS later), so that who attached a VM may start it. All else is an error. The socket is root's (0600).
// A start or stop that waits for a leader (vm_runs.h) is answered at once, with version 0.
// Limits: LOCAL_CONNS_MAX connections, LOCAL_REQUESTS_MAX commands under way.
// Threads: everything on the thread of its uv loop.
#pragma once

#include <uv.h>

#include "common/model/objects/store.h"
#include "hostagent/io/vm_runs.h"

#define LOCAL_CONNS_MAX 64
#define LOCAL_REQUESTS_MAX 64
#define LOCAL_APPLY_MS 2000

struct local_socket;

struct local_socket_config {
	const char *path;
	const char *host; // this host's name
	const struct store *store;
	struct vm_runs *runs;
	void (*on_status_request)(struct node_status *status, void *user);
	// Why no VM can have the interface, in buf of CAUSE_BYTES; NULL: one can.
	const char *(*judge_interface)(const char *interface, char *buf, void *user);
	void *user;
};

NODISCARD int local_socket_create(uv_loop_t *loop, const struct local_socket_config *config,
                                  struct local_socket **ret_socket, struct error *err);

// After manager_link_destroy, which answers what is under way. NULL is fine.
void local_socket_destroy(struct local_socket *s);

// The store has a new version: replies that waited for it go out.
void local_socket_on_version(struct local_socket *s);

// May this host's socket ask for these changes? Fills in the host name where it is empty. ERR_INVALID, ERR_NOT_FOUND
// (a delete of a DIP that is not here) with the sentence for the asker.
NODISCARD int local_command_check(struct change_list *changes, const char *host, const struct store *store,
                                  struct error *err);

// Returns ERR_INVALID if a change would attach a VM to an interface that the host needs itself.
NODISCARD int local_command_check_interfaces(const struct local_socket_config *config,
                                             const struct change_list *changes, struct error *err);
