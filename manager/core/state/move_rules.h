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

// Turns a change that has a step of a move into the resulting put or deletion. It does the same for an agent's deletion
// of a DIP that has moved or is about to. Any other put keeps the DIP's stored move. *ret_is_step is true if the change
// was converted, and an agent's right to it has then been checked.
NODISCARD int move_rules_resolve(const struct cluster_state *s, const struct identity *author, struct change *c,
                                 bool *ret_is_step, struct error *err);

// Applies this host's step LEAVE to the DIP. Returns true if the DIP stays attached.
bool move_rules_leave(const struct cluster_state *s, const char *host, struct dip_info *dip);

// Checks that another moving VM is neither expected at the DIP's interface nor has just left it.
// Returns ERR_CONFLICT otherwise.
NODISCARD int move_rules_check_interface(const struct cluster_state *s, const struct dip_info *dip, struct error *err);

// Checks that no DIP has switched to a host that an earlier change of the same command has removed. Call it after all
// changes of the command. `undo` has the changed objects.
NODISCARD int move_rules_check_removed_hosts(const struct cluster_state *s, const struct change_list *undo,
                                             struct error *err);

// Removes this host from a DIP's move.
void move_rules_forget_host(struct dip_move *move, const char *host);

// Removes lost hosts from the DIP's move: the other host if it is revoked, or dead after the VM has left it, and the
// first host if muxes do not reach it and routes follow DIPs. Returns false if nothing has changed.
bool move_rules_forget_lost(const struct store *store, struct dip_info *dip);
