#include "manager/core/clock/site_clock.h"

static uint64_t distance_us(int64_t a, int64_t b)
{
	return a > b ? (uint64_t)a - (uint64_t)b : (uint64_t)b - (uint64_t)a;
}

static bool agree(int64_t a, int64_t b)
{
	return distance_us(a, b) < SITE_CLOCK_TOLERANCE_US;
}

static bool shows_less_than(int64_t offset_us, struct mono_time now, uint64_t time_us)
{
	return (uint64_t)offset_us + now.us + SITE_CLOCK_TOLERANCE_US < time_us;
}

static bool is_provably_behind(const struct site_clock *c, int64_t offset_us, struct mono_time now)
{
	return shows_less_than(offset_us, now, c->passed_us);
}

void site_clock_init(struct site_clock *c, struct mono_time now, int64_t wall_us, uint64_t signed_us)
{
	*c = (struct site_clock){ .wall_us = wall_us,
		                      .steady_us = wall_us,
		                      .site_us = wall_us,
		                      .former_steady_us = wall_us,
		                      .started = now,
		                      .signed_us = signed_us };
}

void site_clock_note_passed(struct site_clock *c, uint64_t time_us)
{
	if (time_us > c->passed_us)
		c->passed_us = time_us;
}

// ---- the other managers' clocks, the oldest reading first ----

void site_clock_forget_reading(struct site_clock *c, uint64_t manager_id)
{
	uint32_t n_kept = 0;
	for (uint32_t i = 0; i < c->n_readings; i++)
		if (c->readings[i].manager_id != manager_id)
			c->readings[n_kept++] = c->readings[i];
	c->n_readings = n_kept;
}

void site_clock_note_reading(struct site_clock *c, const struct clock_reading *reading)
{
	site_clock_forget_reading(c, reading->manager_id);
	if (c->n_readings == REPLICAS_MAX)
		site_clock_forget_reading(c, c->readings[0].manager_id);
	c->readings[c->n_readings++] = *reading;
}

static uint32_t count_agreeing(const struct site_clock *c, int64_t offset_us)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < c->n_readings; i++)
		n += agree(c->readings[i].offset_us, offset_us);
	return n;
}

// ---- the steady clock ----

// Is there evidence that the wall clock was wrong before its jump, and not after it?
static bool is_correction(const struct site_clock *c, struct mono_time now)
{
	if (now.us < SITE_CLOCK_BOOT_US)
		return true;
	if (count_agreeing(c, c->wall_us) > count_agreeing(c, c->steady_us))
		return true;
	if (agree(c->wall_us, c->former_steady_us))
		return true;
	if (is_provably_behind(c, c->steady_us, now) && !is_provably_behind(c, c->wall_us, now))
		return true;
	// A manager that starts alone must believe its clock, because the site may really have been off for months.
	const bool is_fresh = mono_elapsed_us(c->started, now) < SITE_CLOCK_HOLD_US;
	return is_fresh && c->wall_us < c->steady_us && !shows_less_than(c->wall_us, now, c->signed_us);
}

// A small jump can do only small harm, so it need not last longer than its own size.
static bool has_jump_lasted(const struct site_clock *c, struct mono_time now)
{
	const uint64_t lasted_us = mono_elapsed_us(c->jumped, now);
	return lasted_us >= SITE_CLOCK_HOLD_US || lasted_us >= distance_us(c->wall_us, c->steady_us);
}

static void follow_wall_clock(struct site_clock *c, struct mono_time now, int64_t wall_us)
{
	if (!agree(wall_us, c->wall_us)) {
		c->jumped = now;
		c->n_jumps++;
	}
	c->wall_us = wall_us;
	if (agree(wall_us, c->steady_us)) {
		c->steady_us = wall_us;
	} else if (is_correction(c, now)) {
		c->former_steady_us = wall_us; // a return to the wrong time is no correction
		c->steady_us = wall_us;
	} else if (has_jump_lasted(c, now)) {
		c->former_steady_us = c->steady_us;
		c->steady_us = wall_us;
	}
}

void site_clock_confirm_wall(struct site_clock *c, uint64_t manager_id, struct mono_time now)
{
	site_clock_note_reading(c, &(struct clock_reading){ manager_id, c->wall_us, now });
	c->steady_us = c->wall_us;
}

// ---- the site's time ----

// An even number of clocks has two medians. The earlier one is the safer guess, because nothing brings back what has
// expired. The later one wins only with evidence, and *ret_has_evidence says so.
static int64_t find_median(const struct site_clock *c, struct mono_time now, bool *ret_has_evidence)
{
	int64_t sorted[REPLICAS_MAX + 1] = { c->steady_us };
	for (uint32_t i = 0; i < c->n_readings; i++) {
		uint32_t k = i + 1;
		for (; k > 0 && sorted[k - 1] > c->readings[i].offset_us; k--)
			sorted[k] = sorted[k - 1];
		sorted[k] = c->readings[i].offset_us;
	}
	const int64_t earlier_us = sorted[c->n_readings / 2];
	const int64_t later_us = sorted[(c->n_readings + 1) / 2];
	const bool is_established = c->is_confirmed && agree(later_us, c->site_us);
	const bool is_only_possible = is_provably_behind(c, earlier_us, now) && !is_provably_behind(c, later_us, now);
	*ret_has_evidence = is_established || is_only_possible;
	return *ret_has_evidence ? later_us : earlier_us;
}

void site_clock_step(struct site_clock *c, struct mono_time now, int64_t wall_us)
{
	while (c->n_readings > 0 && mono_elapsed_us(c->readings[0].taken, now) >= SITE_CLOCK_HOLD_US)
		site_clock_forget_reading(c, c->readings[0].manager_id);
	follow_wall_clock(c, now, wall_us);

	bool has_evidence;
	const int64_t median_us = find_median(c, now, &has_evidence);
	const bool is_own_right = agree(median_us, c->steady_us);
	const int64_t site_us = is_own_right ? c->steady_us : median_us; // its own clock has no error of measurement
	if (!agree(site_us, c->site_us)) {
		c->n_steps++;
		c->is_confirmed = false;
	}
	c->site_us = site_us;
	c->is_confirmed |= has_evidence || count_agreeing(c, median_us) + is_own_right >= 2;
}
