#include "hostagent/core/traffic/limit_counts.h"

#include <string.h>

constexpr uint32_t NO_SLOT = UINT32_MAX;

static uint32_t first_slot_of(struct limit_key key)
{
	if (key.is_client)
		return LIMIT_BACKEND_SLOTS + LIMIT_WINDOW + (uint32_t)key.hash % LIMIT_CLIENT_SLOTS;
	return (uint32_t)key.hash % LIMIT_BACKEND_SLOTS;
}

// Returns the key's slot, or else a free one of its window, or else NO_SLOT.
static uint32_t find_slot(const struct limit_counts *t, struct limit_key key)
{
	const uint32_t first = first_slot_of(key);
	uint32_t unused = NO_SLOT;
	for (uint32_t i = first + LIMIT_WINDOW; i-- > first;) {
		if (t->slots[i].n_open == 0)
			unused = i;
		else if (t->slots[i].tag == key.hash >> 32)
			return i;
	}
	return unused;
}

static uint32_t ms_of(struct mono_time time)
{
	return (uint32_t)(time.us / 1000);
}

void limit_counts_clear(struct limit_counts *t)
{
	if (t->n_used > 0)
		memset(t, 0, sizeof *t);
}

bool limit_counts_add(struct limit_counts *t, struct limit_key key, bool is_closing, struct mono_time now)
{
	const uint32_t slot = find_slot(t, key);
	if (slot == NO_SLOT)
		return false;
	struct limit_count *count = &t->slots[slot];
	t->n_used += count->n_open == 0;
	count->tag = (uint32_t)(key.hash >> 32);
	count->n_open++;
	count->n_closing += is_closing;
	if (is_closing)
		count->closed_ms = ms_of(now);
	return true;
}

void limit_counts_remove(struct limit_counts *t, struct limit_key key, bool is_closing)
{
	const uint32_t slot = find_slot(t, key);
	if (slot == NO_SLOT || t->slots[slot].n_open == 0)
		return;
	struct limit_count *count = &t->slots[slot];
	count->n_open--;
	count->n_closing -= is_closing;
	t->n_used -= count->n_open == 0;
}

uint32_t limit_counts_read(const struct limit_counts *t, struct limit_key key, uint32_t limit, struct mono_time now)
{
	const uint32_t slot = find_slot(t, key);
	if (slot == NO_SLOT)
		return 0;
	const struct limit_count *count = &t->slots[slot];
	if (ms_of(now) - count->closed_ms >= LIMIT_CLOSING_MS)
		return count->n_open;
	return count->n_open - (count->n_closing < limit ? count->n_closing : limit);
}
