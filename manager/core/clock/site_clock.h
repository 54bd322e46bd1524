// The site's time, as one manager sees it. A manager signs, expires and stamps by this time, and never by its machine's
// wall clock (docs/adr/028-site-time.md). Two filters lie between them:
//
//   wall clock --> steady clock --> site's time
//                  ignores a jump   the median of all managers' steady clocks
//                  until it lasts
//
// Each clock is kept as its offset: the microseconds since 1970 minus the machine's uptime. The offset of a clock that
// merely runs is constant, so a jump is a change of the offset, and a reading of another manager's clock does not age.
// Pure. `now` is the uptime, including any time in suspension.
#pragma once

#include "common/base/mono.h"
#include "common/model/lineage.h"

#define SITE_CLOCK_TOLERANCE_US 2000000 // clocks that are closer than this agree
#define SITE_CLOCK_HOLD_US (3600 * 1000000ull) // the longest that a jump is ignored, and that a reading counts
#define SITE_CLOCK_BOOT_US (300 * 1000000ull) // in this time after a boot, a jump is NTP's first answer

struct clock_reading {
	uint64_t manager_id;
	int64_t offset_us; // of its steady clock
	struct mono_time taken;
};

struct site_clock {
	int64_t wall_us; // the three offsets
	int64_t steady_us;
	int64_t site_us;
	int64_t former_steady_us; // before the last jump that the steady clock has followed
	struct mono_time started;
	struct mono_time jumped; // when the wall clock last did
	uint64_t signed_us; // since 1970: when the certificate was signed with which the manager started
	uint64_t passed_us; // since 1970: a time that has certainly passed
	bool is_confirmed; // the site's time rests on more than one clock's word
	uint32_t n_readings;
	struct clock_reading readings[REPLICAS_MAX];
	uint64_t n_jumps; // of the wall clock
	uint64_t n_steps; // of the site's time
};

void site_clock_init(struct site_clock *c, struct mono_time now, int64_t wall_us, uint64_t signed_us);

// Records a time that has certainly passed. This takes effect with the next site_clock_step.
void site_clock_note_passed(struct site_clock *c, uint64_t time_us);
// Stores a reading of another manager's clock, which takes effect with the next site_clock_step. It replaces that
// manager's last reading or, if the table is full, the oldest of all.
void site_clock_note_reading(struct site_clock *c, const struct clock_reading *reading);
// Drops the reading of this manager's clock. This takes effect with the next site_clock_step.
void site_clock_forget_reading(struct site_clock *c, uint64_t manager_id);

// Sets the steady clock to this machine's wall clock, and records that time as the other manager's reading. Call it
// when that manager already uses the wall clock's time, so that a jump needs no further proof.
void site_clock_confirm_wall(struct site_clock *c, uint64_t manager_id, struct mono_time now);

// Updates the steady clock and the site's time from the wall clock's present offset and the stored readings.
void site_clock_step(struct site_clock *c, struct mono_time now, int64_t wall_us);
