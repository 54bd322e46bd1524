#include "manager/core/distribution/host_tenants.h"

#include <string.h>

#include "common/base/hash.h"
#include "common/base/sorted.h"

static int compare_name(const void *name, const void *item)
{
	return strcmp(name, *(const char *const *)item);
}

static int add(struct host_tenants *t, const char *name)
{
	bool is_there;
	const uint32_t at = sorted_find(name, t->names, t->n, sizeof *t->names, compare_name, &is_there);
	if (is_there)
		return 0;
	const char **names = memory_grow(t->names, t->n, &t->capacity, sizeof *names);
	if (names == NULL)
		return ERR_NO_MEMORY;
	memmove(names + at + 1, names + at, (t->n++ - at) * sizeof *names);
	names[at] = name;
	t->names = names;
	return 0;
}

int host_tenants_init(struct host_tenants *t, const struct cluster_state *s, const char *host)
{
	*t = (struct host_tenants){ .host = host };
	if (s->store.policies.n + s->n_fastpath_vms == 0)
		return 0;
	uint32_t i = 0;
	for (const struct dip_info *dip; (dip = cluster_state_next_involved(s, host, &i)) != NULL;) {
		const struct dip_policy *policy = store_lookup_policy(&s->store, &dip->dip);
		if (policy != NULL && add(t, policy->tenant) != 0)
			return ERR_NO_MEMORY;
		uint32_t k = 0;
		for (const struct vip_config *vip; (vip = cluster_state_next_holder(s, &dip->dip, &k)) != NULL;) {
			t->needs_vms = t->needs_vms || (vip_config_is_fastpath_vm(vip) && s->store.settings.fastpath_is_on &&
			                                s->store.settings.n_fastpath > 0);
			if (s->store.policies.n > 0 && vip_config_has_access_lists(vip) && add(t, vip->tenant) != 0)
				return ERR_NO_MEMORY;
		}
	}
	t->hash = t->needs_vms;
	for (i = 0; i < t->n; i++)
		t->hash = hash_bytes(t->names[i], strlen(t->names[i]), t->hash ^ s->store.cluster.hash_seed) | 1;
	return 0;
}

void host_tenants_fini(struct host_tenants *t)
{
	memory_free(t->names);
}

static bool has(const struct host_tenants *t, const char *name)
{
	return sorted_lookup(name, t->names, t->n, sizeof *t->names, compare_name) != NULL;
}

bool host_tenants_need_group(const struct host_tenants *t, const struct security_group *g)
{
	return g != NULL && has(t, g->tenant);
}

bool host_tenants_need_policy(const struct host_tenants *t, const struct store *store, const struct dip_policy *p)
{
	if (p == NULL || !has(t, p->tenant))
		return false;
	if (p->tenant[0] != '\0')
		return true;
	const struct dip_info *dip = store_lookup_dip(store, &p->dip);
	return dip != NULL && dip_info_involves(dip, t->host);
}
