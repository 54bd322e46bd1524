#include "manager/core/lineage/rollback_rules.h"

#include "manager/core/lineage/log_stamps.h"

static bool is_lone_voter(const struct side *side)
{
	return side->log->lone_voter == side->self->id;
}

// A leader's log keeps growing, so a check of it holds until its next change.
enum log_match rollback_match(const struct side *side, const struct side *other)
{
	const struct log_position *now = &other->log->position;
	for (const struct log_check *c = side->log->checks; c < side->log->checks + side->log->n_checks; c++) {
		if (c->id != other->self->id || !stamp_equal(c->position.change, now->change))
			continue;
		if (other->leads || stamp_equal(c->position.command, now->command))
			return c->match;
	}
	return LOG_NOT_COMPARED;
}

static bool has_changes_of(const struct side *side, const struct side *other)
{
	const enum log_match match = rollback_match(side, other);
	return match != LOG_NOT_COMPARED && match != LOG_LACKS_CHANGES;
}

bool rollback_predates_lone_voter(const struct log_report *other, uint64_t members_index)
{
	return other->lone_voter == 0 && !other->is_applied && other->last_index < members_index;
}

bool rollback_may_link(const struct side *own, const struct side *other)
{
	return !other->leads && !is_lone_voter(other) && rollback_match(own, other) == LOG_CONTAINED;
}

// A voter that is rolled back to its time as a standby would wait for ever, even if it lacks no change.
static bool is_behind(const struct side *voter, const struct side *standby)
{
	const enum log_match match = rollback_match(voter, standby);
	if (match == LOG_LACKS_ENTRIES)
		return voter->log->lone_voter == standby->self->id && voter->term < standby->term;
	return match == LOG_LACKS_CHANGES;
}

static bool may_take_over(const struct side *own, const struct side *other)
{
	if (own->log->lone_voter != other->self->id || !side_lists(own, other->self) || other->follows)
		return false;
	if (other->lineage->reset_term > own->lineage->reset_term) // an operator has settled for the older data
		return false;
	return is_behind(other, own) && has_changes_of(own, other);
}

static bool must_copy(const struct side *own, const struct side *other)
{
	if (!other->leads || !side_may_copy(own, other) || !has_changes_of(other, own))
		return false;
	if (is_lone_voter(own))
		return other->term > own->term;
	return own->log->lone_voter != 0 && is_lone_voter(other) && rollback_match(other, own) != LOG_CONTAINED;
}

// Does a lone voter keep a member out that will not simply copy its log?
static bool shuts_out(const struct side *voter, const struct side *member)
{
	if (!is_lone_voter(voter) || !side_lists(voter, member->self) || member->log->last_index == 0)
		return false;
	const enum log_match match = rollback_match(voter, member);
	if (member->leads || match == LOG_LACKS_CHANGES)
		return true;
	return member->log->lone_voter == 0 && match != LOG_CONTAINED;
}

enum rollback_step rollback_decide(const struct side *own, const struct side *other)
{
	if (own->follows || own->cluster_id != other->cluster_id || own->log->last_index == 0)
		return ROLLBACK_NONE;
	if (may_take_over(own, other))
		return ROLLBACK_TAKE_OVER;
	if (must_copy(own, other))
		return rollback_match(other, own) == LOG_TOO_OLD ? ROLLBACK_SAVE_AND_COPY : ROLLBACK_COPY;
	return shuts_out(own, other) || shuts_out(other, own) ? ROLLBACK_SPLIT : ROLLBACK_NONE;
}

bool rollback_is_node_newer(const struct log_stamps *stamps, const struct log_position *leader,
                            const struct log_position *node)
{
	if (node->cluster_id != leader->cluster_id || node->reset_term < leader->reset_term)
		return false;
	return stamp_list_lacks(&stamps->changes, node->change);
}
