#include "manager/core/index/object_index.h"

#include "manager/core/index/owned_array.h"

struct entry {
	struct ip_addr addr;
	const void *object;
};

static int compare(const void *key, const void *item)
{
	const struct entry *a = key;
	const struct entry *b = *(const struct entry *const *)item;
	const int order = ip_addr_compare(&a->addr, &b->addr);
	return order != 0 ? order
	                  : ((uintptr_t)a->object > (uintptr_t)b->object) - ((uintptr_t)a->object < (uintptr_t)b->object);
}

void object_index_fini(struct object_index *x)
{
	owned_array_fini(&x->entries);
}

int object_index_insert(struct object_index *x, const struct ip_addr *addr, const void *object)
{
	const struct entry e = { *addr, object };
	return owned_array_put(&x->entries, &e, sizeof e, compare);
}

void object_index_remove(struct object_index *x, const struct ip_addr *addr, const void *object)
{
	owned_array_remove(&x->entries, &(struct entry){ *addr, object }, compare);
}

int object_index_link(struct object_index *x, const struct ip_addr *addr, const void *object, int sign)
{
	if (sign > 0)
		return object_index_insert(x, addr, object);
	object_index_remove(x, addr, object);
	return 0;
}

struct object_walk object_index_at(const struct object_index *x, const struct ip_addr *addr)
{
	return (struct object_walk){ x, owned_array_seek(&x->entries, addr, ip_addr_compare_pointed), *addr };
}

const void *object_index_lookup(const struct object_index *x, const struct ip_addr *addr)
{
	const struct entry *e = paged_array_lookup(&x->entries, addr, ip_addr_compare_pointed);
	return e != nullptr ? e->object : nullptr;
}

// Gives the bits behind the prefix those of `fill`.
static struct ip_addr fill_rest(const struct ip_prefix *prefix, uint8_t fill)
{
	struct ip_addr addr = prefix->addr;
	const uint32_t bits = prefix->bits + (ip_addr_is_v4(&addr) ? 96U : 0U);
	for (uint32_t i = bits / 8, mask = 0xffU >> bits % 8; i < sizeof addr.bytes; i++, mask = 0xff)
		addr.bytes[i] = (uint8_t)((addr.bytes[i] & ~mask) | (fill & mask));
	return addr;
}

struct ip_addr object_index_first_of(const struct ip_prefix *prefix)
{
	return fill_rest(prefix, 0);
}

struct object_walk object_index_within(const struct object_index *x, const struct ip_prefix *prefix)
{
	const struct ip_addr first = object_index_first_of(prefix);
	struct object_walk walk = object_index_at(x, &first);
	walk.last = fill_rest(prefix, 0xff);
	return walk;
}

const void *object_walk_next(struct object_walk *walk)
{
	const struct entry *e = owned_array_at(&walk->index->entries, walk->next++);
	return e != nullptr && ip_addr_compare(&e->addr, &walk->last) <= 0 ? e->object : nullptr;
}
