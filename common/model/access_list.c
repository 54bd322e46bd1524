#include "common/model/access_list.h"

#include "common/base/hash.h"
#include "common/base/memory.h"

#define SMALL_LIST 16 // rules, up to which 4 roots do,
#define MEDIUM_LIST 1000 // and 256

struct bits { // an address from its first bit on; of IPv4 the rest is 0
	uint64_t high;
	uint64_t low;
};

// Rules of one part of the address space, `depth` bits deep, and the verdict that holds where they say nothing.
struct part {
	uint32_t depth;
	uint32_t first;
	uint32_t end;
	bool allows;
};

static struct bits bits_of(const struct ip_addr *a)
{
	if (ip_addr_is_v4(a))
		return (struct bits){ .high = (uint64_t)be32_to(ip_addr_to_v4(a)) << 32 };
	return (struct bits){ .high = __builtin_bswap64(load64(a->bytes)), .low = __builtin_bswap64(load64(a->bytes + 8)) };
}

// n bits from `from` on, n up to 14.
static uint32_t bits_at(const struct ip_addr *a, uint32_t from, uint32_t n)
{
	struct bits b = bits_of(a);
	unsigned __int128 all = (unsigned __int128)b.high << 64 | b.low;
	return (uint32_t)(all << from >> (128 - n));
}

// What becomes of one place: a verdict, or rules for a node below.
struct place {
	bool allows;
	uint32_t first; // of its longer rules; they lie side by side
	uint32_t end;
};

// Goes through the rules of a part in order, and says what each of its 1 << n_bits places is. A rule that is as short as a place, or
// shorter, covers whole ones, and stands before those inside it, which are longer and win.
static void spread(const struct access_list *l, const struct part *p, uint32_t n_bits, struct place *places)
{
	for (uint32_t i = 0; i < 1u << n_bits; i++)
		places[i] = (struct place){ .allows = p->allows };
	for (uint32_t i = p->first; i < p->end; i++) {
		const struct access_rule *rule = &l->rules[i];
		const uint32_t at = bits_at(&rule->prefix.addr, p->depth, n_bits);
		if (rule->prefix.bits > p->depth + n_bits) {
			if (places[at].end == 0)
				places[at].first = i;
			places[at].end = i + 1;
			continue;
		}
		uint32_t n = 1u << (p->depth + n_bits - rule->prefix.bits);
		for (uint32_t k = at; k < at + n; k++)
			places[k].allows = rule->allows;
	}
}

// Room for n nodes side by side; their number, as roots and nodes have it. 0: no memory.
static uint32_t take_nodes(struct access_list *l, uint32_t n)
{
	while (l->n_nodes + n > l->capacity) {
		uint32_t capacity = l->capacity * 2 + 64;
		void *nodes = memory_resize(l->nodes, capacity, sizeof *l->nodes);
		if (nodes == NULL)
			return 0;
		l->nodes = nodes;
		l->capacity = capacity;
	}
	l->n_nodes += n;
	return l->n_nodes - n + ACCESS_FIRST_NODE;
}

static struct part part_below(const struct part *p, uint32_t n_bits, const struct place *place)
{
	return (
		struct part){ .depth = p->depth + n_bits, .first = place->first, .end = place->end, .allows = place->allows };
}

// As deep as an address has strides: 21.
static int fill_node(struct access_list *l, uint32_t node, const struct part *p)
{
	struct place places[1 << ACCESS_STRIDE];
	struct access_node made = { 0 };
	spread(l, p, ACCESS_STRIDE, places);
	for (uint32_t i = 0; i < 1u << ACCESS_STRIDE; i++) {
		made.has_node |= (uint64_t)(places[i].end != 0) << i;
		made.allows |= (uint64_t)places[i].allows << i;
	}
	uint32_t below = take_nodes(l, (uint32_t)__builtin_popcountll(made.has_node));
	if (below == 0)
		return ERR_NO_MEMORY;
	made.first_node = below;
	l->nodes[node - ACCESS_FIRST_NODE] = made;
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < 1u << ACCESS_STRIDE; i++) {
		struct part part = part_below(p, ACCESS_STRIDE, &places[i]);
		if (places[i].end != 0)
			code = fill_node(l, below++, &part);
	}
	return code;
}

static int fill_roots(struct access_list *l)
{
	const uint32_t n = 1u << l->root_bits;
	struct part all = { .end = l->n_rules, .allows = true };
	for (uint32_t i = 0; i < l->n_rules; i++)
		all.allows = all.allows && !l->rules[i].allows;
	struct place *places = memory_array(n, sizeof *places);
	if (places == NULL)
		return ERR_NO_MEMORY;
	spread(l, &all, l->root_bits, places);
	uint32_t n_nodes = 0;
	for (uint32_t i = 0; i < n; i++)
		n_nodes += places[i].end != 0;
	uint32_t next = take_nodes(l, n_nodes); // side by side, since most lookups end in them
	int code = next == 0 ? ERR_NO_MEMORY : 0;
	for (uint32_t i = 0; code == 0 && i < n; i++) {
		l->roots[i] = places[i].allows;
		if (places[i].end == 0)
			continue;
		struct part part = part_below(&all, l->root_bits, &places[i]);
		l->roots[i] = next++;
		code = fill_node(l, l->roots[i], &part);
	}
	memory_free(places);
	return code;
}

struct access_list *access_list_create(const struct access_rule *rules, uint32_t n)
{
	struct access_list *l = memory_array(1, sizeof *l);
	if (l == NULL)
		return NULL;
	l->n_users = 1;
	l->n_rules = n;
	for (const struct access_rule *r = rules; r < rules + n; r++)
		l->fingerprint =
			hash_bytes(&r->prefix.addr, sizeof r->prefix.addr, l->fingerprint + 2u * r->prefix.bits + r->allows);
	l->root_bits = n <= SMALL_LIST ? 2 : n <= MEDIUM_LIST ? 8 : 14;
	l->rules = memory_copy(rules, n * sizeof *rules);
	l->roots = memory_array(1u << l->root_bits, sizeof *l->roots);
	if (l->rules == NULL || l->roots == NULL || fill_roots(l) != 0) {
		access_list_unref(l);
		return NULL;
	}
	return l;
}

struct access_list *access_list_ref(struct access_list *l)
{
	l->n_users++;
	return l;
}

void access_list_unref(struct access_list *l)
{
	if (l == NULL || --l->n_users > 0)
		return;
	memory_free(l->rules);
	memory_free(l->roots);
	memory_free(l->nodes);
	memory_free(l);
}
