// What starts and stops make of a VM's address.
//
//   (none) --START--> attached --STOP--> stopped --START, on any host--> attached        a deletion ends either state
//
//   START  for the VM that has the address. It must be stopped, on this host, or stale: its port has no VM, or nothing reaches its host.
//          On another host, the host that the route leads to forwards, as after a move. Options that it leaves out keep their values
//   STOP   by the host that runs this VM; in a move it is a LEAVE, but after the switch the new host
//          keeps the address unless the stop has `may_return`. Any other stop changes nothing
//   put    (`host attach`) starts a stopped VM, too. It may name another VM only at the same interface, or if the attachment is stale
#pragma once

#include "manager/core/state/cluster_state.h"

// Turns a START, or a put without a step, into the attachment to be stored, and checks that attachment. The caller must
// have checked the rights.
NODISCARD int run_rules_resolve_put(const struct cluster_state *s, struct dip_info *dip, struct error *err);

// Turns a STOP into the DIP to be stored. Returns false if the STOP changes nothing.
bool run_rules_resolve_stop(const struct cluster_state *s, struct dip_info *dip);

// Returns true if the change is a STOP that must become a deletion. That is the case if the VM is gone for good.
// Below SCHEMA_EXPLICIT, the release that the site behaves as has a say, too.
bool run_rules_stop_frees(const struct store *store, const struct identity *author, const struct change *c);

// Returns true if the replicas turn a STOP for which run_rules_stop_frees holds into a deletion. Otherwise the leader
// does so before it proposes the change.
bool run_rules_replicas_free(const struct store *store);

// Returns true if the attachment's port has no VM, or if its host is revoked or cannot be reached.
bool run_rules_is_stale(const struct store *store, const struct dip_info *dip);

// Returns true if the request's new NIC may inherit this address of its VM, provided that the address's NIC has ended.
bool run_rules_may_replace_nic(const struct store *store, const struct dip_info *dip, const struct dip_info *request);

// Finds a stale attachment that holds the interface of this START or PREPARE, and sets *ret_stop to its STOP.
// Returns false if there is none.
bool run_rules_find_stale(const struct cluster_state *s, const struct dip_info *start, struct change *ret_stop);

// Records in the START which policy it declares, and turns `policy` (which may be NULL) into the policy to be stored. A
// VM's definition names the same policy at each start, and that must not undo later changes by `dip set`. `old` is the
// VM's last run, or NULL. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int run_rules_declare(const struct store *store, const struct dip_info *old, struct dip_info *start,
                                struct change *policy);

// Fills the parts that a policy does not name from the stored one, which must exist. Returns ERR_NO_MEMORY if out of
// memory.
NODISCARD int run_rules_keep_unnamed(const struct store *store, struct change *policy);

// Returns true if the policy that the DIP's last start named would give a new VM this stored policy.
bool run_rules_is_declared(const struct store *store, const struct dip_info *dip, const struct dip_policy *policy);

// Records in the START which options it names, if it has `clears_omitted`. Call it before run_rules_declare. Returns
// the options that the last such start named and this one omits, for run_rules_clear_policy. The tenant is never among
// them.
uint8_t run_rules_note_options(const struct store *store, const struct dip_info *old, struct dip_info *start,
                               const struct change *policy);

// Returns the options that the starts of the NIC's other addresses name. The NIC keeps those.
uint8_t run_rules_options_of_nic(const struct cluster_state *s, const struct dip_info *dip);

// Removes these options from the change of a policy. The change becomes a deletion if nothing is left.
void run_rules_clear_policy(uint8_t options, struct change *policy);
