#include "manager/core/snat/snat_dips.h"

#include "common/base/memory.h"

struct claim {
	struct ip_addr dip;
	struct ip_addr vip;
};

static int compare_claim(const void *key, const void *item)
{
	const struct claim *a = key;
	const struct claim *b = *(void *const *)item;
	const int order = ip_addr_compare(&a->dip, &b->dip);
	return order != 0 ? order : ip_addr_compare(&a->vip, &b->vip);
}

void snat_dips_fini(struct snat_dips *x)
{
	for (uint32_t i = 0; i < x->claims.n; i++)
		memory_free(paged_array_at(&x->claims, i));
	paged_array_fini(&x->claims);
}

const struct ip_addr *snat_dips_next_vip(const struct snat_dips *x, const struct ip_addr *dip, uint32_t *at)
{
	void *found = NULL;
	if (*at == 0)
		*at = paged_array_find(&x->claims, dip, ip_addr_compare_pointed, &found);
	else if (*at < x->claims.n)
		found = paged_array_at(&x->claims, *at);
	++*at;
	const struct claim *claim = found;
	return claim != NULL && ip_addr_equal(&claim->dip, dip) ? &claim->vip : NULL;
}

int snat_dips_insert(struct snat_dips *x, const struct ip_addr *dip, const struct ip_addr *vip)
{
	const struct claim key = { *dip, *vip };
	void *claim;
	const uint32_t i = paged_array_find(&x->claims, &key, compare_claim, &claim);
	if (claim != NULL)
		return 0;
	claim = memory_copy(&key, sizeof key);
	if (claim != NULL && paged_array_insert(&x->claims, i, claim) == 0)
		return 0;
	memory_free(claim);
	return ERR_NO_MEMORY;
}

void snat_dips_remove(struct snat_dips *x, const struct ip_addr *dip, const struct ip_addr *vip)
{
	void *claim;
	const uint32_t i = paged_array_find(&x->claims, &(struct claim){ *dip, *vip }, compare_claim, &claim);
	if (claim != NULL)
		paged_array_remove(&x->claims, i);
	memory_free(claim);
}
