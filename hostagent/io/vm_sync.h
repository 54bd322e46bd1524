// Carries out orchestrators' lists (common/model/objects/vm_list.h), one at a time and in the order of their arrival.
//
// For each list it asks the leader for this host's addresses, makes a plan (hostagent/core/config/vm_plan.h), and takes
// its steps one by one, so that a refusal concerns one VM only. Without a leader it plans from the agent's own store.
// It keeps nothing from list to list but the troubles `vm-not-attached`, of which it reports VM_SYNC_TROUBLES_MAX.
// Threads: the control thread.
#pragma once

#include "hostagent/io/local_command.h"

#define VM_SYNC_QUEUE_MAX 64
#define VM_SYNC_TROUBLES_MAX 16 // the host's other troubles need room, too

struct vm_sync;

// Returns nullptr if out of memory. `config` is borrowed.
struct vm_sync *vm_sync_create(uv_loop_t *loop, const struct local_socket_config *config);
// Call it after manager_link_destroy. Accepts nullptr.
void vm_sync_destroy(struct vm_sync *s);

// Takes the list out of a VM_LIST_REQUEST, and answers on the connection when it is done.
void vm_sync_submit(struct vm_sync *s, struct conn *conn, struct message *request);
// Drops the lists of a closed connection that have not begun, since their lister may have sent newer ones.
void vm_sync_on_close(struct vm_sync *s, const struct conn *conn);
