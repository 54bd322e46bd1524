#include "manager/core/lineage/log_stamps.h"

#include <string.h>

#include "common/model/identity.h"

#define UNKNOWN_PAST UINT64_MAX // a horizon, until the next command shows where the snapshot has ended

static int append_stamp(struct stamp_list *l, struct stamp stamp)
{
	if (l->n >= 2 * STAMPS_KEPT) {
		const uint32_t n_dropped = l->n - STAMPS_KEPT;
		l->horizon = l->items[n_dropped - 1].index;
		l->n = STAMPS_KEPT;
		memmove(l->items, l->items + n_dropped, l->n * sizeof *l->items);
	}
	if (l->n >= l->capacity) {
		const uint32_t capacity = 2 * l->n + 64;
		struct stamp *items = memory_resize(l->items, capacity, sizeof *items);
		if (items == nullptr)
			return ERR_NO_MEMORY;
		l->items = items;
		l->capacity = capacity;
	}
	l->items[l->n++] = stamp;
	return 0;
}

int log_stamps_add(struct log_stamps *s, struct stamp stamp, bool is_change)
{
	if (s->commands.horizon == UNKNOWN_PAST)
		s->commands.horizon = s->changes.horizon = stamp.index - 1;
	if (append_stamp(&s->commands, stamp) != 0)
		return ERR_NO_MEMORY;
	return is_change ? append_stamp(&s->changes, stamp) : 0;
}

static int copy_list(const struct stamp_list *from, struct stamp_list *to)
{
	*to = (struct stamp_list){ .n = from->n, .capacity = from->n, .horizon = from->horizon };
	if (from->n == 0)
		return 0;
	to->items = memory_copy(from->items, from->n * sizeof *from->items);
	return to->items != nullptr ? 0 : ERR_NO_MEMORY;
}

int log_stamps_copy(const struct log_stamps *s, struct log_stamps *ret_copy)
{
	*ret_copy = (struct log_stamps){};
	if (copy_list(&s->commands, &ret_copy->commands) == 0 && copy_list(&s->changes, &ret_copy->changes) == 0)
		return 0;
	log_stamps_fini(ret_copy);
	return ERR_NO_MEMORY;
}

struct log_stamps log_stamps_take(struct state_snapshot *snapshot)
{
	struct log_stamps s = snapshot->stamps;
	snapshot->stamps = (struct log_stamps){};
	if (s.commands.n == 0 && snapshot->version != 0)
		s.commands.horizon = s.changes.horizon = UNKNOWN_PAST;
	return s;
}

// A join token is an author, too, although it has no role.
bool log_stamps_is_client(const char *author)
{
	const enum identity_role role = identity_role_parse(author, strcspn(author, "/"));
	return author[0] != '\0' && (role == IDENTITY_NONE || identity_is_client(role));
}

static struct stamp last_up_to(const struct stamp_list *l, uint64_t index)
{
	uint32_t low = 0;
	uint32_t high = l->n;
	while (low < high) {
		const uint32_t middle = low + (high - low) / 2;
		if (l->items[middle].index <= index)
			low = middle + 1;
		else
			high = middle;
	}
	return low > 0 ? l->items[low - 1] : (struct stamp){};
}

struct stamp stamp_list_last(const struct stamp_list *l)
{
	return l->n > 0 ? l->items[l->n - 1] : (struct stamp){};
}

bool stamp_list_lacks(const struct stamp_list *l, struct stamp stamp)
{
	return stamp.index > l->horizon && !stamp_equal(last_up_to(l, stamp.index), stamp);
}

// The other log may end with barriers. Raft would take them for the commands that this log has at those indexes.
static bool contains_log(const struct log_stamps *s, uint64_t last_index, const struct log_report *other)
{
	if (other->last_index > last_index)
		return false;
	const struct stamp command = other->position.command;
	return command.index == 0 || stamp_equal(last_up_to(&s->commands, other->last_index), command);
}

enum log_match log_stamps_match(const struct log_stamps *s, uint64_t applied_index, uint64_t last_index,
                                const struct log_report *other)
{
	const struct stamp change = other->position.change;
	if (other->last_index == 0)
		return LOG_CONTAINED;
	if (!other->is_applied || (applied_index < last_index && applied_index < other->last_index))
		return LOG_NOT_COMPARED;
	if (stamp_list_lacks(&s->changes, change))
		return LOG_LACKS_CHANGES;
	if (contains_log(s, last_index, other))
		return LOG_CONTAINED;
	return change.index <= s->changes.horizon ? LOG_TOO_OLD : LOG_LACKS_ENTRIES;
}
