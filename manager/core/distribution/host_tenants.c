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

// The prefix of snat.never that has the address; NULL: none.
static const struct ip_prefix *find_exemption(const struct store *store, const struct ip_addr *addr)
{
	for (uint32_t i = 0; i < store->settings.n_no_snat; i++)
		if (ip_prefix_contains(&store->settings.no_snat[i], addr))
			return &store->settings.no_snat[i];
	return NULL;
}

// The DIPs up to `first`, and those of the prefix that follow it.
struct dip_run {
	const struct ip_addr *first;
	const struct ip_prefix *prefix;
};

static int compare_end(const void *key, const void *item)
{
	const struct dip_run *run = key;
	const struct ip_addr *dip = &(*(const struct dip_info *const *)item)->dip;
	return ip_addr_compare(dip, run->first) <= 0 || ip_prefix_contains(run->prefix, dip) ? 1 : -1;
}

// Which families have DIPs that snat.never does not cover. One search skips all DIPs of a prefix.
static void find_uncovered(const struct store *store, bool ret_has[2])
{
	const struct ip_prefix families[2] = { { .addr = ip_addr_from_v4(0) }, { .bits = 0 } };
	void *ignored;
	ret_has[0] = ret_has[1] = false;
	for (uint32_t i = 0; i < store->dips.n;) {
		const struct ip_addr *dip = &store_dip(store, i)->dip;
		const struct ip_prefix *exemption = find_exemption(store, dip);
		ret_has[!ip_addr_is_v4(dip)] |= exemption == NULL;
		const struct dip_run run = { dip, exemption != NULL ? exemption : &families[!ip_addr_is_v4(dip)] };
		i = paged_array_find(&store->dips, &run, compare_end, &ignored);
	}
}

static bool may_be_translated(const struct cluster_state *s, const char *host, const struct ip_addr *dip)
{
	uint32_t i = 0;
	for (const struct vip_config *vip; (vip = cluster_state_next_holder(s, dip, &i)) != NULL;)
		if (vip->n_snat_dips > 0 || vip_config_has_vm(vip))
			return true;
	const struct node_info *node = store_lookup_host(&s->store, host);
	return node != NULL && outside_addr_for(&node->outside, dip) != NULL;
}

static void find_needed_dips(struct host_tenants *t, const struct cluster_state *s)
{
	const struct cluster_settings *settings = &s->store.settings;
	bool has_uncovered[2];
	find_uncovered(&s->store, has_uncovered);
	if (!has_uncovered[0] && !has_uncovered[1])
		return;
	uint32_t i = 0;
	for (const struct dip_info *dip; (dip = cluster_state_next_involved(s, t->host, &i)) != NULL;) {
		const bool is_ip6 = !ip_addr_is_v4(&dip->dip);
		if (has_uncovered[is_ip6] && !t->needs_dips[is_ip6])
			t->needs_dips[is_ip6] = may_be_translated(s, t->host, &dip->dip);
	}
	if (t->needs_dips[0] || t->needs_dips[1])
		t->hash = hash_bytes(settings->no_snat, settings->n_no_snat * sizeof *settings->no_snat,
		                     t->needs_dips[0] + 2u * t->needs_dips[1]) |
		          2;
}

int host_tenants_init(struct host_tenants *t, const struct cluster_state *s, const char *host)
{
	*t = (struct host_tenants){ .host = host };
	find_needed_dips(t, s);
	if (s->store.policies.n + s->n_fastpath_vms == 0)
		return 0;
	uint32_t i = 0;
	for (const struct dip_info *dip; (dip = cluster_state_next_involved(s, host, &i)) != NULL;) {
		const struct dip_policy *policy = store_lookup_policy(&s->store, &dip->dip);
		if (policy != NULL && add(t, policy->tenant) != 0)
			return ERR_NO_MEMORY;
		uint32_t k = 0;
		for (const struct vip_config *vip; (vip = cluster_state_next_holder(s, &dip->dip, &k)) != NULL;) {
			if (store_is_disowned(&s->store, &vip->vip, &dip->dip))
				continue;
			t->needs_vms = t->needs_vms || (vip_config_is_fastpath_vm(vip) && s->store.settings.fastpath_is_on &&
			                                s->store.settings.n_fastpath > 0);
			if (s->store.policies.n > 0 && vip_config_has_access_lists(vip) && add(t, vip->tenant) != 0)
				return ERR_NO_MEMORY;
		}
	}
	t->hash ^= t->needs_vms;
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

bool host_tenants_need_address(const struct host_tenants *t, const struct store *store, const struct dip_info *dip)
{
	return dip != NULL && t->needs_dips[!ip_addr_is_v4(&dip->dip)] && find_exemption(store, &dip->dip) == NULL;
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
