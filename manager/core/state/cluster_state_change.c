// One change of a command: the author's rights first, then the rules.
#include <string.h>

#include "common/base/scope.h"
#include "common/model/objects/machine.h"
#include "common/model/objects/site_size.h"
#include "common/model/replay/old_schemas.h"
#include "manager/core/access/access_rules.h"
#include "manager/core/joining/join_rules.h"
#include "manager/core/machines/machine_rules.h"
#include "manager/core/networks/member_rules.h"
#include "manager/core/state/cluster_state_nics.h"
#include "manager/core/state/move_rules.h"
#include "manager/core/state/nic_rules.h"
#include "manager/core/state/rules.h"
#include "manager/core/state/run_rules.h"
#include "manager/core/trust/rights.h"

int cluster_state_check_rights(const struct cluster_state *s, const struct change *c, const struct progress *p,
                               struct error *err)
{
	if (p->author.role == IDENTITY_NONE)
		return 0;
	TRY(rights_check_change(&s->store, &p->author, c, err));
	const struct network *network = block_index_lookup(&s->index.blocks, &c->key.addr);
	return network == nullptr ? 0 : rights_check_member(&s->store, &p->author, c, network, err);
}

// A stopped VM has no interface, but at its start it would share one with its other DIPs.
static bool shares_card(const struct cluster_state *s, const struct dip_info *other, const struct dip_info *dip)
{
	const struct network_facts facts = state_index_network_facts(&s->index, &s->store);
	const char *interface = dip_info_interface_on(other, dip->host);
	const size_t n = nic_name_length(interface);
	if (other->is_stopped)
		return member_rules_is_same_vm(&facts, other, dip);
	return n > 0 && n == nic_name_length(dip->interface) && memcmp(interface, dip->interface, n) == 0;
}

// A placer may use an interface only if it could detach all DIPs that are there.
static int check_placer(const struct cluster_state *s, const struct change *c, const struct progress *p,
                        struct error *err)
{
	const struct dip_info *old = store_lookup_dip(&s->store, &c->key.addr);
	const char *interface = c->dip.interface;
	uint32_t i = 0;
	if (cluster_state_check_rights(s, c, p, err) != 0)
		return ERR_DENIED;
	if (interface[0] == '\0' || (old != nullptr && strcmp(dip_info_interface_on(old, c->dip.host), interface) == 0))
		return 0;
	for (const struct dip_info *other; (other = cluster_state_next_address(s, c->dip.host, &i)) != nullptr;) {
		const struct change detach = { .key = object_key_of_addr(OBJECT_DIP, &other->dip), .is_delete = true };
		if (shares_card(s, other, &c->dip) && cluster_state_check_rights(s, &detach, p, err) != 0)
			return error_set(err, ERR_DENIED, "%s: \"%s\" of host \"%s\" is not granted to placer/%s",
			                 other->is_stopped ? "name" : "interface", other->is_stopped ? c->dip.vm : interface,
			                 c->dip.host, p->author.name);
	}
	return 0;
}

static int take_stop(struct cluster_state *s, struct change *c, struct progress *p, struct error *err)
{
	if (cluster_state_check_rights(s, c, p, err) != 0)
		return ERR_DENIED;
	const struct dip_info asked = c->dip;
	const bool has_origin = cluster_state_has_origin(s, c);
	if (!run_rules_resolve_stop(s, &c->dip)) {
		const struct dip_info *old = store_lookup_address(&s->store, &asked.dip);
		if (!has_origin || old == nullptr || !old->is_stopped || strcmp(old->vm, asked.vm) != 0)
			return 0;
		c->dip = *old; // a list may adopt a VM that is stopped already
	}
	if (has_origin && strcmp(c->dip.host, asked.host) == 0)
		c->dip.origin = asked.origin;
	return cluster_state_put(s, c, p, err);
}

// A start or a preparation takes its interface from the stale attachments there.
static int stop_stale(struct cluster_state *s, const struct dip_info *asked, struct progress *p, struct error *err)
{
	struct change stop;
	while (run_rules_find_stale(s, asked, &stop))
		TRY(take_stop(s, &stop, p, err));
	return 0;
}

static int take_other(struct cluster_state *s, struct change *c, struct progress *p, struct error *err);

// Sets the policy of an address, and with it that of the NIC's other addresses.
static int take_policy(struct cluster_state *s, struct change *c, struct progress *p, struct error *err)
{
	if (!nic_rules_apply(&s->store))
		return take_other(s, c, p, err);
	const uint8_t named_parts = c->is_delete ? 0 : c->policy->named_parts;
	SCOPED(change_fini) struct change before = {};
	SCOPED(change_fini) struct change patched = {};
	if (store_get_change(&s->store, &c->key, &before) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	if (named_parts != 0 && nic_rules_copy_parts(&s->store, c->policy, named_parts, &c->key.addr, &patched) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	if (!c->is_delete) // the rights compare it with the stored policy
		nic_rules_settle_firewall(&s->store, c->policy);
	TRY(take_other(s, named_parts != 0 ? &patched : c, p, err));
	return cluster_state_spread_policy(s, &before, named_parts, p, err);
}

// Clears options in a DIP's policy. `policy` is the change that follows the VM's start in the same command. If it is
// NULL, this function changes the present policy itself.
static int clear_options(struct cluster_state *s, const struct ip_addr *dip, uint8_t options, struct change *policy,
                         struct progress *p, struct error *err)
{
	const struct object_key key = object_key_of_addr(OBJECT_DIP_POLICY, dip);
	if (policy != nullptr) {
		run_rules_clear_policy(options, policy);
		return 0;
	}
	SCOPED(change_fini) struct change present = {};
	if (store_get_change(&s->store, &key, &present) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	run_rules_clear_policy(options, &present);
	return take_policy(s, &present, p, err);
}

static int take_attachment(struct cluster_state *s, struct change *c, struct change *policy, struct progress *p,
                           struct error *err)
{
	const bool is_start = c->dip.move.step == MOVE_START;
	const struct dip_info *old = store_lookup_address(&s->store, &c->key.addr);
	struct dip_info last = {};
	if (is_start && old == nullptr && cluster_state_revive_policy(s, &c->dip, policy, &last, p, err) != 0)
		return err->code;
	if (!ip_addr_is_unspecified(&last.dip))
		old = &last;
	bool is_inherited;
	TRY(cluster_state_inherit_policy(s, &c->dip, &is_inherited, p, err));
	uint8_t omitted = is_start ? run_rules_note_options(&s->store, old, &c->dip, policy) : 0;
	TRY(cluster_state_check_rights(s, c, p, err));
	if (is_start) {
		if (run_rules_declare(&s->store, old, &c->dip, policy) != 0)
			return error_set(err, ERR_NO_MEMORY, "out of memory");
		TRY(stop_stale(s, &c->dip, p, err));
	}
	if (is_inherited && policy != nullptr && run_rules_keep_unnamed(&s->store, policy) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	TRY(run_rules_resolve_put(s, &c->dip, err));
	if (omitted != 0)
		omitted &= (uint8_t)~run_rules_options_of_nic(s, &c->dip);
	TRY(cluster_state_put(s, c, p, err));
	TRY(cluster_state_put_member_policy(s, &c->key.addr, p, err));
	return omitted == 0 ? 0 : clear_options(s, &c->key.addr, omitted, policy, p, err);
}

static int check_new_machine(const struct cluster_state *s, const struct ip_addr *dip, const struct progress *p,
                             struct error *err)
{
	uint32_t i = 0;
	if (p->author.role == IDENTITY_AGENT && cluster_state_next_holder(s, dip, &i) != nullptr &&
	    machine_rules_check_listed(&s->store, &p->author, dip, err) != 0)
		return ERR_DENIED;
	return site_size_check_room(&s->store, SITE_DIPS, err);
}

// Puts or deletes a host. A shared host's own DIPs change with it.
static int put_host(struct cluster_state *s, struct change *c, struct progress *p, struct error *err)
{
	struct change dips[MACHINE_CHANGES_MAX];
	const uint32_t n = machine_rules_derive(&s->store, c, dips);
	TRY(cluster_state_put(s, c, p, err));
	for (uint32_t i = 0; i < n; i++) {
		if (!dips[i].is_delete)
			TRY(check_new_machine(s, &dips[i].key.addr, p, err));
		TRY(cluster_state_put(s, &dips[i], p, err));
	}
	return 0;
}

// Takes the address from a host that only claims it. `user` is the host or mux that is to have the address, or "".
static int drop_claim(struct cluster_state *s, const struct ip_addr *addr, const char *user, struct progress *p,
                      struct error *err)
{
	const struct node_info *host = store_lookup_machine(&s->store, addr);
	if (!node_info_only_claims(host, addr) || strcmp(host->name, user) == 0)
		return 0;
	struct change put = { .key = object_key_of(OBJECT_HOST, host), .node = *host };
	struct change no_policy = { .key = object_key_of_addr(OBJECT_DIP_POLICY, addr), .is_delete = true };
	node_info_drop_claim(&put.node);
	TRY(put_host(s, &put, p, err));
	return cluster_state_put(s, &no_policy, p, err);
}

// A tenant's host gives up an address that it only claims when a change uses the address. If the change is refused
// afterwards, the host gets its claim back.
static int drop_claims(struct cluster_state *s, const struct change *c, struct progress *p, struct error *err)
{
	const struct ip_addr *addrs[2] = { &c->key.addr, &c->key.addr };
	const char *user = "";
	if (c->is_delete || replays_before(&s->store, SCHEMA_STAYS))
		return 0;
	if (c->key.kind == OBJECT_MUX || c->key.kind == OBJECT_HOST) {
		addrs[0] = &c->node.addr;
		addrs[1] = &c->node.addr6;
		user = c->key.name;
	} else if (c->key.kind == OBJECT_DIP && c->dip.move.step != MOVE_STOP) {
		addrs[1] = &c->dip.via;
		user = c->dip.host;
	} else if (c->key.kind != OBJECT_VIP) {
		return 0;
	}
	TRY(drop_claim(s, addrs[0], user, p, err));
	return drop_claim(s, addrs[1], user, p, err);
}

// An author without the right to the change must not learn whose address it is.
static int check_machines(const struct cluster_state *s, const struct change *c, const struct progress *p,
                          struct error *err)
{
	struct error conflict = {};
	if (machine_rules_check(&s->store, c, &conflict) == 0)
		return 0;
	return cluster_state_check_rights(s, c, p, err) != 0 ? ERR_DENIED
	                                                     : error_set(err, ERR_CONFLICT, "%s", conflict.text);
}

static int end_access(struct cluster_state *s, const struct change *c, struct progress *p, struct error *err)
{
	SCOPED(change_list_fini) struct change_list ended = {};
	if (access_rules_list_ended(&s->store, c, p->now_ms, &ended) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	for (uint32_t i = 0; i < ended.n; i++)
		TRY(cluster_state_put(s, &ended.items[i], p, err));
	return 0;
}

// Keeps a host's announced prefixes, because only the host's agent may set them. A client would drop them, and the
// locators with them.
static void keep_prefixes(const struct store *store, struct node_info *host)
{
	const struct node_info *old = store_lookup_host(store, host->name);
	if (old == nullptr || replays_before(store, SCHEMA_RELEASES))
		return;
	host->n_prefixes = old->n_prefixes;
	memcpy(host->prefixes, old->prefixes, sizeof host->prefixes);
}

static int take_other(struct cluster_state *s, struct change *c, struct progress *p, struct error *err)
{
	const bool is_agent = p->author.role == IDENTITY_AGENT;
	if (is_agent && c->key.kind == OBJECT_HOST && !c->is_delete)
		cluster_state_keep_outside(s, &c->node);
	if (p->author.role == IDENTITY_OPERATOR && c->key.kind == OBJECT_HOST && !c->is_delete)
		keep_prefixes(&s->store, &c->node);
	if (c->key.kind == OBJECT_DRAIN && !c->is_delete)
		c->mark.is_of_operator = !replays_before(&s->store, SCHEMA_OWNERS) && p->author.role == IDENTITY_OPERATOR;
	bool is_step;
	TRY(move_rules_resolve(s, &p->author, c, &is_step, err));
	if (!(is_step && is_agent))
		TRY(cluster_state_check_rights(s, c, p, err));
	if (c->key.kind == OBJECT_NETWORK)
		return cluster_state_take_network(s, c, p, err);
	if (c->key.kind == OBJECT_BLOCK_REST && c->is_delete)
		return cluster_state_end_block_rest(s, c, p, err);
	const struct network_facts networks = state_index_network_facts(&s->index, &s->store);
	if (c->key.kind == OBJECT_DIP_POLICY)
		TRY(member_rules_complete_policy(&networks, c, err));
	if (!is_step)
		TRY(cluster_state_check_with_pools(s, c, p, err));
	TRY(cluster_state_fit_drain(s, c, p, err));
	TRY(end_access(s, c, p, err));
	struct change ended;
	if (join_rules_find_ended(&s->store, c, &ended))
		TRY(cluster_state_put(s, &ended, p, err));
	return c->key.kind == OBJECT_HOST ? put_host(s, c, p, err) : cluster_state_put(s, c, p, err);
}

// Takes one change of a join. The first change appends the others. Only the leader itself proposes a join.
static int take_of_join(struct cluster_state *s, struct change_list *changes, uint32_t i, struct progress *p,
                        struct error *err)
{
	uint32_t roles;
	if (i == 0 && rules_expand_join(s, changes, p->now_ms, &roles, err) != 0)
		return err->code;
	struct change *c = &changes->items[i];
	if (drop_claims(s, c, p, err) != 0)
		return err->code;
	return object_is_of_trust(c->key.kind) ? cluster_state_put(s, c, p, err) : take_other(s, c, p, err);
}

// Turns a stop into a deletion. A host frees an address because the VM's definition is gone, and that definition may
// come back, so the policy is kept. For other authors, the deletion is final.
static int free_address(struct cluster_state *s, struct change *c, struct progress *p, struct error *err)
{
	const bool may_return = p->author.role == IDENTITY_AGENT && c->dip.move.frees_address;
	change_stop_to_deletion(c);
	return may_return ? cluster_state_keep_policy(s, &c->key.addr, p, err) : 0;
}

int cluster_state_take_change(struct cluster_state *s, struct change_list *changes, uint32_t i, struct progress *p,
                              struct error *err)
{
	if (p->author.role == IDENTITY_NONE && changes_are_join(changes))
		return take_of_join(s, changes, i, p, err);
	struct change *c = &changes->items[i];
	if (change_is_of_locator_plan(c))
		return cluster_state_take_locator_plan(s, c, p, err);
	const bool has_policy = i + 1 < changes->n && change_is_policy_of_attachment(changes, i + 1);
	if (cluster_state_has_origin(s, c))
		TRY(cluster_state_rename_vm(s, &c->dip, p, err));
	if (change_names_network(c))
		return cluster_state_take_members(s, c, has_policy ? c + 1 : nullptr, p, err);
	if (change_is_policy_of_attachment(changes, i) && change_names_network(c - 1))
		return 0; // it was taken with its request
	if (cluster_state_has_origin(s, c))
		TRY(cluster_state_check_origin(s, &c->dip, err));
	if (run_rules_replicas_free(&s->store) && run_rules_stop_frees(&s->store, &p->author, c) &&
	    free_address(s, c, p, err) != 0)
		return err->code;
	if (drop_claims(s, c, p, err) != 0 || check_machines(s, c, p, err) != 0)
		return err->code;
	if (cluster_state_is_sharing(s, c))
		return cluster_state_take_sharing(s, c, p, err);
	if (c->key.kind == OBJECT_DIP_POLICY)
		return take_policy(s, c, p, err);
	if (replays_before(&s->store, SCHEMA_OWNERS) || c->key.kind != OBJECT_DIP || c->is_delete)
		return take_other(s, c, p, err);
	if (p->author.role == IDENTITY_PLACER && check_placer(s, c, p, err) != 0)
		return ERR_DENIED;
	if (p->author.role == IDENTITY_TENANT)
		return cluster_state_check_rights(s, c, p, err);
	if (c->dip.move.step == MOVE_STOP)
		return take_stop(s, c, p, err);
	if (c->dip.move.step == MOVE_PREPARE && stop_stale(s, &c->dip, p, err) != 0)
		return err->code;
	if (c->dip.move.step != MOVE_NONE && c->dip.move.step != MOVE_START)
		return take_other(s, c, p, err);
	return take_attachment(s, c, has_policy ? c + 1 : nullptr, p, err);
}
