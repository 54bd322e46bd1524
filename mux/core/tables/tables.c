#include "mux/core/tables/tables.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/packet/address_nat.h"
#include "mux/core/tables/family.h"
#include "mux/core/tables/vip_lines.h"

const struct vip_entry *mux_tables_lookup_vip(const struct mux_tables *t, const struct ip_addr *vip)
{
	return t != NULL ? vip_lookup_key(t, vip_own_key(family_lookup(t->handles, vip))) : NULL;
}

// Both go through the same order, so that `rest` loses what lies before this endpoint.
static struct endpoint_table *find_before(struct vip_endpoints *rest, const struct endpoint *config)
{
	for (; rest->n > 0; rest->n--, rest->items++) {
		struct endpoint_table *e = rest->items[0];
		const int order = e->protocol != config->protocol ? e->protocol - config->protocol : e->port - config->port;
		if (order >= 0)
			return order == 0 ? e : NULL;
	}
	return NULL;
}

// ---- one VIP ----

static struct endpoint_table *share_or_create(struct mux_tables *t, struct endpoint_table *old,
                                              const struct endpoint_source *from)
{
	if (old != NULL && endpoint_table_is_same(old, from)) {
		old->n_refs++;
		return old;
	}
	t->n_rebuilt++;
	return endpoint_table_create(from);
}

static int reserve_endpoints(struct mux_tables *t, uint32_t slot, uint32_t n)
{
	while (slot >= t->n_slots) {
		const uint32_t n_before = t->n_slots;
		struct vip_endpoints *endpoints = memory_grow(t->endpoints, n_before, &t->n_slots, sizeof *endpoints);
		if (endpoints == NULL)
			return ERR_NO_MEMORY;
		memset(endpoints + n_before, 0, (t->n_slots - n_before) * sizeof *endpoints);
		t->endpoints = endpoints;
	}
	t->endpoints[slot].items = memory_array(n, sizeof(struct endpoint_table *));
	return t->endpoints[slot].items == NULL ? ERR_NO_MEMORY : 0;
}

static void free_endpoints(struct vip_endpoints *endpoints)
{
	for (uint32_t i = 0; i < endpoints->n; i++)
		endpoint_table_unref(endpoints->items[i]);
	memory_free(endpoints->items);
	*endpoints = (struct vip_endpoints){ 0 };
}

// What all endpoints come to; `by`: 1 or -1.
static void count_endpoint(struct mux_tables *t, const struct endpoint_table *e, int by)
{
	t->n_endpoints += (uint32_t)by;
	t->n_with_history += e->n_flagged > 0 ? (uint32_t)by : 0;
	t->n_unsettled += e->is_unsettled ? (uint32_t)by : 0;
	t->n_buckets += (uint64_t)((int64_t)e->n_buckets * by);
	t->n_flagged += (uint64_t)((int64_t)e->n_flagged * by);
	t->n_moving_pins += e->moves_pins ? (uint64_t)((int64_t)e->n_flagged * by) : 0;
}

static struct endpoint_table *add_endpoint(struct mux_tables *t, const struct mux_tables_sources *from,
                                           const struct vip_config *vip, struct vip_endpoints *endpoints,
                                           struct vip_endpoints *before)
{
	const struct endpoint *config = &vip->endpoints[endpoints->n];
	struct endpoint_source source = { .vip = vip, .config = config, .handles = from->handles, .vias = &t->vias };
	source.store = from->store;
	source.avoided = from->avoided;
	source.vip_history = store_lookup_history(from->store, &vip->vip);
	source.history = vip_history_lookup(source.vip_history, config->protocol, config->port);
	struct endpoint_table *old = find_before(before, config);
	struct endpoint_table *e = share_or_create(t, old, &source);
	if (e == NULL)
		return NULL;
	endpoints->items[endpoints->n++] = e;
	count_endpoint(t, e, 1);
	return e;
}

static void count_port(struct mux_tables *t, be16 port, int by)
{
	const uint32_t bin = endpoint_port_bin(port);
	t->n_at_port[bin] += (uint32_t)by;
	t->endpoint_ports[bin] = t->n_at_port[bin] > 0;
}

static uint32_t policy_traits(const struct mux_tables *t, const struct vip_entry *entry)
{
	return (vip_policies_lookup(t->vip_policies, entry->key) != NULL ? ENTRY_HAS_LIST : 0u) |
	       (t->vip_policies->vips[entry->slot].limits_idx != 0 ? ENTRY_HAS_LIMITS : 0u);
}

static uint32_t endpoint_traits(const struct stand_in_source *from, const struct endpoint_table *e)
{
	const bool refuses = e->n_buckets == 0 || service_is_refusing(from);
	return ENTRY_IS_ENDPOINT | (refuses ? ENTRY_REFUSES : 0u) | (e->is_wide ? ENDPOINT_IS_WIDE : 0u) |
	       (e->is_by_client ? ENDPOINT_IS_BY_CLIENT : 0u) | (e->may_have_vias ? ENDPOINT_MAY_HAVE_VIAS : 0u) |
	       (e->moves_pins ? ENDPOINT_MOVES_PINS : 0u);
}

// An endpoint in the lines; `by`: 1 or -1.
static void count_entry(struct mux_tables *t, const struct vip_entry *e, int by)
{
	t->n_refusing += vip_entry_is_refusing(e) ? (uint32_t)by : 0;
	if ((uint8_t)(e->key >> 32) != IP_PROTO_ANY)
		count_port(t, (be16)(e->key >> 48), by);
}

static uint32_t count_ranges(const struct vip_config *vip)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		n += vip->endpoints[i].last_port > vip->endpoints[i].port;
	return n;
}

static uint32_t own_traits(const struct vip_config *vip, const struct vip_entry *own)
{
	const uint32_t ranges = own->ranges != NULL ? VIP_HAS_RANGES : 0u;
	if (vip_config_has_vm(vip))
		return ranges | VIP_HAS_VM | (vip->n_endpoints == 0 ? VIP_HAS_ONLY_VM : 0u);
	return ranges | (own->snat != NULL ? VIP_HAS_SNAT : 0u) | (vip->refuses_other_ports ? ENTRY_REFUSES : 0u);
}

// Of a VIP's own entry; `by`: 1 or -1.
static void count_vm(struct mux_tables *t, const struct vip_entry *own, int by)
{
	const uint32_t bits = own->prefix_bits;
	t->n_vms += (own->traits & VIP_HAS_VM) != 0 ? (uint32_t)by : 0;
	if (bits == 0)
		return;
	t->n_of_length[bits] = (uint16_t)(t->n_of_length[bits] + by);
	t->lengths &= ~((unsigned __int128)1 << bits);
	t->lengths |= (unsigned __int128)(t->n_of_length[bits] > 0) << bits;
}

// Its policies are in place already.
static int add_vip(struct mux_tables *t, const struct mux_tables_sources *from, const struct vip_config *vip,
                   uint32_t slot)
{
	const struct vip_entry *old = mux_tables_lookup_vip(from->before, &vip->vip);
	struct vip_endpoints before = old != NULL ? from->before->endpoints[old->slot] : (struct vip_endpoints){ 0 };
	struct addr_ref addr = family_give_handle(from->handles, &vip->vip);
	const struct addr_ref vm = vip_config_has_vm(vip) ? family_give_handle(from->handles, &vip->vm.dip) : ADDR_REF_NONE;
	uint32_t n_ranges = count_ranges(vip);
	if (addr_ref_is_none(addr) || (vip_config_has_vm(vip) && addr_ref_is_none(vm)) ||
	    vip_lines_reserve(t, t->n_entries + 1 + vip->n_endpoints - n_ranges) != 0 ||
	    reserve_endpoints(t, slot, vip->n_endpoints) != 0)
		return ERR_NO_MEMORY;
	struct vip_range *range = n_ranges > 0 ? memory_array(n_ranges, sizeof *range) : NULL;
	if (n_ranges > 0 && range == NULL)
		return ERR_NO_MEMORY;
	struct vip_entry entry = { .key = vip_own_key(addr),
		                       .ranges = range,
		                       .snat = snat_maps_lookup(from->snat, &vip->vip),
		                       .vm = vm,
		                       .slot = (uint16_t)slot,
		                       .prefix_bits = vip->vm.prefix_bits & 127 };
	entry.traits = (uint8_t)(own_traits(vip, &entry) | policy_traits(t, &entry));
	t->endpoints[slot].service = service_of_vip(from->store, from->avoided, vip);
	t->endpoints[slot].is_direct = vip->vm.is_direct;
	count_vm(t, &entry, 1);
	if (addr_ref_is_handle(addr))
		t->shortcuts[vip_shortcut_at(vip->vip.bytes)] = (struct vip_shortcut){ vip->vip, addr };
	vip_lines_insert(t, &entry);
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		const struct endpoint *config = &vip->endpoints[i];
		struct endpoint_table *e = add_endpoint(t, from, vip, &t->endpoints[slot], &before);
		if (e == NULL)
			return ERR_NO_MEMORY;
		entry.owners = e->owners;
		entry.dips = e->dips;
		entry.n_buckets = e->n_buckets;
		entry.key = vip_key(addr, be16_from(config->port), config->protocol);
		const struct stand_in_source source = { from->store, from->avoided, vip, config };
		entry.traits = (uint8_t)(endpoint_traits(&source, e) | policy_traits(t, &entry));
		if (range != NULL && config->last_port > config->port) {
			*range++ = (struct vip_range){ .first = vip_range_place(entry.key),
				                           .n_more = (uint16_t)(config->last_port - config->port),
				                           .is_last = --n_ranges == 0,
				                           .entry = entry };
			t->n_ranges++;
			continue;
		}
		count_entry(t, &entry, 1);
		vip_lines_insert(t, &entry);
	}
	return 0;
}

static void remove_endpoint(struct mux_tables *t, const struct endpoint_table *e, struct addr_ref handle)
{
	const be16 port = be16_from(e->port);
	if (vip_lookup_range(t, handle, vip_key(handle, port, e->protocol)) != NULL) {
		t->n_ranges--;
	} else {
		const uint64_t key = vip_key(handle, port, e->protocol);
		count_entry(t, vip_lookup_key(t, key), -1);
		vip_lines_remove(t, key);
	}
	count_endpoint(t, e, -1);
}

static void remove_vip(struct mux_tables *t, const struct ip_addr *vip)
{
	const struct addr_ref handle = family_lookup(t->handles, vip);
	const struct vip_entry *own = vip_lookup_key(t, vip_own_key(handle));
	if (own == NULL)
		return;
	struct vip_range *ranges = own->ranges; // entries move when others are removed
	struct vip_endpoints *endpoints = &t->endpoints[own->slot];
	vip_policies_remove_vip(t->vip_policies, handle, own->slot, endpoints);
	count_vm(t, own, -1);
	struct vip_shortcut *shortcut = &t->shortcuts[vip_shortcut_at(vip->bytes)];
	if (addr_ref_equal(shortcut->handle, handle)) // another address may get this handle
		*shortcut = (struct vip_shortcut){ 0 };
	for (uint32_t i = 0; i < endpoints->n; i++)
		remove_endpoint(t, endpoints->items[i], handle);
	vip_lines_remove(t, vip_own_key(handle));
	memory_free(ranges);
	free_endpoints(endpoints);
}

// ---- all of them ----

static int add_all_vips(struct mux_tables *t, const struct mux_tables_sources *from)
{
	const struct store *store = from->store;
	uint32_t n_entries = store->vips.n;
	for (uint32_t i = 0; i < store->vips.n; i++)
		n_entries += store_vip(store, i)->n_endpoints;
	int code = vip_lines_reserve(t, n_entries);
	for (uint32_t i = 0; code == 0 && i < store->vips.n; i++)
		code = add_vip(t, from, store_vip(store, i), vip_slots_of(from->slots, store, i));
	return code;
}

static int fill_tables(struct mux_tables *t, const struct mux_tables_sources *from)
{
	const struct store *store = from->store;
	const struct mux_tables *before = from->before;
	int code = vias_create(store, from->handles, &t->vias);
	if (code == 0)
		code = speakers_create(store, &t->speakers);
	if (code == 0)
		code = pin_senders_create(store, from->handles, before != NULL ? before->pin_senders : NULL, &t->pin_senders);
	if (code == 0)
		code = vip_policies_create(store, from->slots, from->handles, before != NULL ? before->vip_policies : NULL,
		                           &t->vip_policies);
	return code != 0 ? code : add_all_vips(t, from);
}

int mux_tables_create(const struct mux_tables_sources *from, struct mux_tables **ret_tables)
{
	if (!from->store->has_cluster)
		return ERR_INVALID;
	struct mux_tables *t = memory_array(1, sizeof *t);
	if (t == NULL)
		return ERR_NO_MEMORY;
	t->hash = flow_hash_key_of(from->store->cluster.hash_seed, store_has_keyed_hash6(from->store));
	t->cluster_id = from->store->cluster.cluster_id;
	t->n_network_prefixes = from->store->settings.n_network_prefixes;
	memcpy(t->network_prefixes, from->store->settings.network_prefixes, sizeof t->network_prefixes);
	t->keys = from->store->keys;
	t->handles = from->handles;
	int code = fill_tables(t, from);
	if (code != 0) {
		mux_tables_destroy(t);
		return code;
	}
	*ret_tables = t;
	return 0;
}

// ---- changing ----

static int add_if_present(struct mux_tables *t, const struct mux_tables_sources *from, const struct ip_addr *addr)
{
	const struct vip_config *vip = store_lookup_vip(from->store, addr);
	if (vip == NULL)
		return 0;
	const uint32_t slot = vip_slots_lookup(from->slots, addr);
	const struct addr_ref handle = family_give_handle(from->handles, addr);
	if (addr_ref_is_none(handle))
		return ERR_NO_MEMORY;
	const int code = vip_policies_put_vip(t->vip_policies, from->store, vip, handle, slot, from->before->vip_policies);
	return code != 0 ? code : add_vip(t, from, vip, slot);
}

int mux_tables_update(struct mux_tables *t, const struct mux_tables_sources *from, const struct tables_change *change)
{
	const struct table_dip *dips = change->dips.items;
	int code = pin_senders_update(t->pin_senders, change, from->handles, from->before->pin_senders);
	if (code == 0)
		code = speakers_update(&t->speakers, from->store, change);
	for (uint32_t i = 0; code == 0 && i < change->dips.n; i++)
		code = vias_set(&t->vias, from->handles, &dips[i].dip, &dips[i].via);
	t->keys = from->store->keys;
	t->n_rebuilt = 0;
	for (uint32_t i = 0; i < change->n_vips; i++) // first, since a slot can pass from one VIP to another
		remove_vip(t, &change->vips[i]);
	for (uint32_t i = 0; code == 0 && i < change->n_vips; i++)
		code = add_if_present(t, from, &change->vips[i]);
	return code;
}

int mux_tables_renew_vip(struct mux_tables *t, const struct mux_tables_sources *from, const struct ip_addr *vip)
{
	remove_vip(t, vip);
	return add_if_present(t, from, vip);
}

void mux_tables_destroy(struct mux_tables *t)
{
	if (t == NULL)
		return;
	for (uint32_t i = 0; i < t->n_slots; i++)
		free_endpoints(&t->endpoints[i]);
	for (uint32_t i = 0; t->lines != NULL && i < (t->line_mask + 1) * VIP_LINE_ENTRIES; i++) {
		const struct vip_entry *e = &t->lines[i / VIP_LINE_ENTRIES].entries[i % VIP_LINE_ENTRIES];
		if (e->key == vip_own_key((struct addr_ref){ (uint32_t)e->key }))
			memory_free(e->ranges);
	}
	pin_senders_destroy(t->pin_senders);
	vip_policies_destroy(t->vip_policies);
	vias_fini(&t->vias);
	speakers_fini(&t->speakers);
	memory_free(t->endpoints);
	memory_free(t->lines);
	memory_free(t);
}

const struct vip_entry *vip_lookup_range(const struct mux_tables *t, struct addr_ref vip, uint64_t key)
{
	const struct vip_entry *own = vip_lookup_key(t, vip_own_key(vip));
	return own != NULL && own->ranges != NULL ? vip_range_match(own->ranges, key) : NULL;
}

struct addr_ref vip_find_prefix(const struct mux_tables *t, const uint8_t *addr)
{
	unsigned __int128 lengths = t->lengths;
	uint8_t start[IP6_ADDR_BYTES];
	while (lengths != 0) {
		const uint32_t bits = ip6_take_length(&lengths, addr, start);
		const struct addr_ref handle = family_find_handle(t->handles, start);
		const struct vip_entry *own = vip_lookup_key(t, vip_own_key(handle));
		if (own != NULL && own->prefix_bits == bits)
			return handle;
	}
	return ADDR_REF_NONE;
}

uint32_t vip_entry_lookup_dip(const struct vip_entry *e, struct addr_ref dip)
{
	const struct endpoint_dips *t = e->dips;
	uint32_t low = 0;
	uint32_t high = t->n;
	if (addr_ref_is_handle(dip)) {
		while (low < high && !addr_ref_equal(t->items[low], dip))
			low++;
		return low < high ? low : NOT_A_DIP;
	}
	while (low < high) {
		uint32_t middle = low + (high - low) / 2;
		if (addr_ref_equal(t->items[middle], dip))
			return middle;
		if (be32_to(addr_ref_ip4(t->items[middle])) < be32_to(addr_ref_ip4(dip))) // the order of addresses
			low = middle + 1;
		else
			high = middle;
	}
	return NOT_A_DIP;
}
