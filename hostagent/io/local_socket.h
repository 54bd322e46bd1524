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

#include "hostagent/io/local_command.h"

#define LOCAL_CONNS_MAX 64
#define LOCAL_REQUESTS_MAX 64

struct local_socket;

NODISCARD int local_socket_create(uv_loop_t *loop, const struct local_socket_config *config,
                                  struct local_socket **ret_socket, struct error *err);

// After manager_link_destroy, which answers what is under way. NULL is fine.
void local_socket_destroy(struct local_socket *s);

// The store has a new version: replies that waited for it go out.
void local_socket_on_version(struct local_socket *s);
