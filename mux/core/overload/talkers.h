// The VIPs with the most packets at this mux: rates over the last second and the last ten, from exact counters.
//
// The counters are noted each second; a rate is what came since the newest note that is half a second old, or since the oldest.
// Memory: 272 bytes for each VIP that has a slot. Threads: the control thread, which reads what the workers count.
#pragma once

#include "common/base/mono.h"
#include "common/model/load.h"
#include "mux/core/counters.h"

#define TALKER_NOTES 11
#define TALKER_NOTE_US 1000000
#define TALKER_AGE_MIN_US 500000

struct talker_note {
	uint64_t packets; // offered: whatever became of them
	uint64_t bytes;
};

struct talker {
	struct talker_note notes[TALKER_NOTES];
	struct vip_refused refused[2]; // of the last two
	uint64_t foreign_packets; // that earlier VIPs of the slot had
	uint64_t foreign_over_limits;
	uint64_t foreign_denied;
	struct mono_time limited; // the last note that found new drops by its limits
};

struct talkers {
	uint32_t n_notes; // taken; the i-th is in place i % TALKER_NOTES
	struct mono_time times[TALKER_NOTES];
	struct talker items[VIP_SLOTS_MAX];
};

// Notes what is counted, each TALKER_NOTE_US. `t` is zeroed at the beginning.
void talkers_note(struct talkers *t, const struct vip_counts *vips, const struct vip_slots *slots,
                  struct mono_time now);

// The slot is another VIP's from now on.
void talkers_begin_vip(struct talkers *t, const struct vip_counts *vips, uint32_t slot);

enum talker_order {
	TALKERS_BY_PACKETS,
	TALKERS_BY_EXCESS, // what was dropped above their fair share; then by packets
};

// Up to `max` of them that have any packets, the first of the order first; how many. ret_slots: their slots. share_pps and sources stay
// for the caller to fill in.
uint32_t talkers_list(const struct talkers *t, const struct vip_counts *vips, const struct vip_slots *slots,
                      struct mono_time now, enum talker_order order, uint32_t max, struct vip_load *ret_loads,
                      uint32_t *ret_slots);

// Lists up to UNUSED_VIPS_MAX VIPs from `from` on that have had no packet. Returns their number, plus 1 if there are more.
// It leaves out the VIPs that no client reaches through a mux: those with SNAT only, and direct ones.
uint32_t talkers_list_unused(const struct talkers *t, const struct vip_counts *vips, const struct vip_slots *slots,
                             const struct store *store, const struct ip_addr *from, struct ip_addr *ret_unused);

// All but has_more_unused.
struct vip_arrivals talkers_arrivals(const struct talkers *t, const struct vip_counts *vips,
                                     const struct vip_slots *slots, const struct ip_addr *vip, struct mono_time now);
