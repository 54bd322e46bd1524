// Applies the changes of shared addresses, and keeps them with their holders (sharing_rules.h).
#include <string.h>

#include "common/base/scope.h"
#include "common/model/value_text.h"
#include "manager/core/state/cluster_state_parts.h"
#include "manager/core/state/nic_rules.h"
#include "manager/core/state/rules.h"
#include "manager/core/state/run_rules.h"
#include "manager/core/state/sharing_rules.h"

static int put_dip(struct cluster_state *s, const struct dip_info *dip, struct progress *p, struct error *err)
{
	struct change c = { .key = object_key_of(OBJECT_DIP, dip), .is_delete = !dip_info_is_shared(dip), .dip = *dip };
	return cluster_state_put(s, &c, p, err);
}

static const struct dip_policy *policy_or_none(const struct store *store, const struct ip_addr *dip)
{
	static const struct dip_policy none;
	const struct dip_policy *policy = store_lookup_policy(store, dip);
	return policy != nullptr ? policy : &none;
}

static bool has_limits_of_holder(const struct store *store, const struct dip_info *dip)
{
	const struct dip_policy *own = policy_or_none(store, &dip->dip);
	const struct dip_policy *of_holder = policy_or_none(store, &dip->sharing.holder);
	return own->egress_pps == of_holder->egress_pps && own->egress_bps == of_holder->egress_bps;
}

// Gives the shared address the tenant and groups of `model`, and the egress limits of its holder, which a VM could
// otherwise escape.
static int put_policy(struct cluster_state *s, const struct dip_info *dip, const struct ip_addr *model,
                      struct progress *p, struct error *err)
{
	const struct dip_policy *of_holder = policy_or_none(&s->store, &dip->sharing.holder);
	struct dip_policy policy = *policy_or_none(&s->store, model);
	nic_rules_name_firewall(&s->store, &policy);
	policy.dip = dip->dip;
	policy.egress_pps = of_holder->egress_pps;
	policy.egress_bps = of_holder->egress_bps;
	struct change borrowed = { .key = object_key_of_addr(OBJECT_DIP_POLICY, &dip->dip), .policy = &policy };
	SCOPED(change_fini) struct change c = {};
	borrowed.is_delete = fields_equal(&dip_policy_record, &policy, &(struct dip_policy){ .dip = dip->dip });
	if (change_copy(&borrowed, &c) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	return cluster_state_put(s, &c, p, err);
}

// ---- changes of a shared address ----

// Sets the sharers of an address. A new address starts with the security groups of the first sharer, or it would expose
// a VM that those groups protect.
static int take_set(struct cluster_state *s, struct dip_info dip, struct progress *p, struct error *err)
{
	const struct dip_info *old = store_lookup_address(&s->store, &dip.dip);
	const bool is_new = old == nullptr || !dip_info_is_shared(old);
	TRY(sharing_resolve_set(&s->store, &s->index, &dip, err));
	if (is_new)
		TRY(rules_check_unused(s, &dip.dip, err));
	TRY(put_dip(s, &dip, p, err));
	return put_policy(s, &dip, is_new ? dip.sharing.sharers : &dip.dip, p, err);
}

static int take_claim(struct cluster_state *s, struct dip_info dip, struct progress *p, struct error *err)
{
	const struct dip_info *old = store_lookup_dip(&s->store, &dip.dip);
	const struct dip_info *holder = old != nullptr ? store_lookup_dip(&s->store, &old->sharing.holder) : nullptr;
	const bool is_stale = holder == nullptr || run_rules_is_stale(&s->store, holder);
	return sharing_resolve_claim(&s->store, p->now_ms, is_stale, &dip) ? put_dip(s, &dip, p, err) : 0;
}

bool cluster_state_is_sharing(const struct cluster_state *s, const struct change *c)
{
	return store_concerns_sharing(&s->store, c) && (c->is_delete || c->dip.move.step != MOVE_DONE_ALL);
}

int cluster_state_take_sharing(struct cluster_state *s, struct change *c, struct progress *p, struct error *err)
{
	if (cluster_state_check_rights(s, c, p, err) != 0)
		return ERR_DENIED;
	if (c->is_delete)
		return cluster_state_put(s, c, p, err);
	struct dip_info dip = c->dip;
	if (dip.sharing.step == SHARING_SET)
		return take_set(s, dip, p, err);
	if (dip.sharing.step != SHARING_NONE)
		return take_claim(s, dip, p, err);
	if (dip.move.step != MOVE_NONE && dip.move.step != MOVE_START) // it takes these steps together with its holder
		return 0;
	return error_set(err, ERR_CONFLICT, "dip: %s is a shared address, which only its sharers can claim",
	                 IP_ADDR_TEXT(&dip.dip));
}

// ---- changes of its sharers ----

static int follow_address(struct cluster_state *s, struct dip_info dip, struct progress *p, struct error *err)
{
	TRY(sharing_follow_sharers(&s->store, &dip, err));
	TRY(put_dip(s, &dip, p, err));
	if (!dip_info_is_shared(&dip) || has_limits_of_holder(&s->store, &dip))
		return 0;
	return put_policy(s, &dip, &dip.dip, p, err);
}

static enum policy_protection protection_of(const struct store *store, const struct ip_addr *dip)
{
	return dip_policy_protection(store_lookup_policy(store, dip));
}

// Returns true if the change that `undo` takes back has closed a VM, or given it its first security group.
static bool gains_protection(const struct store *store, const struct change *undo)
{
	if (!nic_rules_apply(store) || undo->key.kind != OBJECT_DIP_POLICY || undo->is_delete)
		return false;
	return protection_of(store, &undo->key.addr) > dip_policy_protection(undo->policy);
}

// Updates the addresses that a DIP shares. The walk needs a copy of them, because an address leaves the index when the
// sharer leaves its list. If the sharer has gained protection, no address of it stays less protected.
static int follow_sharer(struct cluster_state *s, const struct ip_addr *sharer, bool has_gained, struct progress *p,
                         struct error *err)
{
	struct ip_addr addrs[LIMIT_SHARED_PER_DIP];
	uint32_t n = 0;
	uint32_t at = 0;
	for (const struct dip_info *dip;
	     n < LIMIT_SHARED_PER_DIP && (dip = sharing_next_address(&s->store, &s->index, sharer, &at)) != nullptr;)
		addrs[n++] = dip->dip;
	for (uint32_t i = 0; i < n; i++) {
		TRY(follow_address(s, *store_lookup_address(&s->store, &addrs[i]), p, err));
		if (has_gained && protection_of(&s->store, &addrs[i]) < protection_of(&s->store, sharer))
			TRY(put_policy(s, store_lookup_address(&s->store, &addrs[i]), sharer, p, err));
	}
	return 0;
}

int cluster_state_follow_sharers(struct cluster_state *s, uint32_t first_undo, struct progress *p, struct error *err)
{
	for (uint32_t i = first_undo, end = p->undo.n; i < end; i++) {
		const struct object_key key = p->undo.items[i].key;
		if (key.kind != OBJECT_DIP && key.kind != OBJECT_DIP_POLICY)
			continue;
		const struct dip_info *dip = store_lookup_address(&s->store, &key.addr);
		if (dip == nullptr || !dip_info_is_shared(dip))
			TRY(follow_sharer(s, &key.addr, gains_protection(&s->store, &p->undo.items[i]), p, err));
		else if (key.kind == OBJECT_DIP_POLICY && !has_limits_of_holder(&s->store, dip))
			return error_set(err, ERR_CONFLICT, "dip: a shared address has the egress limits of the VM that holds it");
		else
			TRY(follow_address(s, *dip, p, err));
	}
	return 0;
}
