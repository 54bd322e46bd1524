// Gives the members of a backup the hosts and locators that their agents report (node_memory.h).
//
// The backup may have another VM at the reported interface, port block or locator. A change waits until that VM has
// been moved away, and is left out otherwise. So the result never has two VMs in one place.
#include <stdlib.h>
#include <string.h>

#include "common/base/scope.h"
#include "manager/core/lineage/node_memory.h"

// The DIPs of one host in the backup. Some may have left it by now.
struct resident {
	char host[NAME_BYTES];
	struct ip_addr dip;
};

struct residents {
	uint32_t n;
	struct resident *items; // by host
};

static void residents_fini(struct residents *r)
{
	memory_free(r->items);
}

static int compare_hosts(const void *a, const void *b)
{
	return strcmp(a, b);
}

static int list_residents(const struct store *backup, struct residents *r)
{
	r->items = memory_array(backup->dips.n, sizeof *r->items);
	if (r->items == nullptr)
		return ERR_NO_MEMORY;
	for (; r->n < backup->dips.n; r->n++) {
		r->items[r->n].dip = store_dip(backup, r->n)->dip;
		memcpy(r->items[r->n].host, store_dip(backup, r->n)->host, NAME_BYTES);
	}
	qsort(r->items, r->n, sizeof *r->items, compare_hosts);
	return 0;
}

static bool collides(const struct store *backup, const struct ip_addr *addr, const struct dip_info *next)
{
	const struct dip_info *other = store_lookup_dip(backup, addr);
	if (ip_addr_equal(addr, &next->dip) || strcmp(other->host, next->host) != 0)
		return false;
	const bool shares_slot = next->outside_slot != 0 && other->outside_slot == next->outside_slot &&
	                         ip_addr_is_same_family(addr, &next->dip);
	const bool shares_interface = strcmp(other->interface, next->interface) == 0 && !dip_info_is_same_card(other, next);
	return dip_info_has_locator(other, &next->locator) || shares_slot || shares_interface;
}

static bool is_place_free(const struct store *backup, const struct residents *r, const struct host_memory *h,
                          const struct dip_info *next)
{
	const struct resident *at = bsearch(h->name, r->items, r->n, sizeof *at, compare_hosts);
	while (at != nullptr && at > r->items && strcmp(at[-1].host, h->name) == 0)
		at--;
	for (; at != nullptr && at < r->items + r->n && strcmp(at->host, h->name) == 0; at++)
		if (collides(backup, &at->dip, next))
			return false;
	for (uint32_t i = 0; i < h->dips.n; i++)
		if (collides(backup, &h->dips.items[i].dip.dip, next))
			return false;
	return store_lookup_address(backup, &next->locator) == nullptr;
}

// Returns true if the report is of a member with a new locator that its host may give, and the mux agrees on that host.
static bool is_credible_change(const struct node_memory *m, const struct store *backup, const struct dip_info *now)
{
	const struct dip_info *old = store_lookup_dip(backup, &now->dip);
	const struct dip_info *of_mux = store_lookup_dip(&m->mux_state, &now->dip);
	const struct node_info *host = store_lookup_host(backup, now->host);
	if (host == nullptr || ip_addr_is_unspecified(&old->locator) || ip_addr_equal(&old->locator, &now->locator) ||
	    dip_info_is_shared(old) || strcmp(of_mux != nullptr ? of_mux->host : old->host, now->host) != 0)
		return false;
	for (uint32_t i = 0; i < host->n_prefixes; i++)
		if (ip_prefix_contains(&host->prefixes[i], &now->locator))
			return true;
	return false;
}

static int relocate(struct store *backup, const struct dip_info *now)
{
	struct change put = { .key = object_key_of(OBJECT_DIP, now), .dip = *store_lookup_dip(backup, &now->dip) };
	memcpy(put.dip.host, now->host, sizeof put.dip.host);
	memcpy(put.dip.interface, now->interface, sizeof put.dip.interface);
	put.dip.locator = now->locator;
	put.dip.outside_slot = now->outside_slot;
	put.dip.move = (struct dip_move){ .number = now->move.number };
	TRY(store_apply(
		backup, &(struct change){ .key = object_key_of_addr(OBJECT_LOCATOR_REST, &now->locator), .is_delete = true }));
	return store_apply(backup, &put);
}

int node_memory_merge_locators(const struct node_memory *m, struct store *backup, uint32_t *ret_n)
{
	constexpr uint32_t ROUNDS = 8; // each one can take the places that the one before has freed
	SCOPED(residents_fini) struct residents residents = {};
	TRY(list_residents(backup, &residents));
	uint32_t n = 0;
	for (uint32_t round = 0, n_before = UINT32_MAX; round < ROUNDS && n != n_before; round++) {
		n_before = n;
		for (const struct host_memory *h = m->hosts; h < m->hosts + m->n_hosts; h++) {
			for (uint32_t i = 0; i < h->dips.n; i++) {
				const struct dip_info *now = &h->dips.items[i].dip;
				if (!is_credible_change(m, backup, now) || !is_place_free(backup, &residents, h, now))
					continue;
				TRY(relocate(backup, now));
				n++;
			}
		}
	}
	*ret_n = n;
	return 0;
}
