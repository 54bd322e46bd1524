// The table of ranks: which backends of an endpoint get its new connections (docs/internals/failover.md).
//
// The leader and each mux find the flaws of a backend from their own facts, and both look up its rank here. The
// backends of the best rank get all new connections. The leader's generations follow from this table, so the rank of a
// set of flaws that the leader can find must never change.
#pragma once

#include <stdint.h>

#include "common/model/priorities.h"

enum backend_flaw {
	FLAW_DRAINED = 1 << 0,
	FLAW_UNHEALTHY = 1 << 1,
	FLAW_GONE = 1 << 2, // its host is away, perhaps only for a moment
	FLAW_LOST = 1 << 3, // its host is gone, and the muxes have not reached it for longer than a restart takes
	FLAW_DETACHED = 1 << 4,
	FLAW_CLOSED = 1 << 5, // its VM's port is
	FLAW_REVOKED = 1 << 6, // its host's certificate is, or the host's agent has never connected
	FLAW_NO_RESORT = 1 << 7, // it is drained, and stays out even if all others are lost
	// Only muxes find these:
	FLAW_LEFT_OUT = 1 << 8, // by the last leader, for a reason that the mux does not know and that may be a drain
	FLAW_UNPROVEN = 1 << 9, // its host has just returned, and has not said yet whether it serves
	FLAW_UNSAFE = 1 << 10, // it is unhealthy, and the VIP does not fail open or the leader has chosen others
	// Both find this one, by backend_priority_flaw:
	FLAW_BACKUP = 1 << 11,
	FLAWS_UNABLE = FLAW_DETACHED | FLAW_CLOSED | FLAW_REVOKED,
};

enum backend_rank {
	RANK_USUAL,
	RANK_SPARE, // also an idle backup
	RANK_UNPROVEN,
	RANK_FAILING, // the endpoint fails open
	RANK_FAILING_BACKUP, // the probe may be at fault, so failing open prefers the other backends
	RANK_AWAY, // it fails static
	RANK_UNSAFE,
	RANK_DRAINED, // a healthy server is the last resort
	RANK_LOST,
	RANK_ANY, // all that could answer are drained
	RANK_NONE,
};

// Returns the flaw that a backend with these other flaws has for its priority. Only a flawless backend that the
// endpoint needs serves beside the first priority, so it never displaces one of those.
static inline uint32_t backend_priority_flaw(struct priority_choice choice, uint8_t priority, uint32_t flaws)
{
	return priority == choice.first || (flaws == 0 && priority <= choice.last) ? 0 : FLAW_BACKUP;
}

// Returns true if the endpoint's clients lose something when their new packets or connections go to another backend. Its
// backends therefore keep their rank while only their agent is away.
static inline bool backend_has_sessions(const struct vip_config *vip, const struct endpoint *e)
{
	constexpr uint8_t tcp = 6;
	return e->protocol != tcp || e->affinity != AFFINITY_NONE || vip->stays_at_holder || priorities_are_fenced(vip, e);
}

// Returns the first rank that tolerates all of these flaws.
static inline enum backend_rank backend_rank_of(uint32_t flaws)
{
	enum { UNSURE = FLAW_LEFT_OUT | FLAW_BACKUP | FLAW_UNPROVEN, AWAY = UNSURE | FLAW_UNHEALTHY | FLAW_GONE };
	static const uint32_t tolerated[RANK_NONE] = {
		[RANK_USUAL] = 0,
		[RANK_SPARE] = FLAW_LEFT_OUT | FLAW_BACKUP,
		[RANK_UNPROVEN] = UNSURE,
		[RANK_FAILING] = (UNSURE & ~FLAW_BACKUP) | FLAW_UNHEALTHY,
		[RANK_FAILING_BACKUP] = UNSURE | FLAW_UNHEALTHY,
		[RANK_AWAY] = AWAY,
		[RANK_UNSAFE] = AWAY | FLAW_UNSAFE,
		[RANK_DRAINED] = UNSURE | FLAW_DRAINED,
		[RANK_LOST] = AWAY | FLAW_UNSAFE | FLAW_LOST,
		[RANK_ANY] = ~(uint32_t)FLAWS_UNABLE,
	};
	enum backend_rank rank = RANK_USUAL;
	while (rank < RANK_NONE && (flaws & ~tolerated[rank]) != 0)
		rank++;
	return rank;
}
