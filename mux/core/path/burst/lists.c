#include "mux/core/path/burst/lists.h"

#include "common/base/compiler.h"

enum { STEP_POLICY, STEP_LIST, STEP_ROOT };

// They stand in for a root that is a verdict already.
static const struct access_node verdicts[ACCESS_FIRST_NODE] = { { .allows = 0 }, { .allows = UINT64_MAX } };

void list_walks_begin(struct list_walks *l, const struct burst *b, const struct mux_tables *t, uint32_t set)
{
	const struct vip_policies *policies = t->vip_policies;
	l->n_steps = 0;
	l->walking = set;
	l->denied = 0;
	BURST_EACH (i, t->n_entries > BURST_CACHED_ENTRIES ? set : 0)
		__builtin_prefetch(&policies->endpoints[vip_policies_place(policies, b->entries[i]->key)]);
}

static void read_policies(struct list_walks *l, const struct burst *b, const struct vip_policies *policies)
{
	BURST_EACH (i, l->walking) {
		const struct access_list *list = vip_policies_lookup(policies, b->entries[i]->key)->list;
		l->of[i].list = list;
		__builtin_prefetch(&list->root_bits);
		__builtin_prefetch(&list->nodes);
	}
}

static HOT_PATH void read_list(struct list_walk *x, uint64_t high, uint64_t low)
{
	const struct access_list *list = x->list;
	const uint32_t n_bits = list->root_bits;
	const uint32_t *root = access_list_root(list, high);
	__builtin_prefetch(root);
	*x = (struct list_walk){
		.nodes = list->nodes, .root = root, .high = high << n_bits | low >> (64 - n_bits), .low = low << n_bits
	};
}

static void read_lists(struct list_walks *l, const struct burst *b)
{
	BURST_EACH (i, l->walking & ~b->ip6)
		read_list(&l->of[i], __builtin_bswap64(b->addrs_high[i]), 0);
	BURST_EACH (i, l->walking & b->ip6) {
		const uint8_t *src = b->frames[i].data + ETH_BYTES + offsetof(struct ip6_header, src);
		read_list(&l->of[i], __builtin_bswap64(load64(src)), __builtin_bswap64(load64(src + 8)));
	}
}

// A node may lie in two lines.
static HOT_PATH void move_to(struct list_walk *x, const struct access_node *node)
{
	x->node = node;
	__builtin_prefetch(node);
	__builtin_prefetch(&node->first_node);
}

static void read_roots(struct list_walks *l)
{
	BURST_EACH (i, l->walking) {
		struct list_walk *x = &l->of[i];
		const uint32_t root = *x->root;
		const struct access_node *const bases[] = { verdicts + ACCESS_FIRST_NODE, x->nodes };
		move_to(x, bases[root >= ACCESS_FIRST_NODE] + ((ptrdiff_t)root - ACCESS_FIRST_NODE));
	}
}

// One iteration of access_list_descend.
static void read_nodes(struct list_walks *l)
{
	uint32_t goes_on = 0;
	uint32_t allowed = 0;
	BURST_EACH (i, l->walking) {
		const uint64_t place = l->of[i].high >> (64 - ACCESS_STRIDE);
		goes_on |= (uint32_t)(l->of[i].node->has_node >> place & 1) << i;
		allowed |= (uint32_t)(l->of[i].node->allows >> place & 1) << i;
	}
	l->denied |= l->walking & ~goes_on & ~allowed;
	l->walking = goes_on;
	BURST_EACH (i, goes_on) {
		struct list_walk *x = &l->of[i];
		const uint64_t before = x->node->has_node & ((1ULL << (x->high >> (64 - ACCESS_STRIDE))) - 1);
		x->high = x->high << ACCESS_STRIDE | x->low >> (64 - ACCESS_STRIDE);
		x->low <<= ACCESS_STRIDE;
		move_to(x, &x->nodes[x->node->first_node + (uint32_t)__builtin_popcountll(before) - ACCESS_FIRST_NODE]);
	}
}

void list_walks_advance(struct list_walks *l, const struct burst *b, const struct mux_tables *t)
{
	switch (l->n_steps++) {
	case STEP_POLICY: read_policies(l, b, t->vip_policies); break;
	case STEP_LIST: read_lists(l, b); break;
	case STEP_ROOT: read_roots(l); break;
	default: read_nodes(l);
	}
}
