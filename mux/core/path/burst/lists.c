// Walks the access lists of all frames in step, one node in each round. Cache misses overlap, and no branch depends on an address.
#include "mux/core/path/burst/eight.h"
#include "mux/core/path/burst/stages.h"

struct walks {
	const struct access_node *nodes[BURST_FRAMES];
	uint64_t high[BURST_FRAMES]; // the bits of the source that are still to come
	uint64_t low[BURST_FRAMES];
	_Alignas(32) uint32_t at[BURST_FRAMES]; // a verdict or a node, as in a list's roots
};

static uint32_t at_or_above(const struct walks *x, uint32_t least)
{
	uint32_t set = 0;
	for (size_t i = 0; i < BURST_FRAMES; i += 8)
		set |= eight_to_set((i32x8)(least - 1 - eight_load(&x->at[i]))) << i;
	return set;
}

static HOT_PATH void begin(struct walks *x, const struct burst *b, const struct vip_policies *policies, size_t i,
                           bool is_ip6)
{
	const struct access_list *l = vip_policies_lookup_many(policies, b->entries[i]->key)->list;
	const uint8_t *src6 = b->frames[i].data + ETH_BYTES + offsetof(struct ip6_header, src);
	const uint64_t high = __builtin_bswap64(is_ip6 ? load64(src6) : b->addrs_high[i]);
	const uint64_t low = is_ip6 ? __builtin_bswap64(load64(src6 + 8)) : 0;
	x->nodes[i] = l->nodes;
	x->high[i] = high << l->root_bits | low >> (64 - l->root_bits);
	x->low[i] = low << l->root_bits;
	x->at[i] = *access_list_root(l, high);
	access_list_prefetch(l, x->at[i]);
}

// As one turn of access_list_descend. Returns all ones if there is a node below, else 0.
static uint32_t step(struct walks *x, size_t i)
{
	const struct access_node *node = &x->nodes[i][x->at[i] - ACCESS_FIRST_NODE];
	const uint64_t place = x->high[i] >> (64 - ACCESS_STRIDE);
	const uint64_t up_to_place = node->has_node << (63 - place);
	const uint32_t below = node->first_node + (uint32_t)__builtin_popcountll(up_to_place) - 1;
	const uint32_t goes_on = (uint32_t)((int64_t)up_to_place >> 63);
	x->at[i] = (below & goes_on) | ((uint32_t)(node->allows >> place & 1) & ~goes_on);
	x->high[i] = x->high[i] << ACCESS_STRIDE | x->low[i] >> (64 - ACCESS_STRIDE);
	x->low[i] <<= ACCESS_STRIDE;
	return goes_on;
}

uint32_t burst_ask_lists(const struct burst *b, const struct mux_tables *t)
{
	const uint32_t asked = burst_with_trait(b, ENTRY_HAS_LIST);
	if (asked == 0)
		return 0;
	struct walks x;
	burst_clear(x.at);
	BURST_EACH (i, asked & ~b->ip6)
		begin(&x, b, t->vip_policies, i, false);
	BURST_EACH (i, asked & b->ip6)
		begin(&x, b, t->vip_policies, i, true);
	for (uint32_t walking = at_or_above(&x, ACCESS_FIRST_NODE); walking != 0;) {
		uint32_t next = 0;
		BURST_EACH (i, walking)
			next |= step(&x, i) & 1U << i;
		walking = next;
	}
	return asked & ~at_or_above(&x, 1);
}
