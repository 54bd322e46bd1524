// What starts and stops make of a VM's address, from SCHEMA_OWNERS on.
//
//   (none) --START--> attached --STOP--> stopped --START, on any host--> attached        a deletion ends either state
//
//   START  for the VM that has the address. It must be stopped, on this host, or stale: its port has no VM, or nothing reaches its host.
//          On another host, the host that the route leads to forwards, as after a move. Options that it leaves out keep their values
//   STOP   by the host that runs this VM; in a move it is a LEAVE. Any other stop changes nothing
//   put    (`host attach`) starts a stopped VM, too. It may name another VM only at the same interface, or if the attachment is stale
#pragma once

#include "manager/core/state/cluster_state.h"

// Turns a put without a step, or a START, into what is to be stored, and checks it. Rights are checked before.
NODISCARD int run_rules_resolve_put(const struct cluster_state *s, struct dip_info *dip, struct error *err);

// Turns a STOP into what is to be stored. False: it changes nothing.
bool run_rules_resolve_stop(const struct cluster_state *s, struct dip_info *dip);

// Is it a STOP that is to be a deletion instead? It is if the VM is gone for good, or if an agent reports it in a
// cluster that behaves as 0.2.0 did. In one that behaves as 0.3.0 did, no STOP of an agent is.
bool run_rules_stop_frees(const struct store *store, const struct identity *author, const struct change *c);

// Do the replicas turn such a STOP into the deletion? Otherwise the leader does, before it proposes the change.
bool run_rules_replicas_free(const struct store *store);

// Has the attachment's port no VM, or does nothing reach its host?
bool run_rules_is_stale(const struct store *store, const struct dip_info *dip);

// The STOP of a stale attachment that holds the interface of this START or PREPARE. False: there is none.
bool run_rules_find_stale(const struct cluster_state *s, const struct dip_info *start, struct change *ret_stop);

// A VM's definition names the same policy at each start, and that must not undo what `dip set` has changed since. Notes in the START
// what it declares, and turns `policy` (NULL: none) into what is to hold. `old` is the VM's last run, or NULL.
// ERR_NO_MEMORY.
NODISCARD int run_rules_declare(const struct store *store, const struct dip_info *old, struct dip_info *start,
                                struct change *policy);

// Is this the policy that the last start named?
bool run_rules_is_declared(const struct dip_info *dip, const struct dip_policy *policy);

// Before run_rules_declare: notes in the START which options it names, if it has `clears_omitted`. Returns those that
// the last such start named and this one omits, for run_rules_clear_policy. The tenant is never among them.
uint8_t run_rules_note_options(const struct store *store, const struct dip_info *old, struct dip_info *start,
                               const struct change *policy);

// Removes these options from the change of a policy. It becomes a deletion if nothing is left.
void run_rules_clear_policy(uint8_t options, struct change *policy);
