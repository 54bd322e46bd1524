// The bound on the size of a tenant's documents. Cost: O(VIPs + groups) for a command that enlarges a tenant to which a bound applies.
#include "common/base/memory.h"
#include "manager/core/state/cluster_state_parts.h"
#include "manager/core/trust/share.h"

struct tenant_size {
	char tenant[NAME_BYTES];
	uint32_t max_mb;
	int64_t growth_bytes; // by this command
	uint64_t n_bytes; // after it
};

struct sizes {
	const struct store *store;
	uint32_t default_mb; // 0: no limit
	struct name_table tenants; // that the command touches, and that have a bound
};

static int add_growth(struct sizes *sizes, const struct vip_config *vip, const struct security_group *group,
                      int64_t sign)
{
	if (vip == NULL && group == NULL)
		return 0;
	const char *tenant = vip != NULL ? vip->tenant : group->tenant;
	const struct quota *q = store_lookup_quota(sizes->store, tenant);
	const uint32_t max_mb = q != NULL && q->max_mb != 0 ? q->max_mb : sizes->default_mb;
	if (max_mb == 0)
		return 0;
	struct tenant_size *t = name_table_insert(&sizes->tenants, tenant, sizeof *t);
	if (t == NULL)
		return ERR_NO_MEMORY;
	t->max_mb = max_mb;
	t->growth_bytes += sign * share_quota_bytes(vip, group);
	return 0;
}

static int add_change(struct sizes *sizes, const struct change *old)
{
	const bool is_vip = old->key.kind == OBJECT_VIP;
	if (!old->is_delete && add_growth(sizes, is_vip ? old->vip : NULL, is_vip ? NULL : old->group, -1) != 0)
		return ERR_NO_MEMORY;
	return is_vip ? add_growth(sizes, store_lookup_vip(sizes->store, &old->key.addr), NULL, 1)
	              : add_growth(sizes, NULL, store_lookup_group(sizes->store, &old->key.addr), 1);
}

static void add_all_documents(struct sizes *sizes)
{
	const struct store *s = sizes->store;
	struct tenant_size *t;
	for (uint32_t i = 0; i < s->vips.n; i++)
		if ((t = name_table_lookup(&sizes->tenants, store_vip(s, i)->tenant)) != NULL)
			t->n_bytes += share_quota_bytes(store_vip(s, i), NULL);
	for (uint32_t i = 0; i < s->groups.n; i++)
		if ((t = name_table_lookup(&sizes->tenants, store_group(s, i)->tenant)) != NULL)
			t->n_bytes += share_quota_bytes(NULL, store_group(s, i));
}

static int check_growth(struct sizes *sizes, struct error *err)
{
	bool is_counted = false;
	for (uint32_t i = 0; i < sizes->tenants.n; i++) {
		const struct tenant_size *t = sizes->tenants.items[i];
		if (t->growth_bytes <= 0)
			continue;
		if (!is_counted)
			add_all_documents(sizes);
		is_counted = true;
		if (t->n_bytes > (uint64_t)t->max_mb << 20)
			return error_set(err, ERR_LIMIT,
			                 "tenant \"%s\" would have %llu bytes of documents, and its quota is %u MiB; an operator "
			                 "raises it with `anantactl tenant set --max-mb`",
			                 t->tenant, (unsigned long long)t->n_bytes, t->max_mb);
	}
	return 0;
}

int cluster_state_check_sizes(const struct cluster_state *s, const struct progress *p, struct error *err)
{
	if (s->store.schema < SCHEMA_OWNERS)
		return 0;
	struct sizes sizes = { .store = &s->store,
		                   .default_mb = p->author.role == IDENTITY_TENANT ? SHARE_DOCUMENTS_MB : 0 };
	struct old_vips old = { 0 };
	int code = cluster_state_collect_old_vips(&p->undo, &old);
	for (uint32_t i = 0; code == 0 && i < old.n; i++)
		if (i == 0 || !ip_addr_equal(&old.items[i]->key.addr, &old.items[i - 1]->key.addr))
			code = add_change(&sizes, old.items[i]);
	code = code == 0 ? check_growth(&sizes, err) : error_set(err, ERR_NO_MEMORY, "out of memory");
	memory_free(old.items);
	name_table_fini(&sizes.tenants);
	return code;
}
