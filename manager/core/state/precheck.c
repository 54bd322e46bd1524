#include "manager/core/state/precheck.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "manager/core/trust/rights.h"

static bool is_unplaced(const struct change *c)
{
	return c->key.kind == OBJECT_VIP && !c->is_delete && vip_is_unplaced(c->vip);
}

// A VIP without an address is known by its name.
static int compare_objects(const void *a, const void *b)
{
	const struct change *x = *(const struct change *const *)a;
	const struct change *y = *(const struct change *const *)b;
	const int order = object_key_compare(&x->key, &y->key);
	if (order != 0)
		return order;
	return strcmp(is_unplaced(x) ? x->vip->name : "", is_unplaced(y) ? y->vip->name : "");
}

int precheck_repetitions(const struct identity *author, const struct change_list *changes, struct error *err)
{
	if (author->role != IDENTITY_TENANT || changes->n <= PRECHECK_REPETITIONS_MAX)
		return 0;
	SCOPED_MEMORY const struct change **sorted = memory_array(changes->n, sizeof *sorted);
	if (sorted == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	uint32_t n = 0;
	for (const struct change *c = changes->items; c < changes->items + changes->n; c++)
		if (!is_unplaced(c) || c->vip->name[0] != '\0')
			sorted[n++] = c;
	qsort(sorted, n, sizeof *sorted, compare_objects);
	for (uint32_t i = PRECHECK_REPETITIONS_MAX; i < n; i++)
		if (compare_objects(&sorted[i - PRECHECK_REPETITIONS_MAX], &sorted[i]) == 0)
			return error_set(err, ERR_LIMIT, "the command changes one %s more than %d times; send only the last change",
			                 object_type_of(sorted[i]->key.kind)->name, PRECHECK_REPETITIONS_MAX);
	return 0;
}

// The state machine turns a stop, a step of a move or a request with a network into another change before it checks
// rights. A host's detach may be such a step.
static bool is_rewritten(const struct identity *author, const struct change *c)
{
	if (c->key.kind != OBJECT_DIP || author->role == IDENTITY_TENANT)
		return false;
	if (change_names_network(c))
		return true;
	return c->is_delete ? author->role == IDENTITY_AGENT
	                    : c->dip.move.step != MOVE_NONE && c->dip.move.step != MOVE_START;
}

static bool is_document(const struct change *c)
{
	return c->key.kind == OBJECT_VIP || c->key.kind == OBJECT_GROUP;
}

// The right to one document does not depend on other documents.
static bool may_depend_on_earlier(const struct change_list *changes, const struct change *c)
{
	for (const struct change *earlier = changes->items; earlier < c; earlier++)
		if (!is_document(c) || !is_document(earlier) || ip_addr_equal(&earlier->key.addr, &c->key.addr))
			return true;
	return false;
}

int precheck_rights(const struct cluster_state *s, const struct identity *author, const struct change_list *changes,
                    struct error *err)
{
	if (author->role == IDENTITY_OPERATOR)
		return 0;
	for (uint32_t i = 0; i < changes->n; i++) {
		struct error denial = {};
		if (is_rewritten(author, &changes->items[i]) ||
		    rights_check_change(&s->store, author, &changes->items[i], &denial) == 0)
			continue;
		if (may_depend_on_earlier(changes, &changes->items[i]))
			return 0;
		*err = denial;
		return error_set_change(err, i, changes->n);
	}
	return 0;
}
