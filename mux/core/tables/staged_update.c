#include "mux/core/tables/staged_update.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"

// The part of a struct change that the store uses.
struct staged_change {
	struct staged_change *next;
	uint32_t n_bytes;
	uint8_t bytes[];
};

static int push_change(struct staged_update *u, const struct store *store, struct change *c)
{
	const size_t size = store_object_bytes(store, c->key.kind);
	const size_t n_bytes = offsetof(struct change, owned) + (c->is_delete || size == 0 ? sizeof c->owned : size);
	struct staged_change *staged = memory_array(1, sizeof *staged + n_bytes);
	if (staged == nullptr)
		return ERR_NO_MEMORY;
	staged->n_bytes = (uint32_t)n_bytes;
	memcpy(staged->bytes, c, n_bytes);
	if (size == 0)
		c->owned = nullptr;
	if (u->first == nullptr)
		u->first = staged;
	else
		u->last->next = staged;
	u->last = staged;
	u->n_kept++;
	return 0;
}

static void pop_change(struct staged_update *u, struct change *ret_change)
{
	struct staged_change *staged = u->first;
	u->first = staged->next;
	memset(ret_change, 0, sizeof *ret_change);
	memcpy(ret_change, staged->bytes, staged->n_bytes);
	memory_free(staged);
}

void staged_update_begin(struct staged_update *u, bool is_snapshot)
{
	*u = (struct staged_update){ .has_begun = true, .is_snapshot = is_snapshot, .seeks_absent = is_snapshot };
	tables_change_begin(&u->change, is_snapshot);
}

void staged_update_fini(struct staged_update *u)
{
	for (struct change c; u->first != nullptr; change_fini(&c))
		pop_change(u, &c);
	tables_change_fini(&u->change);
	memory_free(u->is_named);
	*u = (struct staged_update){};
}

static int note_named(struct staged_update *u, const struct store *store, const struct object_key *key)
{
	const uint32_t rank = store_rank(store, key);
	if (rank == UINT32_MAX)
		return 0;
	while (rank >= u->n_ranks) {
		const uint32_t n_before = u->n_ranks;
		bool *is_named = memory_grow(u->is_named, n_before, &u->n_ranks, sizeof *is_named);
		if (is_named == nullptr)
			return ERR_NO_MEMORY;
		memset(is_named + n_before, 0, (u->n_ranks - n_before) * sizeof *is_named);
		u->is_named = is_named;
	}
	u->is_named[rank] = true;
	return 0;
}

int staged_update_add(struct staged_update *u, const struct store *store, struct change_list *part)
{
	for (uint32_t i = 0; i < part->n; i++) {
		struct change *c = &part->items[i];
		c->is_delete = c->is_delete || (c->key.kind == OBJECT_DIP && c->dip.is_stopped); // a brief DIP cannot say so
		TRY(u->is_snapshot ? note_named(u, store, &c->key) : tables_change_note(&u->change, store, c));
		if (!u->is_snapshot || !store_holds(store, c))
			TRY(push_change(u, store, c));
	}
	return 0;
}

// Stages the deletion of the store's next object, unless the snapshot names it.
static int delete_if_absent(struct staged_update *u, const struct store *store)
{
	struct change c;
	const uint32_t rank = u->rank++;
	u->seeks_absent = store_walk(store, &u->cursor, &c);
	if (!u->seeks_absent || (rank < u->n_ranks && u->is_named[rank]))
		return 0;
	return push_change(u, store, &(struct change){ .key = c.key, .is_delete = true });
}

int staged_update_apply(struct staged_update *u, struct store *store, uint32_t n_objects, bool *ret_is_done)
{
	int code = 0;
	for (; code == 0 && n_objects > 0 && u->seeks_absent; n_objects--)
		code = delete_if_absent(u, store);
	for (struct change c; code == 0 && n_objects > 0 && u->first != nullptr; n_objects--) {
		pop_change(u, &c);
		code = store_apply(store, &c);
		change_fini(&c);
	}
	*ret_is_done = !u->seeks_absent && u->first == nullptr;
	if (*ret_is_done)
		tables_change_end(&u->change);
	return code;
}
