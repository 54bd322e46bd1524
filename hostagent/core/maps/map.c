#include "hostagent/core/maps/map.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"

#define SLOTS_MIN 4u
// A smaller table is at most an eighth full, since each collision costs packets a mispredicted branch.
#define SLOTS_SPARSE 4096u

static char *slot_at(struct map m, uint32_t i)
{
	return (char *)*m.slots + i * m.kind->slot_bytes;
}

static int set_slots(struct map m, uint32_t n_slots)
{
	void *slots = memory_array(n_slots, m.kind->slot_bytes);
	if (slots == nullptr)
		return ERR_NO_MEMORY;
	*m.slots = slots;
	*m.mask = n_slots - 1;
	return 0;
}

int map_init(struct map m)
{
	return set_slots(m, SLOTS_MIN);
}

static void put_in_free_slot(struct map m, const void *item)
{
	uint32_t i = m.kind->start(item) & *m.mask;
	while (m.kind->is_used(slot_at(m, i)))
		i = (i + 1) & *m.mask;
	memcpy(slot_at(m, i), item, m.kind->slot_bytes);
}

static int double_slots(struct map m)
{
	char *old = *m.slots;
	const uint32_t n_old = *m.mask + 1;
	TRY(set_slots(m, n_old * 2));
	for (uint32_t i = 0; i < n_old; i++)
		if (m.kind->is_used(old + i * m.kind->slot_bytes))
			put_in_free_slot(m, old + i * m.kind->slot_bytes);
	memory_free(old);
	return 0;
}

int map_insert(struct map m, const void *item)
{
	const uint32_t n_slots = *m.mask + 1;
	if ((n_slots < SLOTS_SPARSE ? 8 : 2) * (*m.n + 1) > n_slots)
		TRY(double_slots(m));
	put_in_free_slot(m, item);
	++*m.n;
	return 0;
}

// Moves later items into the hole, so that no search stops at an empty slot before its item (Knuth, volume 3, 6.4,
// algorithm R).
void map_remove(struct map m, uint32_t i)
{
	uint32_t hole = i;
	for (uint32_t k = (i + 1) & *m.mask; m.kind->is_used(slot_at(m, k)); k = (k + 1) & *m.mask) {
		if (((k - m.kind->start(slot_at(m, k))) & *m.mask) < ((k - hole) & *m.mask))
			continue;
		memcpy(slot_at(m, hole), slot_at(m, k), m.kind->slot_bytes);
		hole = k;
	}
	memset(slot_at(m, hole), 0, m.kind->slot_bytes);
	--*m.n;
}
