#include "manager/core/trust/revocation_copy.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "manager/core/trust/trust_rules.h"

const struct identity revocation_of_all_persons = { .role = IDENTITY_OPERATOR, .name = "all-before-restore" };

void revocation_copy_fini(struct revocation_copy *c)
{
	memory_free(c->items);
	*c = (struct revocation_copy){};
}

int revocation_copy_append(struct revocation_copy *c, const struct kept_revocation *item)
{
	struct kept_revocation *items = memory_grow(c->items, c->n, &c->capacity, sizeof *items);
	if (items == nullptr)
		return ERR_NO_MEMORY;
	c->items = items;
	c->items[c->n] = *item;
	c->items[c->n++].standing.unknown = (struct unknown_fields){};
	return 0;
}

static int compare_items(const void *a, const void *b)
{
	const struct kept_revocation *x = a;
	const struct kept_revocation *y = b;
	return ip_addr_compare(&x->standing.id, &y->standing.id);
}

void revocation_copy_sort(struct revocation_copy *c)
{
	if (c->n > 0)
		qsort(c->items, c->n, sizeof *c->items, compare_items);
}

// Returns true if the state admits certificates that the item refuses, and no command has asked for that.
static bool is_lost(const struct revocation_copy *c, const struct kept_revocation *item, const struct store *s,
                    uint64_t history)
{
	const struct standing *kept = &item->standing;
	uint64_t id;
	if (!item->is_pending && history == c->history && s->version >= c->version)
		return false;
	// A new site may give the number of a revoked manager to one of its members.
	if (kept->who.role == IDENTITY_MANAGER && text_parse_u64(kept->who.name, 1, INT64_MAX, &id) &&
	    (!s->has_cluster || store_lookup_manager(s, id) != nullptr))
		return false;
	const struct standing *present = store_lookup_standing(s, &kept->who);
	return present == nullptr || (present->state != STANDING_REVOKED && present->revoked_ms < kept->revoked_ms);
}

const struct standing *revocation_copy_lookup_lost(const struct revocation_copy *c, const struct store *s,
                                                   uint64_t history, const struct identity *who)
{
	if (c->n == 0)
		return nullptr;
	const struct kept_revocation key = { .standing.id = identity_id(who) };
	const struct kept_revocation *item = bsearch(&key, c->items, c->n, sizeof *item, compare_items);
	return item != nullptr && is_lost(c, item, s, history) ? &item->standing : nullptr;
}

int revocation_copy_update(struct revocation_copy *c, const struct store *s, uint64_t history)
{
	const uint64_t site = s->cluster.cluster_id;
	SCOPED(revocation_copy_fini)
	struct revocation_copy next = { .site = site,
		                            .former_site = site != c->site ? c->site : c->former_site,
		                            .history = history,
		                            .version = s->version };
	for (uint32_t i = 0; i < c->n; i++)
		if (is_lost(c, &c->items[i], s, history))
			TRY(revocation_copy_append(&next, &(struct kept_revocation){ c->items[i].standing, .is_pending = true }));
	for (uint32_t i = 0; i < s->standings.n; i++) {
		const struct standing *present = store_at(&s->standings, i);
		if (present->revoked_ms != 0 && revocation_copy_lookup_lost(c, s, history, &present->who) == nullptr)
			TRY(revocation_copy_append(&next, &(struct kept_revocation){ .standing = *present }));
	}
	revocation_copy_sort(&next);
	revocation_copy_fini(c);
	*c = TAKE(next);
	return 0;
}

int revocation_copy_list_changes(const struct revocation_copy *c, const struct store *s, uint64_t now_ms, uint32_t most,
                                 struct change_list *changes)
{
	for (uint32_t i = 0; i < c->n && changes->n < most; i++) {
		if (!c->items[i].is_pending)
			continue;
		struct change put = { .key = object_key_of_identity(OBJECT_STANDING, &c->items[i].standing.who),
			                  .standing = c->items[i].standing };
		if (put.standing.state == REVOCATION_REMOVED) // only the cut-off of its earlier certificates is at stake
			put.standing.state = STANDING_ADMITTED;
		struct change tried = put;
		if (trust_rules_check(s, &tried, now_ms, &(struct error){}) == 0) // any other one stays pending
			TRY(change_list_append(changes, &put));
	}
	return 0;
}
