#include "manager/core/state/guarantee.h"

#include "common/base/text.h"

struct holding {
	char tenant[NAME_BYTES];
	uint64_t n;
};

void guarantee_fini(struct guarantee *g)
{
	name_table_fini(&g->holdings);
}

uint64_t guarantee_share(const struct guarantee *g)
{
	const uint64_t share = g->capacity / 4 / g->n_tenants;
	return share > 0 ? share : 1;
}

// Returns true if enough is free while the other tenants use this much of their shares.
static bool is_enough_free(const struct guarantee *g, uint64_t n_used)
{
	const uint64_t n_shares = guarantee_share(g) * (g->n_tenants - 1);
	const uint64_t n_kept = n_shares > n_used ? n_shares - n_used : 0;
	return g->n_free >= (int64_t)(n_kept <= g->capacity / 2 ? n_kept : (g->capacity + 1) / 2);
}

bool guarantee_is_tight(const struct guarantee *g)
{
	return g->n_tenants > 1 && !is_enough_free(g, 0);
}

int guarantee_add(struct guarantee *g, const char *tenant, uint64_t n, struct error *err)
{
	struct holding *h = name_table_insert(&g->holdings, tenant, sizeof *h);
	if (h == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	h->n += n;
	return 0;
}

bool guarantee_admits(const struct guarantee *g, const char *tenant)
{
	const struct holding *own = name_table_lookup(&g->holdings, tenant);
	if (own == nullptr || own->n <= guarantee_share(g))
		return true;
	const uint64_t share = guarantee_share(g);
	uint64_t n_used = 0;
	for (uint32_t i = 0; i < g->holdings.n; i++) {
		const struct holding *h = g->holdings.items[i];
		if (h != own)
			n_used += h->n < share ? h->n : share;
	}
	return is_enough_free(g, n_used);
}
