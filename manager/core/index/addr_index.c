#include "manager/core/index/addr_index.h"

#include <string.h>

#include "common/base/hash.h"
#include "manager/core/index/owned_array.h"

void addr_index_init(struct addr_index *x)
{
	memset(x, 0, sizeof *x);
}

void addr_index_fini(struct addr_index *x)
{
	owned_array_fini(&x->pairs);
}

static int compare_pairs(const void *key, const void *item)
{
	const struct addr_pair *a = key;
	const struct addr_pair *b = *(const struct addr_pair *const *)item;
	if (a->key != b->key)
		return a->key > b->key ? 1 : -1;
	return ip_addr_compare(&a->addr, &b->addr);
}

// Never 0, so that a search ends before the key's first pair.
static int compare_start(const void *key, const void *item)
{
	return *(const uint64_t *)key > (*(const struct addr_pair *const *)item)->key ? 1 : -1;
}

static uint32_t start_of(const struct addr_index *x, uint64_t key)
{
	return owned_array_seek(&x->pairs, &key, compare_start);
}

int addr_index_insert(struct addr_index *x, uint64_t key, const struct ip_addr *addr)
{
	const struct addr_pair pair = { key, *addr };
	return owned_array_put(&x->pairs, &pair, sizeof pair, compare_pairs);
}

void addr_index_remove(struct addr_index *x, uint64_t key, const struct ip_addr *addr)
{
	owned_array_remove(&x->pairs, &(struct addr_pair){ key, *addr }, compare_pairs);
}

const struct addr_pair *addr_index_pair(const struct addr_index *x, uint32_t i)
{
	return owned_array_at(&x->pairs, i);
}

const struct ip_addr *addr_index_at(const struct addr_index *x, uint64_t key, uint32_t i)
{
	const struct addr_pair *pair = addr_index_pair(x, start_of(x, key) + i);
	return pair != NULL && pair->key == key ? &pair->addr : NULL;
}

bool addr_index_has(const struct addr_index *x, uint64_t key, const struct ip_addr *addr)
{
	return paged_array_lookup(&x->pairs, &(struct addr_pair){ key, *addr }, compare_pairs) != NULL;
}

uint32_t addr_index_count(const struct addr_index *x, uint64_t key)
{
	return (key == UINT64_MAX ? x->pairs.n : start_of(x, key + 1)) - start_of(x, key);
}

uint32_t addr_index_rank(const struct addr_index *x, uint64_t key, const struct ip_addr *addr)
{
	return owned_array_seek(&x->pairs, &(struct addr_pair){ key, *addr }, compare_pairs) - start_of(x, key);
}

uint64_t addr_index_key_of_addr(const struct ip_addr *addr)
{
	return hash_bytes(addr->bytes, sizeof addr->bytes, 0);
}

uint64_t addr_index_key_of_name(const char *name)
{
	return hash_bytes(name, strlen(name), 0);
}
