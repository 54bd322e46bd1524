#include "mux/core/tables/next_hops.h"

#include <string.h>

#define NEXT_HOP_KNOWN (1ull << 48)

static uint64_t word_of(const struct neighbor *n)
{
	uint64_t word = 0;
	memcpy(&word, &n->mac, sizeof n->mac);
	return neighbor_is_used(n) ? word | NEXT_HOP_KNOWN : 0;
}

static bool publish(_Atomic uint64_t *macs, const struct neighbor_table *t)
{
	bool has_changed = false;
	for (uint32_t i = 0; i < t->n; i++) {
		const uint64_t word = word_of(&t->entries[i]);
		if (word == atomic_load_explicit(&macs[i], memory_order_relaxed))
			continue;
		atomic_store_explicit(&macs[i], word, memory_order_relaxed);
		has_changed = true;
	}
	return has_changed;
}

bool next_hops_publish(struct next_hops *h, const struct neighbor_table *neighbors,
                       const struct neighbor_table *neighbors6)
{
	const bool has_changed = publish(h->macs[0], neighbors);
	const bool has_changed6 = publish(h->macs[1], neighbors6);
	if (!has_changed && !has_changed6)
		return false;
	const uint32_t version = atomic_load_explicit(&h->version, memory_order_relaxed);
	atomic_store_explicit(&h->version, version + 1, memory_order_release);
	return true;
}

static void adopt(const _Atomic uint64_t *macs, struct neighbor_table *t)
{
	for (uint32_t i = 0; i < t->n; i++) {
		const uint64_t word = atomic_load_explicit(&macs[i], memory_order_relaxed);
		t->entries[i].has_mac = word != 0;
		memcpy(&t->entries[i].mac, &word, sizeof t->entries[i].mac);
	}
}

void next_hops_adopt(const struct next_hops *h, uint32_t *seen, struct neighbor_table *neighbors,
                     struct neighbor_table *neighbors6)
{
	*seen = atomic_load_explicit(&h->version, memory_order_acquire);
	adopt(h->macs[0], neighbors);
	adopt(h->macs[1], neighbors6);
}
