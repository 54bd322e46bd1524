#include "manager/raft/membership_plan.h"

#include <stddef.h>

// Can the others decide without it?
static bool is_spared(const struct member *have, uint32_t n, const struct member *gone)
{
	uint32_t n_voters = 0;
	uint32_t n_alive = 0;
	for (uint32_t i = 0; i < n; i++) {
		if (&have[i] == gone || !have[i].votes)
			continue;
		n_voters++;
		n_alive += have[i].is_alive;
	}
	return !gone->votes || n_alive > n_voters / 2;
}

// One that is not wanted, and may go; alive or not.
static const struct member *find_leaver(const struct member *have, uint32_t n, uint64_t self, bool is_alive)
{
	for (uint32_t i = 0; i < n; i++)
		if (!have[i].is_wanted && have[i].id != self && have[i].is_alive == is_alive && is_spared(have, n, &have[i]))
			return &have[i];
	return NULL;
}

static bool has_step(const struct member *have, uint32_t n, const struct member *joiner)
{
	uint32_t n_voters = 0;
	uint32_t n_ready = 0;
	if (!joiner->gets_log)
		return true;
	if (joiner->yields)
		return false;
	for (uint32_t i = 0; i < n; i++) {
		n_voters += have[i].is_wanted && have[i].votes && !have[i].yields;
		n_ready += have[i].is_wanted && !have[i].votes && have[i].is_alive;
	}
	return joiner->is_alive && (n_voters != 1 || n_ready >= 2);
}

static const struct member *find_joiner(const struct member *have, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		if (have[i].is_wanted && !have[i].votes && !have[i].is_stuck && has_step(have, n, &have[i]))
			return &have[i];
	return NULL;
}

static const struct member *find_heir(const struct member *have, uint32_t n, uint64_t self)
{
	for (uint32_t i = 0; i < n; i++)
		if (have[i].is_wanted && have[i].votes && have[i].is_alive && have[i].id != self)
			return &have[i];
	return NULL;
}

static bool is_settled(const struct member *have, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		if (!have[i].is_wanted || !have[i].votes || have[i].yields)
			return false;
	return true;
}

static const struct member *find_yielder(const struct member *have, uint32_t n, uint64_t self)
{
	for (uint32_t i = 0; i < n; i++)
		if (have[i].yields && have[i].votes && have[i].id != self && is_spared(have, n, &have[i]))
			return &have[i];
	return NULL;
}

static bool may_lead(const struct member *have, uint32_t n, uint64_t id)
{
	for (uint32_t i = 0; i < n; i++)
		if (have[i].id == id)
			return have[i].is_wanted && !have[i].yields;
	return false;
}

enum membership_step membership_plan(const struct member *have, uint32_t n_have, uint32_t n_missing, uint64_t self,
                                     uint64_t *ret_id)
{
	const struct member *m = find_leaver(have, n_have, self, false);
	enum membership_step step = MEMBERSHIP_REMOVE;
	if (m == NULL && n_missing > 0)
		return MEMBERSHIP_ADD;
	if (m == NULL) {
		m = find_joiner(have, n_have);
		step = m != NULL && m->stands_by && !m->gets_log ? MEMBERSHIP_STAND_BY : MEMBERSHIP_PROMOTE;
	}
	if (m == NULL) {
		m = find_leaver(have, n_have, self, true);
		step = MEMBERSHIP_REMOVE;
	}
	if (m == NULL) {
		m = find_yielder(have, n_have, self);
		step = MEMBERSHIP_STAND_BY;
	}
	if (m == NULL && !may_lead(have, n_have, self)) {
		m = find_heir(have, n_have, self);
		step = MEMBERSHIP_HAND_OVER;
	}
	if (m == NULL)
		return is_settled(have, n_have) ? MEMBERSHIP_DONE : MEMBERSHIP_WAIT;
	*ret_id = m->id;
	return step;
}
