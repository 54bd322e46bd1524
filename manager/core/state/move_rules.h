// What the steps of a move (common/model/objects/dip_move.h) make of a DIP's attachment.
//
//   PREPARE  for another known host, while no third one expects the VM. A host's agent may ask for DIPs of its granted prefixes only
//   SWITCH   by the host or the other one, while that has an interface. One that a later switch has overtaken changes nothing
//   LEAVE    by the other host: it loses its interface, and a move that has not switched is called off.
//            By the host: the DIP switches if it is expected elsewhere, else it is detached. By any other host: nothing
//   DONE     by a host that forwards; it changes nothing when there was a switch or a preparation since
//            DONE_ALL by the DIP's own host: the route leads there by now, and the first host is not needed
#pragma once

#include "common/model/trust/grant.h"
#include "manager/core/state/cluster_state.h"

// Turns a change that has a step into the put or the deletion that it comes to; so, too, an agent's deletion of a DIP that has moved or
// is about to. Any other put keeps what the DIP has of moves. *ret_is_step: it was turned, and an agent's right to it is checked.
NODISCARD int move_rules_resolve(const struct cluster_state *s, const struct identity *author, struct change *c,
                                 bool *ret_is_step, struct error *err);

// The step LEAVE. Returns whether the DIP stays attached.
bool move_rules_leave(const struct cluster_state *s, const char *host, struct dip_info *dip);

// The interface must not be one at which another DIP's VM is expected, or has just left.
NODISCARD int move_rules_check_interface(const struct cluster_state *s, const struct dip_info *dip, struct error *err);

// After all changes of a command: no DIP may have switched to a host that an earlier change has removed. `undo` has the changed objects.
NODISCARD int move_rules_check_removed_hosts(const struct cluster_state *s, const struct change_list *undo,
                                             struct error *err);

// Takes the host's name out of the DIP's move.
void move_rules_forget_host(struct dip_move *move, const char *host);

// Takes out the other host if it is revoked, or dead after the VM has left it; and a first host that muxes do not reach, if routes
// follow DIPs. False: nothing changes.
bool move_rules_forget_lost(const struct store *store, struct dip_info *dip);
