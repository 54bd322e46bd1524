#include "hostagent/core/walls/range_trie.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/sorted.h"

#define NODE_ENTRIES (1u << RANGE_STRIDE)

struct build {
	struct range_trie *trie;
	uint32_t row_words;
	uint32_t n_starts;
	range_key *starts; // of the intervals, ascending from 0
	uint32_t at; // the interval that the trie has come to
	uint32_t n_nodes;
	uint32_t capacity;
};

static int compare_keys(const void *a, const void *b)
{
	const range_key x = *(const range_key *)a;
	const range_key y = *(const range_key *)b;
	return x < y ? -1 : x > y;
}

static void cut(struct build *b, const struct key_range *ranges, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++) {
		b->starts[1 + 2 * i] = ranges[i].first;
		b->starts[2 + 2 * i] = ranges[i].last + 1; // 0 behind the last key
	}
	qsort(b->starts, 2 * n + 1, sizeof *b->starts, compare_keys);
	b->n_starts = 1;
	for (uint32_t i = 1; i <= 2 * n; i++)
		if (b->starts[i] != b->starts[b->n_starts - 1])
			b->starts[b->n_starts++] = b->starts[i];
}

static void set_bits(const struct build *b, const struct key_range *r)
{
	bool is_there;
	uint32_t i = sorted_find(&r->first, b->starts, b->n_starts, sizeof *b->starts, compare_keys, &is_there);
	for (; i < b->n_starts && b->starts[i] <= r->last; i++)
		b->trie->rows[i * b->row_words + r->bit / 64] |= 1ull << r->bit % 64;
}

// The entry for the keys from `first` to `first | mask`. They come in ascending order.
static int make_entry(struct build *b, range_key first, range_key mask, int32_t *ret_entry)
{
	while (b->at + 1 < b->n_starts && b->starts[b->at + 1] <= first)
		b->at++;
	if (b->at + 1 == b->n_starts || b->starts[b->at + 1] > (first | mask)) {
		*ret_entry = ~(int32_t)(b->at * b->row_words);
		return 0;
	}
	int32_t *entries = memory_grow(b->trie->entries, b->n_nodes, &b->capacity, NODE_ENTRIES * sizeof *entries);
	if (entries == nullptr)
		return ERR_NO_MEMORY;
	b->trie->entries = entries;
	const uint32_t node = b->n_nodes++ * NODE_ENTRIES;
	const range_key below = mask >> RANGE_STRIDE;
	for (uint32_t i = 0; i < NODE_ENTRIES; i++) {
		int32_t entry;
		if (make_entry(b, first + i * (below + 1), below, &entry) != 0)
			return ERR_NO_MEMORY;
		b->trie->entries[node + i] = entry;
	}
	*ret_entry = (int32_t)node;
	return 0;
}

int range_trie_init(struct range_trie *t, const struct key_range *ranges, uint32_t n, uint32_t row_words)
{
	struct build b = { .trie = t, .row_words = row_words, .starts = memory_array(2 * n + 1, sizeof *b.starts) };
	*t = (struct range_trie){};
	if (b.starts == nullptr)
		return ERR_NO_MEMORY;
	cut(&b, ranges, n);
	t->rows = memory_array(b.n_starts * row_words, sizeof *t->rows);
	for (uint32_t i = 0; t->rows != nullptr && i < n; i++)
		set_bits(&b, &ranges[i]);
	const int code = t->rows != nullptr ? make_entry(&b, 0, ~(range_key)0, &t->root) : ERR_NO_MEMORY;
	memory_free(b.starts);
	return code;
}

void range_trie_fini(struct range_trie *t)
{
	memory_free(t->entries);
	memory_free(t->rows);
}
