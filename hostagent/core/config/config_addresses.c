// Builds the tables of a snapshot (config.h) that grow with the cluster. Each object is counted into them with
// `by` = 1, and out of them with `by` = -1.
#include <string.h>

#include "common/base/memory.h"
#include "common/base/sorted.h"
#include "common/model/objects/covered.h"
#include "hostagent/core/config/config_build.h"

// Returns the index of the key's slot, or of a free slot if the key is absent.
static uint32_t find_pair(const struct addr_pair_map *m, struct addr_ref key)
{
	uint32_t i = addr_map_start(key) & m->mask;
	while (!addr_ref_is_none(m->slots[i].key) && !addr_ref_equal(m->slots[i].key, key))
		i = (i + 1) & m->mask;
	return i;
}

void config_remove_pair(struct addr_pair_map *m, struct addr_ref key)
{
	const uint32_t i = find_pair(m, key);
	if (!addr_ref_is_none(m->slots[i].key))
		map_remove(MAP_OF(&config_pairs, m), i);
}

static void count_known(struct config_build *b, const struct ip_addr *addr, int by)
{
	struct addr_pair_map *m = &b->config->known;
	const struct addr_ref handle = config_handle(b, addr);
	if (addr_ref_is_none(handle))
		return;
	if (ip_addr_is_v4(addr))
		b->config->may_be_inside[be32_to(ip_addr_to_v4(addr)) >> 24] = true;
	const uint32_t i = find_pair(m, handle);
	if (addr_ref_is_none(m->slots[i].key)) {
		config_note(b, map_insert(MAP_OF(&config_pairs, m), &(struct addr_pair_slot){ .key = handle, .n_objects = 1 }));
		return;
	}
	m->slots[i].n_objects += (uint32_t)by;
	if (m->slots[i].n_objects == 0)
		map_remove(MAP_OF(&config_pairs, m), i);
}

static void note_usual_source(struct usual_sources *s, const struct ip_addr *addr, bool is_source)
{
	const bool is_ip4 = ip_addr_is_v4(addr);
	const size_t n_bytes = is_ip4 ? sizeof(be32) : sizeof addr->bytes;
	const uint8_t *bytes = addr->bytes + sizeof addr->bytes - n_bytes;
	void *place = is_ip4 ? (void *)&s->ip4[addr->bytes[15]] : s->ip6[addr->bytes[15]].bytes;
	if (is_source && load32(place) == 0)
		memcpy(place, bytes, n_bytes);
	else if (!is_source && memcmp(place, bytes, n_bytes) == 0)
		memset(place, 0, n_bytes);
}

// Counts a node in or out as a source of tunnels, or notes a mux that sends with the highest TTL if `by` is 0.
// An address may be a host's and a further source of a mux, or pass from host to host within one update.
static void count_source(struct config_build *b, const struct ip_addr *addr, int by)
{
	struct addr_map *m = ip_addr_is_v4(addr) ? &b->config->encap_sources : &b->config->encap_sources6;
	const struct addr_ref handle = config_handle(b, addr);
	const struct addr_slot *slot = addr_map_lookup(m, handle);
	int value = (slot != nullptr ? slot->value : 0) + by;
	if (by == 0)
		value |= (int)SOURCE_HAS_MAX_TTL;
	const bool is_source = value > 0 && !addr_ref_is_none(handle);
	note_usual_source(&b->config->usual_sources, addr, is_source && value != SOURCE_HAS_MAX_TTL);
	if (is_source)
		config_map_insert(b, m, handle, (uint16_t)value);
	else if (slot != nullptr)
		config_map_remove(m, handle);
}

static void count_node(struct config_build *b, const struct node_info *node, int by)
{
	if (node == nullptr)
		return;
	count_known(b, &node->addr, by);
	count_known(b, &node->addr6, by);
	if (!node->is_revoked) {
		count_source(b, &node->addr, by);
		count_source(b, &node->addr6, by);
	}
}

static void add_mux(struct config_build *b, const struct node_info *mux)
{
	count_node(b, mux, 1);
	for (uint32_t i = 0; i < mux->n_encap_sources; i++)
		for (uint32_t k = 0; k < encap_sources_count(&mux->encap_sources[i]); k++) {
			const struct ip_addr addr = encap_source_at(&mux->encap_sources[i], k);
			if (!mux->is_revoked)
				count_source(b, &addr, mux->sends_max_ttl ? 0 : 1);
			else if (settings_have_host_address(&b->store->settings, &addr))
				count_known(b, &addr, 1); // so that the prefix does not vouch for it
		}
}

static void count_own(struct config_build *b, const struct ip_addr *dip, int by)
{
	struct own_dips *own = &b->config->own;
	bool is_listed;
	const uint32_t at = sorted_find(dip, own->list, own->n, sizeof *dip, ip_addr_compare_items, &is_listed);
	if (by < 0) {
		if (is_listed)
			memmove(own->list + at, own->list + at + 1, (--own->n - at) * sizeof *dip);
		return;
	}
	struct ip_addr *list = memory_grow(own->list, own->n, &own->capacity, sizeof *dip);
	if (list == nullptr) {
		config_note(b, ERR_NO_MEMORY);
		return;
	}
	memmove(list + at + 1, list + at, (own->n++ - at) * sizeof *dip);
	list[at] = *dip;
	own->list = list;
}

static void count_dip(struct config_build *b, const struct dip_info *info, int by)
{
	struct addr_pair_map *vias = &b->config->vias;
	if (info == nullptr)
		return;
	count_known(b, &info->dip, by);
	if (dip_info_involves(info, b->host))
		count_own(b, &info->dip, by);
	if (!dip_info_has_via(info))
		return;
	count_known(b, &info->via, by);
	const struct addr_ref dip = config_handle(b, &info->dip);
	if (by > 0)
		config_add_pair(b, vias, dip, config_handle(b, &info->via));
	else
		config_remove_pair(vias, dip);
}

static void count_vip(struct config_build *b, const struct vip_config *vip, int by)
{
	if (vip == nullptr)
		return;
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		for (uint32_t k = 0; k < vip->endpoints[i].n_dips; k++)
			count_known(b, &vip->endpoints[i].dips[k].dip, by);
	for (uint32_t i = 0; i < vip->n_snat_dips; i++)
		count_known(b, &vip->snat_dips[i], by);
}

void config_add_addresses(struct config_build *b)
{
	struct agent_config *c = b->config;
	const struct store *store = b->store;
	config_note(b, map_init(MAP_OF(&config_pairs, &c->known)));
	config_note(b, map_init(MAP_OF(&config_pairs, &c->vias)));
	config_note(b, map_init(MAP_OF(&config_addrs, &c->encap_sources)));
	config_note(b, map_init(MAP_OF(&config_addrs, &c->encap_sources6)));
	if (b->code != 0)
		return;
	for (uint32_t i = 0; i < store->dips.n; i++)
		count_dip(b, store_dip(store, i), 1);
	for (uint32_t i = 0; i < store->muxes.n; i++)
		add_mux(b, store_mux(store, i));
	for (uint32_t i = 0; i < store->hosts.n; i++)
		count_node(b, store_host(store, i), 1);
	for (uint32_t i = 0; i < store->vips.n; i++)
		count_vip(b, store_vip(store, i), 1);
	config_add_locators(b);
}

void config_change_addresses(struct config_build *b, const struct config_change *change)
{
	for (uint32_t i = 0; i < change->n_hosts; i++) {
		count_node(b, &change->hosts[i], -1);
		count_node(b, store_lookup_host(b->store, change->hosts[i].name), 1);
	}
	for (uint32_t i = 0; i < change->n_dips; i++) {
		const struct changed_dip *d = &change->dips[i];
		count_dip(b, d->was_attached ? &d->before : nullptr, -1);
		count_dip(b, store_lookup_dip(b->store, &d->before.dip), 1);
	}
	for (uint32_t i = 0; i < change->n_vips; i++) {
		count_vip(b, change->vips[i].config, -1);
		count_vip(b, store_lookup_vip(b->store, &change->vips[i].addr), 1);
	}
	config_change_locators(b, change);
}

void config_move_addresses(struct agent_config *to, struct agent_config *from)
{
	to->known = from->known;
	memcpy(to->may_be_inside, from->may_be_inside, sizeof to->may_be_inside);
	to->vias = from->vias;
	to->locators = from->locators;
	to->located = from->located;
	to->encap_sources = from->encap_sources;
	to->encap_sources6 = from->encap_sources6;
	to->usual_sources = from->usual_sources;
	to->own = from->own;
	from->known = from->vias = from->locators = from->located = (struct addr_pair_map){};
	from->encap_sources = from->encap_sources6 = (struct addr_map){};
	from->own = (struct own_dips){};
}

void config_fini_addresses(struct agent_config *c)
{
	memory_free(c->known.slots);
	memory_free(c->vias.slots);
	memory_free(c->locators.slots);
	memory_free(c->located.slots);
	memory_free(c->encap_sources.slots);
	memory_free(c->encap_sources6.slots);
	memory_free(c->own.list);
}
