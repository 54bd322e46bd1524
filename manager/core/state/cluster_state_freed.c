// The policies of VMs whose hosts have freed their addresses (struct freed_policy).
#include <string.h>

#include "common/base/bytes.h"
#include "common/base/hash.h"
#include "common/base/scope.h"
#include "manager/core/state/cluster_state_parts.h"
#include "manager/core/state/nic_rules.h"
#include "manager/core/state/run_rules.h"
#include "manager/core/trust/rights.h"

#define KEPT_MS (FREED_POLICY_DAYS * 86400000ull)

// Derives the key of a VM's freed policy from its name and address. A member may get another address when it starts
// again, so its network stands for the address.
static struct object_key key_of_vm(const struct cluster_state *s, const struct dip_info *dip)
{
	const struct network *network = block_index_lookup(&s->index.blocks, &dip->dip);
	const struct ip_addr *place = network != nullptr ? &network->id : &dip->dip;
	struct object_key key = { .kind = OBJECT_FREED_POLICY };
	for (uint64_t half = 0; half < 2; half++) {
		const uint64_t seed = hash_bytes(place, sizeof *place, 2 * half + ip_addr_is_v4(&dip->dip));
		store64(key.addr.bytes + 8 * half, hash_bytes(dip->vm, strlen(dip->vm), seed));
	}
	key.addr.bytes[0] = 0xfe; // like the other ids, it is not a usable address
	key.addr.bytes[1] = 0x80;
	return key;
}

// Deletes the oldest freed policy if it has expired or the list is full. Each new policy deletes at most one, so no
// command takes long and the list stays within its limit.
static int drop_oldest(struct cluster_state *s, struct progress *p, struct error *err)
{
	const struct paged_array *all = &s->store.freed_policies;
	const struct freed_policy *oldest = nullptr;
	for (uint32_t i = 0; i < all->n; i++) {
		const struct freed_policy *f = store_at(all, i);
		if (oldest == nullptr || f->until_ms < oldest->until_ms)
			oldest = f;
	}
	if (oldest == nullptr || (oldest->until_ms > p->now_ms && all->n < FREED_POLICIES_MAX))
		return 0;
	struct change end = { .key = object_key_of(OBJECT_FREED_POLICY, oldest), .is_delete = true };
	return cluster_state_put(s, &end, p, err);
}

static int put_copy(struct cluster_state *s, enum object_kind kind, const void *object, struct progress *p,
                    struct error *err)
{
	SCOPED(change_list_fini) struct change_list copy = {};
	if (change_list_append_copy(&copy, kind, object) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	return cluster_state_put(s, copy.items, p, err);
}

int cluster_state_keep_policy(struct cluster_state *s, const struct ip_addr *addr, struct progress *p,
                              struct error *err)
{
	const struct dip_info *dip = store_lookup_address(&s->store, addr);
	const struct dip_policy *policy = store_lookup_policy(&s->store, addr);
	if (policy == nullptr || run_rules_is_declared(&s->store, dip, policy)) // the definition itself brings it back
		return 0;
	struct freed_policy freed = { .id = key_of_vm(s, dip).addr,
		                          .until_ms = p->now_ms + KEPT_MS,
		                          .declared = dip->declared,
		                          .declared_options = dip->declared_options,
		                          .policy = *policy };
	memcpy(freed.host, dip->host, sizeof freed.host);
	TRY(drop_oldest(s, p, err));
	return put_copy(s, OBJECT_FREED_POLICY, &freed, p, err);
}

// Stores the policy without the groups that no longer exist. They could be deleted because the VM was no longer among
// their members.
static int put_policy(struct cluster_state *s, struct dip_policy *policy, struct progress *p, struct error *err)
{
	uint32_t n = 0;
	nic_rules_name_firewall(&s->store, policy);
	for (uint32_t i = 0; i < policy->n_groups; i++)
		if (store_lookup_group(&s->store, &policy->groups[i]) != nullptr)
			policy->groups[n++] = policy->groups[i];
	policy->n_groups = n;
	return put_copy(s, OBJECT_DIP_POLICY, policy, p, err);
}

int cluster_state_revive_policy(struct cluster_state *s, const struct dip_info *start, const struct change *named,
                                struct dip_info *ret_last, struct progress *p, struct error *err)
{
	struct change end = { .key = key_of_vm(s, start), .is_delete = true };
	if (store_lookup(&s->store, &end.key) == nullptr)
		return 0;
	SCOPED(change_fini) struct change kept = {};
	if (store_get_change(&s->store, &end.key, &kept) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	struct freed_policy *f = kept.freed_policy;
	const char *tenant = named != nullptr && !named->is_delete ? named->policy->tenant : "";
	const bool has_other_tenant = tenant[0] != '\0' && strcmp(tenant, f->policy.tenant) != 0;
	TRY(cluster_state_put(s, &end, p, err));
	if (f->until_ms <= p->now_ms || has_other_tenant)
		return 0;
	f->policy.dip = ret_last->dip = start->dip;
	ret_last->declared = f->declared;
	ret_last->declared_options = f->declared_options;
	TRY(put_policy(s, &f->policy, p, err));
	// Another host needs the same rights as for a stopped VM that moves to it.
	const bool takes_over = p->author.role == IDENTITY_AGENT && strcmp(f->host, start->host) != 0;
	if (takes_over && store_enforces_ownership(&s->store))
		return rights_check_takeover(&s->store, &p->author, ret_last, err);
	return 0;
}
