#include "manager/core/state/cluster_state_nics.h"

#include <string.h>

#include "common/base/scope.h"
#include "manager/core/state/nic_rules.h"

static const struct dip_policy no_policy;

// Only a NIC from before SCHEMA_CLOSED_VMS has addresses that differ. The best protected one is the model then.
static const struct dip_policy *find_nic_policy(const struct cluster_state *s, const struct dip_info *dip)
{
	const struct dip_policy *best = nullptr;
	uint32_t cursor = 0;
	for (const struct dip_info *other; (other = nic_rules_next_address(s, dip, &cursor)) != nullptr;) {
		const struct dip_policy *policy = store_lookup_policy(&s->store, &other->dip);
		if (best == nullptr || dip_policy_protection(policy) > dip_policy_protection(best))
			best = policy;
	}
	return best;
}

int cluster_state_inherit_policy(struct cluster_state *s, const struct dip_info *dip, bool *ret_is_inherited,
                                 struct progress *p, struct error *err)
{
	const struct dip_info *old = store_lookup_address(&s->store, &dip->dip);
	const bool joins =
		old == nullptr || (strcmp(old->vm, dip->vm) != 0 && store_lookup_policy(&s->store, &dip->dip) == nullptr);
	const struct dip_policy *of_nic = joins && nic_rules_apply(&s->store) ? find_nic_policy(s, dip) : nullptr;
	*ret_is_inherited = of_nic != nullptr;
	if (of_nic == nullptr)
		return 0;
	struct dip_policy model = *of_nic;
	nic_rules_name_firewall(&s->store, &model);
	SCOPED(change_fini) struct change put = {};
	if (nic_rules_copy_parts(&s->store, &model, POLICY_ALL, &dip->dip, &put) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	return cluster_state_put(s, &put, p, err);
}

// The right to one address covers the NIC's others, unless they are another tenant's, or the author is a placer, whose
// grant may name single addresses.
static int spread_to(struct cluster_state *s, const struct ip_addr *dip, const struct dip_policy *before,
                     const struct dip_policy *model, uint8_t parts, struct progress *p, struct error *err)
{
	const char *tenant = store_owner(&s->store, dip);
	const bool is_foreign =
		tenant[0] != '\0' && strcmp(tenant, before->tenant) != 0 && strcmp(tenant, model->tenant) != 0;
	if (is_foreign && (parts & POLICY_TENANT) == 0)
		return 0;
	if (model->tenant[0] != '\0' && (parts & (POLICY_GROUPS | POLICY_FIREWALL)) != 0)
		parts |= POLICY_TENANT;
	SCOPED(change_fini) struct change put = {};
	if (nic_rules_copy_parts(&s->store, model, parts, dip, &put) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	if (is_foreign || p->author.role == IDENTITY_PLACER)
		TRY(cluster_state_check_rights(s, &put, p, err));
	return cluster_state_put(s, &put, p, err);
}

int cluster_state_spread_policy(struct cluster_state *s, const struct change *before, uint8_t named_parts,
                                struct progress *p, struct error *err)
{
	const struct dip_info *dip = store_lookup_address(&s->store, &before->key.addr);
	const struct dip_policy *now = store_lookup_policy(&s->store, &before->key.addr);
	const struct dip_policy *old = before->is_delete ? &no_policy : before->policy;
	struct dip_policy model = now != nullptr ? *now : no_policy;
	uint8_t parts = named_parts | nic_rules_compare(old, &model);
	if (p->author.role == IDENTITY_TENANT) // it may repeat a limit, but must not lift that of another address
		parts &= (uint8_t) ~(POLICY_PPS | POLICY_BPS);
	nic_rules_name_firewall(&s->store, &model);
	uint32_t cursor = 0;
	for (const struct dip_info *other;
	     dip != nullptr && parts != 0 && (other = nic_rules_next_address(s, dip, &cursor)) != nullptr;)
		TRY(spread_to(s, &other->dip, old, &model, parts, p, err));
	return 0;
}
