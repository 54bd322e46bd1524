#include "common/dpdk/sockets/idling.h"

// The cap keeps one long stall, such as a paused machine, from counting for minutes.
static void charge(struct mono_time *repaid, uint64_t late_us, struct mono_time now)
{
	const uint64_t us = late_us < IDLING_ALLOWANCE_US ? late_us : IDLING_ALLOWANCE_US;
	*repaid = mono_add_us(mono_is_before(*repaid, now) ? now : *repaid, us * IDLING_LATE_SHARE);
}

static bool has_allowance(struct mono_time repaid, struct mono_time now)
{
	return mono_elapsed_us(now, repaid) < (uint64_t)IDLING_ALLOWANCE_US * IDLING_LATE_SHARE;
}

static void end_step(struct idling *i, struct mono_time now)
{
	const uint64_t us = mono_elapsed_us(i->stepped, now);
	if (i->step == IDLING_YIELD && us >= IDLING_YIELD_LATE_US)
		charge(&i->yields_repaid, us, now);
	if (i->step == IDLING_NAP && us >= IDLING_NAP_LATE_US)
		charge(&i->naps_repaid, us, now);
	i->step = IDLING_POLL;
	i->stepped = now;
}

static void weigh_traffic(struct idling *i, uint32_t n_frames, struct mono_time now)
{
	const uint64_t lap_us = mono_elapsed_us(i->lap_begun, now);
	if (lap_us >= IDLING_LAP_US) {
		i->is_heavy = !i->has_large_frames && i->n_heavy_iterations >= lap_us / IDLING_LAP_US * IDLING_HEAVY_TURNS;
		i->n_heavy_iterations = 0;
		i->has_large_frames = false;
		i->lap_begun = now;
	}
	i->n_heavy_iterations += n_frames >= IDLING_HEAVY_FRAMES;
}

void idling_on_turn(struct idling *i, uint32_t n_frames, struct mono_time begun)
{
	end_step(i, begun);
	weigh_traffic(i, n_frames, begun);
	if (n_frames > 0 && i->is_in_gap)
		i->was_gap_short = mono_elapsed_us(i->gap_begun, begun) < IDLING_YIELDS_US;
	if (n_frames == 0 && !i->is_in_gap) {
		i->gap_begun = begun;
		i->n_naps = 0;
	}
	i->is_in_gap = n_frames == 0;
}

static enum idling_step choose_step(const struct idling *i, struct mono_time now)
{
	if (!i->is_in_gap)
		return IDLING_POLL;
	if (i->is_heavy)
		return i->n_naps < IDLING_NAPS && has_allowance(i->naps_repaid, now) ? IDLING_NAP : IDLING_SLEEP;
	if (i->never_yields)
		return IDLING_SLEEP;
	const bool is_frame_near = i->was_gap_short && mono_elapsed_us(i->gap_begun, now) < IDLING_YIELDS_US;
	return is_frame_near && has_allowance(i->yields_repaid, now) ? IDLING_YIELD : IDLING_SLEEP;
}

enum idling_step idling_take_step(struct idling *i)
{
	i->step = choose_step(i, i->stepped);
	i->n_naps += i->step == IDLING_NAP;
	return i->step;
}
