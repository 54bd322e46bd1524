// Starts and stops of VMs that the agent accepted without a leader: a change list, the oldest first. An entry is a step, and perhaps its policy.
//
// Until the managers have them, they correct the agent's own store, so that no VM gets the packets of one whose interface it has inherited.
// They never add an address: a VM that the store does not have gets no packets, since its walls are not known.
// Pure. One entry for each DIP and VM, and DEFERRED_MAX changes in all.
#pragma once

#include "common/model/objects/store.h"

#define DEFERRED_MAX 8192

// Returns true if this command may wait for a leader. A stop may wait, and so may the start of a VM that ran here
// before.
bool deferred_admits(const struct store *store, const struct change_list *command);

// Moves the changes of a command that deferred_admits has accepted into the list. They replace any entry of the same
// DIP and VM. Returns 0, ERR_LIMIT or ERR_NO_MEMORY.
NODISCARD int deferred_add(struct change_list *list, struct change_list *command);

// Returns the index of the entry that this change of a DIP supersedes, or list->n if there is none.
uint32_t deferred_find(const struct change_list *list, const struct change *c);

// Returns the changes of the entry at index i. They are borrowed from the list.
struct change_list deferred_entry(const struct change_list *list, uint32_t i);
// Removes the entry at index i, and frees its changes.
void deferred_remove(struct change_list *list, uint32_t i);

// Brings the store in line with the deferred entries. Stale attachments that a start displaces get a stop of their own.
// Returns 0 or ERR_NO_MEMORY.
NODISCARD int deferred_apply(struct change_list *list, struct store *store);

// Stops the host's VMs in a store from before a reboot, since its interfaces may belong to other VMs now. Only the
// machine's own addresses stay attached. A VM gets its address back by a start with its name that asks for no other
// policy. Returns 0 or ERR_NO_MEMORY.
NODISCARD int deferred_stop_all(struct store *store, const char *host);
