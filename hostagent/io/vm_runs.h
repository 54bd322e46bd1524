// Passes the commands of the agent's socket to the leader. Without one, it keeps starts and stops (hostagent/core/config/deferred.h) in the
// file "deferred" of the state directory, and sends them in order when there is a leader again.
//
// A start that the leader then refuses is the trouble `start-refused`, and is repeated until it is accepted or the VM stops.
// Threads: the control thread.
#pragma once

#include "common/io/node/node_troubles.h"
#include "common/io/os/state_dir.h"

#define VM_RUNS_COMMAND_MS 8000
#define VM_RUNS_ELECTION_MS 3000 // a leader that has been missing for less is waited for
#define VM_RUNS_REPEAT_MS 30000

struct vm_runs {
	uv_loop_t *loop;
	const struct state_dir *dir;
	struct store *store;
	struct manager_link *link;
	struct node_troubles *troubles;
	void (*on_store)(void *user); // DIPs of the store have changed
	void *user;
	struct change_list deferred;
	uint32_t next; // the entry to send; those before it were refused
	bool is_asking;
	struct change asked; // the step under way
	uint64_t repeat_ms;
	uint64_t defer_ms; // from when commands are deferred; UINT64_MAX: there is a leader; 0: there never was one
};

// Loads the commands that the previous process had deferred. The caller must set the members before `deferred`.
void vm_runs_load(struct vm_runs *r);
// Frees the list of deferred commands. Call it after manager_link_destroy.
void vm_runs_fini(struct vm_runs *r);

// Sends a command to the leader, and passes the reply to on_reply. Sets *ret_is_done instead if the command has been
// deferred. It may rewrite the command.
NODISCARD int vm_runs_submit(struct vm_runs *r, struct message *command, manager_reply_fn on_reply, void *user,
                             bool *ret_is_done, struct error *err);

// Applies the deferred starts and stops to the store again. Call it after the managers have changed DIPs, before the
// store is used. Fails with ERR_NO_MEMORY.
NODISCARD int vm_runs_correct_store(struct vm_runs *r);

// Records that the link to the leader has come up or gone down.
void vm_runs_on_link(struct vm_runs *r, bool is_up);
// Sends the next deferred command, if there is a leader and none is under way. Call it every second.
void vm_runs_tend(struct vm_runs *r);
