// The way by the pins: of packets whose bucket had other owners, which may still have the flow.
//
// Such a packet goes to the DIP that its flow is pinned to, and to the present owner of its bucket when it is not (mux/core/pins/pins.h).
// A pin to a DIP that cannot answer counts as none: its host is silent or dead, its VM is attached nowhere, or no generation has it any more. The
// outer header says so then (ENCAP_PASSED_PIN), so that whoever knows the flow pins it anew, on all muxes: the old pin would count again
// once that DIP is back, while the client may have connected again to another one.
// In an unsettled endpoint (mux/core/tables/stand_ins.h), a SYN takes its pin along to the bucket's owner. Otherwise a client
// that reuses its ports would stay with a stand-in for ever.
// The burst and one packet at a time do the same. Threads: the worker.
#pragma once

#include "mux/core/path/encapsulate.h"

// Looks for the DIP of a pin whose hint is wrong, and corrects the hint.
enum pin_outcome history_repair_hint(const struct vip_entry *e, struct pin_set *s, uint32_t way);

// Follows the pin that pin_set_lookup has found. Writes ret_dip only on PIN_HIT, and counts nothing.
static inline enum pin_outcome history_follow_pin(const struct vip_entry *e, struct pin_set *s, uint32_t way,
                                                  struct addr_ref *ret_dip)
{
	if (__builtin_expect(!vip_entry_has_dip_at(e, s->dips[way], s->hints[way]), 0)) {
		const enum pin_outcome outcome = history_repair_hint(e, s, way);
		if (outcome != PIN_HIT)
			return outcome;
	}
	pin_set_touch(s, way);
	*ret_dip = s->dips[way];
	return PIN_HIT;
}

static inline uint16_t history_mark(const struct vip_entry *e, uint32_t owner, enum pin_outcome outcome)
{
	return bucket_mark(e->dips->mark, owner / 2 >= e->dips->n, outcome);
}

struct history_way {
	struct addr_ref dip;
	uint16_t mark;
};

// To the owner of a flow's bucket (vip_entry_owner); where that had other owners, first of all to the DIP that the flow is pinned to.
struct history_way history_way_of(struct mux_worker *w, const struct vip_entry *e, uint32_t owner, uint64_t hash);

// Sends it there. False: see encapsulate.
bool history_send(struct mux_worker *w, struct mux_frame *f, const struct parsed *p, const struct vip_entry *e,
                  uint32_t owner, uint64_t hash);
