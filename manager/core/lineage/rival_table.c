#include "manager/core/lineage/rival_table.h"

#include <stddef.h>
#include <string.h>

static struct rival_entry *find_entry(struct rival_table *t, const char *api)
{
	for (uint32_t i = 0; i < t->n; i++)
		if (strcmp(t->items[i].rival.api, api) == 0)
			return &t->items[i];
	return nullptr;
}

uint64_t rival_table_note(struct rival_table *t, const struct rival *r, uint64_t now_ms, uint64_t delay_ms,
                          uint64_t life_ms)
{
	for (uint32_t i = t->n; i-- > 0;)
		if (t->items[i].expires_ms <= now_ms)
			t->items[i] = t->items[--t->n];
	struct rival_entry *e = find_entry(t, r->api);
	if (e == nullptr && t->n == RIVALS_MAX)
		return 0;
	if (e == nullptr) {
		e = &t->items[t->n++];
		e->first_ms = now_ms;
	}
	e->rival = *r;
	e->due_ms = e->first_ms + delay_ms;
	e->expires_ms = now_ms + life_ms;
	return now_ms - e->first_ms;
}

void rival_table_remove(struct rival_table *t, const char *api)
{
	struct rival_entry *e = find_entry(t, api);
	if (e != nullptr)
		*e = t->items[--t->n];
}

uint32_t rival_table_list(const struct rival_table *t, uint64_t now_ms, struct rival *ret_rivals)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < t->n; i++)
		if (t->items[i].due_ms <= now_ms && now_ms < t->items[i].expires_ms)
			ret_rivals[n++] = t->items[i].rival;
	return n;
}
