// Checks the commands of the agent's socket (local_socket.h), and those that follow from a list of VMs (vm_sync.h).
#pragma once

#include "common/model/objects/store.h"
#include "hostagent/io/vm_runs.h"

#define LOCAL_APPLY_MS 2000 // an answer waits this long for the agent's store to show the change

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

// May this host's socket ask for these changes? Fills in the host name where it is empty. ERR_INVALID, ERR_NOT_FOUND
// (a delete of a DIP that is not here) with the sentence for the asker.
NODISCARD int local_command_check(struct change_list *changes, const char *host, const struct store *store,
                                  struct error *err);

// Returns ERR_INVALID if a change would attach a VM to an interface that the host needs itself.
NODISCARD int local_command_check_interfaces(const struct local_socket_config *config,
                                             const struct change_list *changes, struct error *err);
