#include "manager/core/lineage/lineage_rules.h"

#include <string.h>

#include "common/base/text.h"

bool side_has_address(const struct side *side, const struct replica_info *m)
{
	for (uint32_t i = 0; i < side->n_members; i++)
		if (strcmp(side->members[i].raft, m->raft) == 0)
			return true;
	return false;
}

// Two histories give the same numbers to different managers, so the number alone says nothing.
bool side_lists(const struct side *side, const struct replica_info *m)
{
	for (uint32_t i = 0; i < side->n_members; i++)
		if (side->members[i].id == m->id && strcmp(side->members[i].raft, m->raft) == 0)
			return true;
	return false;
}

static bool has_removed(const struct side *side, uint64_t id)
{
	for (uint32_t i = 0; i < side->n_members; i++)
		if (side->members[i].id == id)
			return false;
	return id != 0 && id <= side->last_manager;
}

static bool share_history(const struct side *a, const struct side *b)
{
	return a->lineage->began_term == b->lineage->began_term;
}

// A recovery or a restore begins its terms at the time of day, so the later repair has the higher term.
static bool is_later(const struct side *a, const struct side *b)
{
	if (b->self->id > a->last_manager) // without a repair, `a` is merely outdated
		return a->term > b->term && a->lineage->began_term > b->lineage->began_term;
	if (b->leads)
		return a->term > b->term;
	return a->term >= b->term || share_history(a, b);
}

// A side never yields to a manager that it has removed, or to the history that such a manager has begun. Both sides
// have then declared each other lost. This also keeps a removed manager's key from stopping the cluster.
static bool has_given_up(const struct side *b, const struct side *a)
{
	if (side_lists(b, a->self))
		return false;
	return has_removed(b, a->self->id) || (!share_history(a, b) && has_removed(b, a->lineage->recovered_by));
}

bool side_may_copy(const struct side *own, const struct side *other)
{
	return side_lists(other, own->self) && !has_given_up(own, other);
}

// Somebody may restore a backup elsewhere only to test it. Neither the copy nor the original must end for that.
static bool may_coexist(const struct side *a, const struct side *b)
{
	if (share_history(a, b) || side_has_address(b, a->self))
		return false;
	return a->lineage->may_be_copy || b->lineage->may_be_copy;
}

// Must `b` yield to `a`?
static bool prevails(const struct side *a, const struct side *b)
{
	return a->leads && !side_lists(a, b->self) && is_later(a, b) && !has_given_up(b, a) && !may_coexist(a, b);
}

static enum rivalry compare_clusters(const struct side *own, const struct side *other)
{
	const bool overlap = side_has_address(own, other->self) || side_has_address(other, own->self);
	return other->leads && overlap ? RIVALRY_UNDECIDED : RIVALRY_NONE;
}

enum rivalry lineage_compare(const struct side *own, const struct side *other)
{
	const bool lists_other = side_lists(own, other->self);
	const bool is_listed = side_lists(other, own->self);
	if (other->cluster_id == 0 || (own->cluster_id == 0 && !lists_other))
		return RIVALRY_NONE;
	if (own->cluster_id != 0 && own->cluster_id != other->cluster_id)
		return compare_clusters(own, other);
	if (prevails(other, own))
		return RIVALRY_LOST;
	// A manager that does not lead may be behind, so only a leader's list counts.
	const bool is_apart = (own->leads && !lists_other) || (other->leads && !is_listed);
	if (!is_apart)
		return RIVALRY_NONE;
	return prevails(own, other) ? RIVALRY_WON : RIVALRY_UNDECIDED;
}

// ---- the list of managers ----

const struct lineage_manager *lineage_lookup(const struct lineage *l, const char *api)
{
	for (uint32_t i = 0; i < l->n_managers; i++)
		if (strcmp(l->managers[i].api, api) == 0)
			return &l->managers[i];
	return nullptr;
}

static void remove_at(struct lineage *l, uint32_t i)
{
	l->n_managers--;
	memmove(&l->managers[i], &l->managers[i + 1], (l->n_managers - i) * sizeof *l->managers);
}

void lineage_forget(struct lineage *l, const char *api)
{
	const struct lineage_manager *m = lineage_lookup(l, api);
	if (m != nullptr)
		remove_at(l, (uint32_t)(m - l->managers));
}

void lineage_remember(struct lineage *l, uint64_t id, const char *api)
{
	const struct lineage_manager *old = lineage_lookup(l, api);
	struct lineage_manager m = { .id = id };
	if ((old != nullptr && old->id == id) || api[0] == '\0' || !text_copy(m.api, sizeof m.api, api))
		return;
	lineage_forget(l, api);
	if (l->n_managers == LINEAGE_MANAGERS_MAX)
		remove_at(l, 0);
	l->managers[l->n_managers++] = m;
}

void lineage_add(struct lineage *l, uint64_t id, const char *api)
{
	if (l->n_managers < LINEAGE_MANAGERS_MAX && lineage_lookup(l, api) == nullptr)
		lineage_remember(l, id, api);
}

bool lineage_equal(const struct lineage *a, const struct lineage *b)
{
	if (a->began_term != b->began_term || a->recovered_by != b->recovered_by ||
	    a->restored_version != b->restored_version || a->may_be_copy != b->may_be_copy ||
	    a->reset_term != b->reset_term || a->n_managers != b->n_managers)
		return false;
	for (uint32_t i = 0; i < a->n_managers; i++)
		if (a->managers[i].id != b->managers[i].id || strcmp(a->managers[i].api, b->managers[i].api) != 0)
			return false;
	return true;
}
