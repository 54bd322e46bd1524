#include "mux/core/tables/speakers.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/sorted.h"

static void add_other(struct speakers *s, const struct ip_addr *addr, struct speaker speaker)
{
	speaker.addr = *addr;
	if (!ip_addr_is_unspecified(addr))
		s->items[s->n_dips + s->n_others++] = speaker;
}

int speakers_create(const struct store *store, struct speakers *ret_speakers)
{
	struct speakers s = { .is_filled = cluster_keys_have_node_keys(&store->keys) };
	uint32_t n_vias = 0;
	*ret_speakers = (struct speakers){ 0 };
	if (!s.is_filled)
		return 0;
	for (uint32_t i = 0; i < store->dips.n; i++)
		n_vias += dip_info_has_via(store_dip(store, i));
	bool has_revoked = false;
	for (uint32_t i = 0; i < store->hosts.n; i++)
		has_revoked |= store_host(store, i)->is_revoked;
	s.items = memory_array(store->dips.n + n_vias + 2 * (size_t)store->hosts.n, sizeof *s.items);
	if (s.items == NULL)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < store->dips.n; i++) {
		const struct dip_info *dip = store_dip(store, i);
		if (has_revoked && store_host_is_revoked(store, dip->host))
			continue;
		s.items[s.n_dips++] = (struct speaker){ .addr = dip->dip,
			                                    .dip = dip->dip,
			                                    .way = dip_info_has_via(dip) ? dip->via : dip->dip,
			                                    .host_id = cluster_keys_host_id(dip->host) };
	}
	for (uint32_t i = 0; i < s.n_dips; i++)
		if (!ip_addr_equal(&s.items[i].way, &s.items[i].dip))
			add_other(&s, &s.items[i].way, s.items[i]);
	for (uint32_t i = 0; i < store->hosts.n; i++) {
		const struct node_info *host = store_host(store, i);
		if (host->is_revoked)
			continue;
		const struct speaker own = { .host_id = cluster_keys_host_id(host->name) };
		add_other(&s, &host->addr, own);
		add_other(&s, &host->addr6, own);
	}
	qsort(s.items + s.n_dips, s.n_others, sizeof *s.items, ip_addr_compare_items);
	*ret_speakers = s;
	return 0;
}

void speakers_fini(struct speakers *s)
{
	memory_free(s->items);
	*s = (struct speakers){ 0 };
}

const struct speaker *speakers_lookup(const struct speakers *s, const struct pin_addr *addr)
{
	if (s->items == NULL)
		return NULL;
	const struct speaker *found = sorted_lookup(addr, s->items, s->n_dips, sizeof *s->items, ip_addr_compare_items);
	if (found != NULL || s->n_others == 0)
		return found;
	return sorted_lookup(addr, s->items + s->n_dips, s->n_others, sizeof *s->items, ip_addr_compare_items);
}

bool speakers_find_key(const struct speakers *s, const struct cluster_key *key, const struct pin_addr *addr,
                       struct cluster_key *ret_key)
{
	if (key == NULL)
		return false;
	const struct speaker *speaker = key->node.is_set ? speakers_lookup(s, addr) : NULL;
	if (key->node.is_set && speaker == NULL)
		return false;
	*ret_key = speaker != NULL ? cluster_key_for_host(key, speaker->host_id) : *key;
	return true;
}

bool speakers_allow(const struct speakers *s, const struct cluster_key *key, const struct pin_addr *sender,
                    const struct pin_addr *addr)
{
	if (!key->node.is_set)
		return true;
	const struct speaker *a = speakers_lookup(s, sender);
	const struct speaker *b = speakers_lookup(s, addr);
	return a != NULL && b != NULL && a->host_id == b->host_id;
}
