#include "mux/core/path/burst/eight.h"
#include "mux/core/path/burst/stages.h"
#include "mux/core/path/own_traffic.h"
#include "mux/core/path/relay.h"

enum { SRC6_OFF = ETH_BYTES + 8, DST6_OFF = ETH_BYTES + 24, L4_OFF6 = ETH_BYTES + IP6_BYTES };

static const struct vip_entry no_vip = { .slot = VIP_SLOTS_MAX };

static const struct vip_line *line_of(const struct vip_line *lines, const struct burst *b, size_t i)
{
	return (const struct vip_line *)((const uint64_t *)lines + b->line_words[i]);
}

// ---- parsing ----

// The addresses need products of 128 bits, which vectors do not have.
static HOT_PATH void read_ip6(struct burst *b, size_t i, const uint8_t *d, const struct flow_hash_key *key)
{
	const uint64_t addrs = flow_hash_addrs6(d + SRC6_OFF, d + DST6_OFF, key);
	b->addrs_low[i] = (uint32_t)addrs;
	b->addrs_high[i] = (uint32_t)(addrs >> 32);
	b->ports[i] = load32(d + L4_OFF6);
	b->l4_checks[i] = (load32(d + L4_OFF6 + 4) & ~0xffU) | d[L4_OFF6 + offsetof(struct tcp_header, data_offset)];
}

static HOT_PATH void try_shortcut(struct burst *b, size_t i, const uint8_t *dst, const struct vip_shortcut *shortcuts,
                                  uint32_t *missed)
{
	const struct vip_shortcut *s = &shortcuts[vip_shortcut_at(dst)];
	if (__builtin_expect(load64(s->addr.bytes) != load64(dst), 0) ||
	    __builtin_expect(load64(s->addr.bytes + 8) != load64(dst + 8), 0))
		*missed |= 1U << i;
	else
		b->vips[i] = s->handle;
}

APART static void finish_ip6(struct burst *b, const struct addr_handles *handles, const struct mux_tables *t)
{
	const struct mux_frame *const frames = b->frames;
	const struct flow_hash_key key = t->hash;
	const uint32_t ip6 = b->ip6;
	uint32_t missed = 0;
	BURST_DO(i, ip6, try_shortcut(b, i, frames[i].data + DST6_OFF, t->shortcuts, &missed));
	BURST_EACH (i, missed)
		__builtin_prefetch(addr_handles_start(addr_handles_index(handles), frames[i].data + DST6_OFF));
	BURST_DO(i, ip6, read_ip6(b, i, frames[i].data, &key));
	BURST_EACH (i, missed) {
		const uint8_t *dst = frames[i].data + DST6_OFF;
		b->vips[i] = addr_handles_lookup_from(handles, addr_handles_start(addr_handles_index(handles), dst), dst);
	}
}

void burst_parse(struct burst *b, const struct mux_worker *w, const struct mux_tables *t, struct mux_frame *frames,
                 uint32_t n)
{
	b->frames = frames;
	b->n = n;
	b->all = UINT32_MAX >> (BURST_FRAMES - n);
	b->is_hashed = false;
	b->lanes->parse(b, w->mac48);
	if (w->settings.handles == nullptr)
		b->plain &= ~b->ip6;
	else if (b->ip6 != 0)
		finish_ip6(b, w->settings.handles, t);
	b->lanes->key(b, t);
	const struct vip_line *const lines = t->lines;
	for (size_t i = 0; t->n_entries > BURST_CACHED_ENTRIES && i < n; i += 8)
		for (size_t k = 0; k < 8; k++)
			__builtin_prefetch(line_of(lines, b, i + k));
}

// ---- entries ----

static void set_entry(struct burst *b, size_t i, const struct vip_entry *e)
{
	b->traits[i] = e->traits;
	b->counters[i] = e->slot * (uint32_t)sizeof(struct vip_traffic);
	b->entries[i] = e;
}

static uint64_t endpoint_key(const struct burst *b, size_t i)
{
	return vip_key(b->vips[i], (be16)(b->ports[i] >> 16), (uint8_t)b->protocols[i]);
}

// The destination is no VIP, but may lie in a VIP's prefix.
APART static const struct vip_entry *find_prefix(struct burst *b, size_t i, const struct mux_worker *w,
                                                 const struct mux_tables *t)
{
	const uint8_t *dst = b->frames[i].data + DST6_OFF;
	if (own_traffic_is_own6(&w->settings, dst)) {
		b->plain &= ~(1U << i);
		return nullptr;
	}
	b->vips[i] = vip_find_prefix(t, dst);
	const struct vip_entry *e = vip_lookup_key(t, endpoint_key(b, i));
	return e != nullptr ? e : vip_lookup_key(t, vip_own_key(b->vips[i]));
}

static uint32_t with_ranges(const struct burst *b)
{
	return burst_with_trait(b, VIP_HAS_RANGES) & ~burst_with_trait(b, ENTRY_IS_ENDPOINT);
}

// The key is in a later line, or only other VIPs have an endpoint on this port.
APART static void find_missed(struct burst *b, const struct mux_worker *w, const struct mux_tables *t, uint32_t missed)
{
	BURST_EACH (i, missed)
		__builtin_prefetch(&t->lines[vip_line_at(vip_own_key(b->vips[i]), t->line_shift)]);
	BURST_EACH (i, with_ranges(b) & ~missed) // they are read next
		__builtin_prefetch(b->entries[i]->ranges);
	BURST_EACH (i, missed) {
		const struct vip_entry *e = vip_lookup_key(t, b->keys[i]);
		if (e == nullptr)
			e = vip_lookup_key(t, vip_own_key(b->vips[i]));
		if (e == nullptr && relay_is_for_member(t, b->vips[i]))
			b->plain &= ~(1U << i);
		else if (e == nullptr && t->lengths != 0 && (b->ip6 >> i & 1) != 0)
			e = find_prefix(b, i, w, t);
		set_entry(b, i, e != nullptr ? e : &no_vip);
	}
}

static_assert(offsetof(struct vip_entry, traits) == offsetof(struct vip_entry, slot) + 2 &&
                  offsetof(struct vip_counters, endpoints) == 0,
              "one load reads slot and traits");

// As set_entry for eight frames, plain or not, from the first line of each key. Returns those whose key is there.
static uint32_t find_eight(struct burst *b, size_t i, const struct vip_line *lines)
{
	uint32_t ends[8];
	uint32_t found = 0;
	for (size_t k = 8; k-- > 0;) {
		const struct vip_entry *first = line_of(lines, b, i + k)->entries;
		const uint64_t key = b->keys[i + k];
		const struct vip_entry *e = __builtin_expect_with_probability(first->key == key, 1, 0.5) ? first : first + 1;
		__asm__("" : "+r"(e)); // or gcc branches, to save the second comparison
		found += found + (e->key == key);
		ends[k] = load32(&e->slot);
		b->entries[i + k] = e;
	}
	const u32x8 all = { ends[0], ends[1], ends[2], ends[3], ends[4], ends[5], ends[6], ends[7] };
	const __m256i wide = (__m256i)(all << 8 >> 24);
	const __m128i traits = _mm_packus_epi32(_mm256_castsi256_si128(wide), _mm256_extracti128_si256(wide, 1));
	eight_store(&b->counters[i], (all & 0xffff) * (uint32_t)sizeof(struct vip_traffic));
	_mm_storel_epi64((__m128i *)&b->traits[i], _mm_packus_epi16(traits, traits));
	return found;
}

void burst_classify(struct burst *b, const struct mux_worker *w, const struct mux_tables *t)
{
	const struct vip_line *const lines = t->lines;
	uint32_t missed = b->plain;
	for (size_t i = 0, n = missed != 0 ? b->n : 0; i < n; i += 8)
		missed &= ~(find_eight(b, i, lines) << i);
	if (missed != 0)
		find_missed(b, w, t, missed);
	BURST_EACH (i, with_ranges(b)) {
		const struct vip_entry *range = vip_range_match(b->entries[i]->ranges, endpoint_key(b, i));
		if (range != nullptr)
			set_entry(b, i, range);
	}
}
