// What the files of the state machine share. Included by cluster_state*.c only.
#pragma once

#include "manager/core/state/addr_list.h"
#include "manager/core/state/cluster_state.h"

// What one command has done so far.
struct progress {
	uint64_t now_ms; // the state's time
	const struct command_terms *terms; // that the command is bound to
	const struct owner_report_list *owner_reports; // that it brings; NULL: none
	uint64_t read_version; // at which something that it has read was changed last
	struct identity author; // IDENTITY_NONE: no rights are checked
	uint32_t schema; // of the state, after the command
	bool raises_schema;
	uint32_t old_schema; // before the command
	bool writes_inherited; // the raise has changed the settings
	struct change_list undo; // how to take the changes back: the object before each, in their order
	struct touched_list touched;
	struct touched_list unprobed; // for apply_result
	struct event_list events; // of what follows from the changes
	struct change_list members; // the changes of DIPs that its requests with a network came to
};

// Turns the stop of a VM that is gone for good into the deletion of its address.
static inline void change_stop_to_deletion(struct change *c)
{
	c->is_delete = true;
	c->dip.move = (struct dip_move){};
}

// Checks the i-th change of a command, and applies what it comes to.
NODISCARD int cluster_state_take_change(struct cluster_state *s, struct change_list *changes, uint32_t i,
                                        struct progress *p, struct error *err);

NODISCARD int cluster_state_check_rights(const struct cluster_state *s, const struct change *c,
                                         const struct progress *p, struct error *err);

// A change of a shared address takes this way, unless it only ends the forwarding by an earlier host.
bool cluster_state_is_sharing(const struct cluster_state *s, const struct change *c);
NODISCARD int cluster_state_take_sharing(struct cluster_state *s, struct change *c, struct progress *p,
                                         struct error *err);

// Lets shared addresses follow the changes that p->undo lists from this index on. ERR_CONFLICT, ERR_NO_MEMORY.
NODISCARD int cluster_state_follow_sharers(struct cluster_state *s, uint32_t first_undo, struct progress *p,
                                           struct error *err);

// Checks all rules for a change that the rights allow. Gives an unplaced VIP its address, and begins or ends the rests that follow.
NODISCARD int cluster_state_check_with_pools(struct cluster_state *s, struct change *c, struct progress *p,
                                             struct error *err);

// Touches the VIPs that their pools now announce in another way, so that the nodes get them again. ERR_NO_MEMORY.
NODISCARD int cluster_state_follow_pools(struct cluster_state *s, struct progress *p);

// Checks and applies a change of a network that the rights allow, and begins the rests of the blocks that it frees.
NODISCARD int cluster_state_take_network(struct cluster_state *s, struct change *c, struct progress *p,
                                         struct error *err);

// Applies the deletion of a rest, which leaves its block idle.
NODISCARD int cluster_state_end_block_rest(struct cluster_state *s, struct change *c, struct progress *p,
                                           struct error *err);
// Records the VMs that have lost their DIPs by this command. Their policies must still be there. ERR_NO_MEMORY.
NODISCARD int cluster_state_record_former_dips(struct cluster_state *s, const struct progress *p);
// Checks and applies a change that names a network, with the policy that follows it or NULL, for each DIP that it means.
NODISCARD int cluster_state_take_members(struct cluster_state *s, const struct change *request,
                                         const struct change *policy, struct progress *p, struct error *err);

// Returns true if the change is a step with an origin, and the site's schema lets the managers heed that.
bool cluster_state_has_origin(const struct cluster_state *s, const struct change *c);
// Gives the addresses that have the step's origin the step's VM name, so that the rules of names find them.
NODISCARD int cluster_state_rename_vm(struct cluster_state *s, const struct dip_info *step, struct progress *p,
                                      struct error *err);
// Returns ERR_CONFLICT if the step's DIP belongs to a VM of the same name that the step's origin may not use.
NODISCARD int cluster_state_check_origin(const struct cluster_state *s, const struct dip_info *step, struct error *err);

// Keeps the policy of an address that its host is about to free, unless the VM's definition names all of it.
NODISCARD int cluster_state_keep_policy(struct cluster_state *s, const struct ip_addr *addr, struct progress *p,
                                        struct error *err);

// Before the START of a new address: puts the policy that was kept for this VM, unless `named` (may be NULL) has
// another tenant. It then fills the address and the declarations of *ret_last, as the VM's last run had them.
NODISCARD int cluster_state_revive_policy(struct cluster_state *s, const struct dip_info *start,
                                          const struct change *named, struct dip_info *ret_last, struct progress *p,
                                          struct error *err);

// Gives a DIP that was just put the tenant of its network, if it is a member.
NODISCARD int cluster_state_put_member_policy(struct cluster_state *s, const struct ip_addr *dip, struct progress *p,
                                              struct error *err);

// Readers turn the DIPs in events into private addresses, which they cannot do once a block is freed. So this rewrites
// the events of the blocks that the command has freed. ERR_NO_MEMORY.
NODISCARD int cluster_state_name_former_members(struct cluster_state *s, const struct progress *p);

// Applies a change that rights and rules allow, and notes how to take it back.
NODISCARD int cluster_state_put(struct cluster_state *s, struct change *c, struct progress *p, struct error *err);

// The two parts of cluster_state_put. The first gives a DIP its locators, lets those rest that it gives up, and then
// calls the second. It also fails with ERR_LIMIT.
NODISCARD int cluster_state_put_dip(struct cluster_state *s, struct change *c, struct progress *p, struct error *err);
NODISCARD int cluster_state_put_as_is(struct cluster_state *s, struct change *c, struct progress *p, struct error *err);

// Does for the DIP that cluster_state_touch is about to store what cluster_state_put_dip does. ERR_NO_MEMORY.
NODISCARD int cluster_state_touch_locators(struct cluster_state *s, struct change *c, struct progress *p);

// Applies a change for which change_is_of_locator_plan is true. It does nothing if the state has changed since.
NODISCARD int cluster_state_take_locator_plan(struct cluster_state *s, const struct change *c, struct progress *p,
                                              struct error *err);

// cluster_state_replace, and its key is touched; what it owns is freed on failure. ERR_NO_MEMORY.
NODISCARD int cluster_state_touch(struct cluster_state *s, struct change *c, struct progress *p);

// Has the command given the cluster its identity?
bool cluster_state_is_founding(const struct progress *p);

// Marks that are of nothing any more vanish. ERR_NO_MEMORY.
NODISCARD int cluster_state_drop_marks(struct cluster_state *s, struct progress *p);

// Lists the backends that the command has added or started, and marks those that join serving ones. ERR_NO_MEMORY.
NODISCARD int cluster_state_mark_unprobed(struct cluster_state *s, struct progress *p);

// HOST_IN_SERVICE also for a host that is not known.
enum host_drain cluster_state_host_drain(const struct cluster_state *s, const char *host);

// Fits an allowed change of a host or of a drain to the host's drain, just before it is put. ERR_CONFLICT, ERR_NO_MEMORY.
NODISCARD int cluster_state_fit_drain(struct cluster_state *s, struct change *c, struct progress *p, struct error *err);

// Marks new hosts that await their agent, and follows the drains of hosts that begin or end. ERR_NO_MEMORY.
NODISCARD int cluster_state_follow_hosts(struct cluster_state *s, struct progress *p);

// Drains the DIPs of these VIPs that are on drained hosts, and adds the other VIPs that this concerns to the set. ERR_NO_MEMORY.
NODISCARD int cluster_state_drain_members(struct cluster_state *s, struct addr_list *vips, struct progress *p);

// Binds the pairs of VIP and DIP that the command wrote, or whose owner it changed, and decides which are disowned. To be done while
// deleted DIPs still have their policies. ERR_NO_MEMORY.
NODISCARD int cluster_state_bind(struct cluster_state *s, struct progress *p);

// Forgets the bindings of DIPs that neither the VIP nor its history has. ERR_NO_MEMORY.
NODISCARD int cluster_state_unbind(struct cluster_state *s, const struct ip_addr *vip);

// What follows from the accepted changes for other objects, and from a schema that the command raises: marks that are of nothing any more
// vanish, removed nodes are shut out, generations begin, and older ones expire. All keys that it changes are touched. ERR_NO_MEMORY: the state is of no use any more.
NODISCARD int cluster_state_follow(struct cluster_state *s, bool is_empty, struct progress *p);

void cluster_state_sort_terms(struct command_terms *terms); // as the next function needs them

// Do the terms of a command allow it to change this object now? ERR_CONFLICT. The state holds none of its changes to it.
NODISCARD int cluster_state_check_terms(const struct cluster_state *s, const struct command_terms *terms,
                                        const struct object_key *key, struct error *err);

// ERR_CONFLICT: what the command has read, or this object, has changed after its since_version. `key` may be NULL.
NODISCARD int cluster_state_check_since(const struct cluster_state *s, const struct progress *p,
                                        const struct object_key *key, struct error *err);

// ERR_CONFLICT: a command changes documents, and its terms expect another version of one that it has not changed.
NODISCARD int cluster_state_check_untouched(const struct cluster_state *s, const struct change_list *changes,
                                            const struct progress *p, struct error *err);

// ERR_LIMIT: the changes so far have enlarged a tenant beyond its quota, or the cluster's documents beyond a limit. ERR_NO_MEMORY.
NODISCARD int cluster_state_check_sizes(const struct cluster_state *s, const struct progress *p, struct error *err);

// Fails with ERR_LIMIT if the changes so far take what is guaranteed to other tenants, and with ERR_NO_MEMORY.
NODISCARD int cluster_state_check_guarantees(const struct cluster_state *s, const struct progress *p,
                                             struct error *err);

// What undoes the changes of VIPs, networks and security groups, by key, then in the order of the command.
struct old_vips {
	uint32_t n;
	const struct change **items;
};
NODISCARD int cluster_state_collect_old_vips(const struct change_list *undo, struct old_vips *old);

// The VIPs that the command has changed get a version, that of the store. What they were is moved out of p->undo: to be done when
// nothing else needs it. ERR_NO_MEMORY: the state is of no use any more.
NODISCARD int cluster_state_note_versions(struct cluster_state *s, const struct state_command *command,
                                          struct progress *p);

// The states of all endpoints, of a state that was just restored. ERR_NO_MEMORY.
NODISCARD int cluster_state_judge_all(struct cluster_state *s);

// Turns the site's inherited values into settings if the command raises it to SCHEMA_EXPLICIT. ERR_NO_MEMORY.
NODISCARD int cluster_state_write_inherited(struct cluster_state *s, struct progress *p);
