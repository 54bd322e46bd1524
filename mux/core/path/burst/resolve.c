// Each lookup has two steps. The first begins to load a cache line, and the second reads it after other work.
#include "mux/core/path/burst/stages.h"
#include "mux/core/path/history_path.h"

static uint16_t port_of(const struct burst *b, size_t i)
{
	return (uint16_t)be32_to(b->ports[i]);
}

static uint64_t hash_of(const struct burst *b, size_t i)
{
	return (uint64_t)b->hashes_high[i] << 32 | b->hashes_low[i];
}

static void hash_few_clients(struct burst *b, uint64_t seed, uint32_t set)
{
	BURST_EACH (i, set) {
		const uint64_t addrs = (uint64_t)b->addrs_high[i] << 32 | b->addrs_low[i];
		b->bucket_hashes[i] = (uint32_t)(flow_hash_words(addrs, 0, seed) >> 32);
	}
}

// Packets to leases and VMs need a hash only to choose among gateways.
static void finish_hashes(struct burst *b, const struct mux_worker *w, const struct mux_tables *t)
{
	const bool has_choice = w->neighbors.n > 1 || w->neighbors6.n > 1;
	const uint32_t for_bucket = b->to_buckets & burst_with_trait(b, ENDPOINT_IS_BY_CLIENT);
	const uint32_t for_gateway = has_choice ? b->to_vms : 0;
	if (!b->is_hashed && (b->to_buckets != 0 || has_choice))
		b->lanes->hash(b, t->hash.seed);
	if (for_gateway == 0 && burst_count(for_bucket) * 3 <= b->n)
		hash_few_clients(b, t->hash.seed, for_bucket);
	else
		b->lanes->hash_clients(b, t->hash.seed, for_bucket, for_gateway);
}

// ---- buckets ----

static uint32_t bucket_of(const struct burst *b, size_t i)
{
	return flow_bucket((uint64_t)b->bucket_hashes[i] << 32, b->entries[i]->n_buckets);
}

// In one step, for narrow buckets without flags that are in the cache.
static void read_cached_buckets(struct burst *b)
{
	BURST_DO(i, b->to_buckets, b->ways[i] = vip_entry_dip(b->entries[i], b->entries[i]->owners[bucket_of(b, i)]));
}

static void locate_buckets(struct burst *b)
{
	BURST_EACH (i, b->to_buckets) {
		const struct vip_entry *e = b->entries[i];
		b->places[i].bucket = bucket_at(e->owners, bucket_of(b, i), vip_entry_is_wide(e));
		__builtin_prefetch(b->places[i].bucket);
	}
	b->unread = b->to_buckets;
}

static void read_buckets(struct burst *b)
{
	uint32_t flagged = 0;
	BURST_EACH (i, b->unread) {
		const uint32_t owner = bucket_read(b->places[i].bucket, (b->traits[i] & ENDPOINT_IS_WIDE) != 0);
		b->places[i].dip = &b->entries[i]->dips->items[owner / 2];
		__builtin_prefetch(b->places[i].dip);
		flagged |= (owner & BUCKET_HAD_OTHERS) << i;
	}
	b->flagged = flagged;
}

// ---- pins ----

static void locate_pins(const struct burst *b, const struct pins *pins)
{
	BURST_EACH (i, b->flagged)
		__builtin_prefetch(pins_set_of(pins, b->hashes_low[i]));
}

APART static void read_pins(struct burst *b, const struct pins *pins)
{
	uint32_t ways[BURST_FRAMES];
	uint32_t found = 0;
	BURST_EACH (i, b->flagged) {
		b->places[i].pins = pins_set_of(pins, b->hashes_low[i]);
		ways[i] = pin_set_lookup(b->places[i].pins, hash_of(b, i));
		found |= (uint32_t)(ways[i] != PIN_WAYS) << i;
	}
	b->pinned = found;
	BURST_EACH (i, found) {
		const enum pin_outcome outcome = history_follow_pin(b->entries[i], b->places[i].pins, ways[i], &b->ways[i]);
		if (outcome != PIN_HIT)
			b->pinned &= ~(1U << i);
		if (outcome == PIN_PASSED)
			b->passed |= 1U << i;
	}
}

static bool is_syn(const struct burst *b, size_t i)
{
	const uint8_t *l4 = b->frames[i].data + ETH_BYTES + ((b->ip6 >> i & 1) != 0 ? IP6_BYTES : IP4_BYTES);
	return (uint8_t)(b->keys[i] >> 32) == IP_PROTO_TCP && tcp_is_syn(l4[offsetof(struct tcp_header, flags)]);
}

// A SYN that moves its pin is left to the scalar path.
APART static void choose_marks(struct burst *b)
{
	const uint32_t moving = b->flagged & burst_with_trait(b, ENDPOINT_MOVES_PINS);
	b->marked = moving | b->passed;
	BURST_EACH (i, b->marked) {
		const struct vip_entry *e = b->entries[i];
		enum pin_outcome outcome = (b->pinned >> i & 1) != 0 ? PIN_HIT : PIN_NONE;
		if ((b->passed >> i & 1) != 0)
			outcome = PIN_PASSED;
		b->marks[i] = history_mark(e, vip_entry_bucket(e, bucket_of(b, i)), outcome);
		if (outcome != PIN_NONE && (moving >> i & 1) != 0 && is_syn(b, i))
			b->ways[i] = ADDR_REF_NONE;
	}
}

// ---- all of them ----

void burst_divide(struct burst *b, const struct mux_worker *w, const struct mux_tables *t)
{
	const uint32_t to_endpoints = burst_with_trait(b, ENTRY_IS_ENDPOINT);
	b->to_buckets = to_endpoints & ~burst_with_trait(b, ENTRY_REFUSES);
	b->to_vms = burst_with_trait(b, VIP_HAS_VM) & ~to_endpoints;
	b->to_lessees = burst_with_trait(b, VIP_HAS_SNAT) & ~to_endpoints;
	b->unread = 0;
	burst_clear(b->ways);
	finish_hashes(b, w, t);
}

// Returns true if no frame of the burst can meet a flagged bucket.
static bool lacks_flags(const struct burst *b, const struct mux_tables *t)
{
	if (t->n_flagged == 0)
		return true;
	return t->n_flagged == t->n_moving_pins && (b->to_buckets & burst_with_trait(b, ENDPOINT_MOVES_PINS)) == 0;
}

void burst_locate(struct burst *b, const struct mux_tables *t)
{
	BURST_EACH (i, t->n_entries > BURST_CACHED_ENTRIES ? b->to_lessees : 0)
		snat_map_prefetch(b->entries[i]->snat, port_of(b, i));
	if (t->n_buckets <= BURST_CACHED_BUCKETS && lacks_flags(b, t) &&
	    (b->to_buckets & burst_with_trait(b, ENDPOINT_IS_WIDE)) == 0)
		read_cached_buckets(b);
	else
		locate_buckets(b);
	BURST_EACH (i, b->to_vms)
		b->ways[i] = b->entries[i]->vm;
}

void burst_read_buckets(struct burst *b, const struct mux_worker *w)
{
	BURST_EACH (i, b->to_lessees) {
		b->places[i].leases = snat_map_page(b->entries[i]->snat, port_of(b, i));
		snat_page_prefetch(b->places[i].leases, port_of(b, i));
		b->counters[i] += offsetof(struct vip_counters, snat);
	}
	read_buckets(b);
	if (w->pins != nullptr)
		locate_pins(b, w->pins);
}

void burst_read_dips(struct burst *b, const struct mux_worker *w, const struct mux_tables *t)
{
	struct vip_counters *const vips = w->vips;
	BURST_EACH (i, b->unread) {
		b->ways[i] = *b->places[i].dip;
		__builtin_prefetch(burst_traffic(b, i, vips), 1);
	}
	BURST_EACH (i, b->to_lessees)
		b->ways[i] = snat_page_lookup(b->places[i].leases, port_of(b, i));
	if (t->n_entries <= BURST_CACHED_ENTRIES)
		return;
	BURST_EACH (i, b->ip6 & (b->to_buckets | b->to_lessees | b->to_vms))
		if (addr_ref_is_handle(b->ways[i]) && !addr_ref_is_none(b->ways[i]))
			__builtin_prefetch(addr_handle_address(w->settings.handles, b->ways[i]));
}

void burst_resolve(struct burst *b, const struct mux_worker *w, const struct mux_tables *t)
{
	b->pinned = b->passed = b->marked = 0;
	b->flagged &= b->plain;
	if (b->flagged != 0) {
		if (w->pins != nullptr)
			read_pins(b, w->pins);
		if ((b->passed | t->n_moving_pins) != 0)
			choose_marks(b);
	}
	if (t->vias.n == 0)
		return;
	BURST_EACH (i, (b->to_buckets & burst_with_trait(b, ENDPOINT_MAY_HAVE_VIAS)) | b->to_vms | b->to_lessees)
		b->ways[i] = vias_find(&t->vias, b->ways[i]);
}
