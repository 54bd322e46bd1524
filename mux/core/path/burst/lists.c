// Walks the access lists of all frames in step, one node in each round. Cache misses overlap, and no branch depends on an address.
#include "common/base/compiler.h"
#include "mux/core/path/burst/stages.h"

struct walk {
	const struct access_node *node;
	const struct access_node *nodes; // of its list
	uint64_t high; // the bits of the source from the node's on
	uint64_t low;
};

// Sets of frames.
struct round {
	uint32_t goes_on;
	uint32_t allowed; // unless it goes on
};

// They stand in for a root that is a verdict already.
static const struct access_node verdicts[ACCESS_FIRST_NODE] = { { .allows = 0 }, { .allows = UINT64_MAX } };

static HOT_PATH void begin(struct walk *x, const struct access_list *l, uint64_t high, uint64_t low)
{
	const uint32_t n_bits = l->root_bits;
	const uint32_t root = *access_list_root(l, high);
	const struct access_node *const nodes = l->nodes;
	const struct access_node *const bases[] = { verdicts + ACCESS_FIRST_NODE, nodes };
	x->node = bases[root >= ACCESS_FIRST_NODE] + ((ptrdiff_t)root - ACCESS_FIRST_NODE);
	x->nodes = nodes;
	x->high = high << n_bits | low >> (64 - n_bits);
	x->low = low << n_bits;
	__builtin_prefetch(x->node);
}

// These two are one turn of access_list_descend.
static HOT_PATH void read_node(const struct walk *x, size_t i, struct round *r)
{
	const uint64_t place = x->high >> (64 - ACCESS_STRIDE);
	r->goes_on |= (uint32_t)(x->node->has_node >> place & 1) << i;
	r->allowed |= (uint32_t)(x->node->allows >> place & 1) << i;
}

static void descend(struct walk *x)
{
	const uint64_t before = x->node->has_node & ((1ULL << (x->high >> (64 - ACCESS_STRIDE))) - 1);
	x->node = &x->nodes[x->node->first_node + (uint32_t)__builtin_popcountll(before) - ACCESS_FIRST_NODE];
	x->high = x->high << ACCESS_STRIDE | x->low >> (64 - ACCESS_STRIDE);
	x->low <<= ACCESS_STRIDE;
}

uint32_t burst_ask_lists(const struct burst *b, const struct mux_tables *t)
{
	const uint32_t asked = burst_with_trait(b, ENTRY_HAS_LIST);
	struct walk walks[BURST_FRAMES];
	const struct access_list *lists[BURST_FRAMES];
	struct round r = { 0 };
	BURST_EACH (i, asked)
		lists[i] = vip_policies_lookup(t->vip_policies, b->entries[i]->key)->list;
	BURST_EACH (i, asked & ~b->ip6)
		begin(&walks[i], lists[i], __builtin_bswap64(b->addrs_high[i]), 0);
	BURST_EACH (i, asked & b->ip6) {
		const uint8_t *src = b->frames[i].data + ETH_BYTES + offsetof(struct ip6_header, src);
		begin(&walks[i], lists[i], __builtin_bswap64(load64(src)), __builtin_bswap64(load64(src + 8)));
	}
	BURST_EACH (i, asked)
		read_node(&walks[i], i, &r);
	while (r.goes_on != 0) {
		const uint32_t walking = r.goes_on;
		r = (struct round){ .allowed = r.allowed & ~walking };
		BURST_EACH (i, walking) {
			descend(&walks[i]);
			read_node(&walks[i], i, &r);
		}
	}
	return asked & ~r.allowed;
}
