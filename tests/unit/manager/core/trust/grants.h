// Grants for the state of authors.h, and what their holders see of it.
#pragma once

#include "manager/core/distribution/visibility.h"
#include "tests/unit/manager/authors.h"

static inline void add_prefix(struct ip_prefix **list, uint32_t *n, const char *text)
{
	*list = memory_array(1, sizeof **list);
	*n = text != NULL;
	ck_assert(text == NULL || ip_prefix_parse(text, *list, NULL) == 0);
}

static inline struct change grant_of(const char *who, const char *tenant, const char *dips, const char *vips,
                                     uint32_t verbs)
{
	struct grant *g = memory_array(1, sizeof *g);
	g->who = identity_of(who);
	g->id = identity_id(&g->who);
	g->verbs = verbs;
	g->tenants = memory_array(1, sizeof *g->tenants);
	g->n_tenants = tenant != NULL && text_copy(g->tenants[0].name, NAME_BYTES, tenant);
	add_prefix(&g->dips, &g->n_dips, dips);
	add_prefix(&g->vips, &g->n_vips, vips);
	return (struct change){ .key = object_key_of(OBJECT_GRANT, g), .grant = g };
}

// What this reader gets of the state, as a store.
static inline void get_seen(const char *reader, bool wants_trust, struct store *seen)
{
	const struct identity who = identity_of(reader);
	const struct sight sight = sight_of(&state, &who);
	struct change_list all;
	ck_assert_int_eq(store_get_all(&state.store, &all), 0);
	sight_filter_objects(&sight, wants_trust, &all);
	store_init(seen);
	ck_assert_int_eq(store_apply_update(seen, &all, true, 1), 0);
	change_list_fini(&all);
}
