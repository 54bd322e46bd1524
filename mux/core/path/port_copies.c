#include "mux/core/path/port_copies.h"

#include "common/base/hash.h"
#include "common/bpf/cache/mux_layout.h"
#include "mux/core/path/snat_path.h"

enum { N_PORTS = 65536, LEAF_BYTES = CACHE_RANGE_PORTS / 8, PAGE_PORTS = SNAT_PAGE_UNITS * SNAT_UNIT_PORTS };
enum { LEASES_SEED = 1, PORT_MAP_SEED = 1 << 16 }; // keep the ids of both kinds of copies apart

static_assert(CACHE_LEASE_PORTS == SNAT_UNIT_PORTS && SNAT_UNIT_PORTS == 8, "a unit is one byte of a bitmap");
static_assert(CACHE_FIRST_LEASED_PORT == (int)LEASED_PORT_MIN, "the filters count drops as snat_reason_of does");

// ---- Leases ----

static struct addr_ref lessee_in_range(const struct vip_entry *vip, uint16_t first_port, uint32_t unit)
{
	return lessee_of(vip, be16_from((uint16_t)(first_port + unit * CACHE_LEASE_PORTS)));
}

bool port_copies_has_lease(const struct vip_entry *vip, uint16_t first_port)
{
	for (uint32_t i = 0; i < CACHE_LEASES_PER_RANGE; i++)
		if (!addr_ref_is_none(lessee_in_range(vip, first_port, i)))
			return true;
	return false;
}

uint32_t port_copies_put_leases(struct cache_arena *arena, const struct mux_tables *t, const struct vip_entry *vip,
                                uint16_t first_port)
{
	struct cache_dip dips[CACHE_LEASES_PER_RANGE];
	memset(dips, 0, sizeof dips); // the id covers the padding
	for (uint32_t i = 0; i < CACHE_LEASES_PER_RANGE; i++) {
		const struct addr_ref dip = lessee_in_range(vip, first_port, i);
		dips[i].ref = dip.value;
		if (!addr_ref_is_none(dip))
			addr_handles_expand(t->handles, vias_way_to(&t->vias, dip), (uint8_t *)dips[i].tunnel_dst);
	}
	const uint64_t id = hash_bytes(dips, sizeof dips, LEASES_SEED);
	uint32_t table = cache_arena_find(arena, id);
	if (table != 0)
		return table;
	table = cache_arena_add_table(arena, id, (struct cache_table){ .n_dips = CACHE_LEASES_PER_RANGE });
	for (uint32_t i = 0; table != 0 && i < CACHE_LEASES_PER_RANGE; i++)
		cache_arena_set_dip(arena, table, i, dips[i]);
	return table;
}

// ---- Port maps ----

static void mark_ports(uint8_t *used, uint32_t first, uint32_t n)
{
	for (uint32_t port = first; port < first + n;) {
		const bool is_whole_byte = port % 8 == 0 && port + 8 <= first + n;
		used[port / 8] |= is_whole_byte ? UINT8_MAX : (uint8_t)(1u << port % 8);
		port += is_whole_byte ? 8 : 1;
	}
}

static void mark_endpoints(uint8_t *used, const struct mux_tables *t, const struct vip_entry *vip, uint8_t protocol)
{
	const struct vip_endpoints *endpoints = &t->endpoints[vip->slot];
	const struct addr_ref addr = { (uint32_t)vip->key }; // a place includes the VIP's family
	const uint32_t place_of_port_0 = vip_range_place(vip_key(addr, 0, protocol));
	for (uint32_t i = 0; i < endpoints->n; i++)
		if (endpoints->items[i]->protocol == protocol)
			mark_ports(used, endpoints->items[i]->port, 1);
	for (const struct vip_range *r = vip->ranges; r != nullptr; r = r->is_last ? nullptr : r + 1)
		if (r->first - place_of_port_0 < N_PORTS)
			mark_ports(used, r->first - place_of_port_0, r->n_more + 1u);
}

static void mark_leases(uint8_t *used, const struct snat_map *snat)
{
	for (uint32_t first = 0; first < N_PORTS; first += PAGE_PORTS) {
		const struct snat_page *page = snat_map_page(snat, (uint16_t)first);
		if (page->mask == 0 && addr_ref_is_none(snat_page_lookup(page, 0)))
			continue;
		for (uint32_t port = first; port < first + PAGE_PORTS; port += SNAT_UNIT_PORTS)
			if (!addr_ref_is_none(snat_page_lookup(page, (uint16_t)port)))
				used[port / 8] = UINT8_MAX;
	}
}

static bool is_filled_with(const uint8_t *bytes, size_t n, uint8_t value)
{
	return bytes[0] == value && memcmp(bytes, bytes + 1, n - 1) == 0;
}

// Returns the map's length in bytes. A range that finds no leaf counts as used, so its packets go to the worker.
static uint32_t compress_ports(const uint8_t *used, struct cache_port_map *map)
{
	uint32_t n_leaves = 0;
	for (size_t i = 0; i < sizeof map->ranges; i++) {
		const uint8_t *bits = used + i * LEAF_BYTES;
		if (is_filled_with(bits, LEAF_BYTES, 0)) {
			map->ranges[i] = PORTS_CLOSED;
		} else if (is_filled_with(bits, LEAF_BYTES, UINT8_MAX) || n_leaves == sizeof map->leaves / LEAF_BYTES) {
			map->ranges[i] = PORTS_USED;
		} else {
			map->ranges[i] = (uint8_t)(PORTS_FIRST_LEAF + n_leaves);
			memcpy(map->leaves[n_leaves++], bits, LEAF_BYTES);
		}
	}
	return (uint32_t)sizeof map->ranges + n_leaves * LEAF_BYTES;
}

uint32_t port_copies_put_map(struct cache_arena *arena, const struct mux_tables *t, const struct vip_entry *vip,
                             uint8_t protocol, uint8_t share)
{
	uint8_t used[N_PORTS / 8] = {};
	struct cache_port_map map;
	struct cache_table head = { .mark = share, .is_narrow = true };
	mark_endpoints(used, t, vip, protocol);
	if (vip->snat != nullptr && !ip_protocol_is_icmp(protocol)) {
		mark_leases(used, vip->snat);
		head.mark |= PORT_MAP_HAS_SNAT;
	}
	head.n_buckets = compress_ports(used, &map);
	if (vip_entry_is_refusing(vip))
		head.mark |= PORT_MAP_REFUSES;
	if (is_filled_with(map.ranges, sizeof map.ranges, PORTS_CLOSED))
		head.mark |= PORT_MAP_IS_EMPTY;
	const uint64_t id = hash_bytes(&map, head.n_buckets, PORT_MAP_SEED + head.mark);
	uint32_t table = cache_arena_find(arena, id);
	if (table != 0)
		return table;
	table = cache_arena_add_table(arena, id, head);
	if (table != 0)
		memcpy(cache_arena_owners(arena, table), &map, head.n_buckets);
	return table;
}
