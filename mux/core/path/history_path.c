#include "mux/core/path/history_path.h"

// A pin to a DIP that cannot answer stays until the flow is pinned anew, so that all packets until then say so.
enum pin_outcome history_repair_hint(const struct vip_entry *e, struct pin_set *s, uint32_t way)
{
	if (addr_ref_is_none(s->dips[way])) // it is free
		return PIN_NONE;
	const uint32_t at = vip_entry_lookup_dip(e, s->dips[way]);
	if (at == NOT_A_DIP)
		return PIN_PASSED;
	s->hints[way] = (uint16_t)at;
	return PIN_HIT;
}

struct history_way history_way_of(struct mux_worker *w, const struct vip_entry *e, uint32_t owner, uint64_t hash)
{
	struct history_way way = { .dip = vip_entry_dip(e, owner) };
	if ((owner & BUCKET_HAD_OTHERS) == 0)
		return way;
	w->counters.history_packets++;
	struct pin_set *s = w->pins != NULL ? pins_set_of(w->pins, hash) : NULL;
	const uint32_t at = s != NULL ? pin_set_lookup(s, hash) : PIN_WAYS;
	const enum pin_outcome outcome = at == PIN_WAYS ? PIN_NONE : history_follow_pin(e, s, at, &way.dip);
	w->counters.pin_hits += outcome == PIN_HIT;
	w->counters.pins_passed += outcome == PIN_PASSED;
	way.mark = history_mark(e, owner, outcome);
	return way;
}

// If the SYN was forged, the connection's next packet is searched for, and pins it again.
static void move_pin(struct mux_worker *w, const struct vip_entry *e, uint32_t owner, uint64_t hash)
{
	struct pin_set *s = pins_set_of(w->pins, hash);
	const uint32_t way = pin_set_lookup(s, hash);
	if (way != PIN_WAYS && !addr_ref_is_none(s->dips[way]))
		s->dips[way] = vip_entry_dip(e, owner);
}

static bool send_by_pin(struct mux_worker *w, struct mux_frame *f, const struct parsed *p, const struct vip_entry *e,
                        uint32_t owner, uint64_t hash)
{
	if ((e->traits & ENDPOINT_MOVES_PINS) != 0 && w->pins != NULL && tcp_is_syn(p->tcp_flags))
		move_pin(w, e, owner, hash);
	const struct history_way way = history_way_of(w, e, owner, hash);
	if (!encapsulate(w, f, way.dip, hash, p->l3_bytes))
		return false;
	if (__builtin_expect(way.mark != 0, 0))
		encap_set_mark(f->data + ETH_BYTES, way.mark);
	return true;
}

bool history_send(struct mux_worker *w, struct mux_frame *f, const struct parsed *p, const struct vip_entry *e,
                  uint32_t owner, uint64_t hash)
{
	if ((owner & BUCKET_HAD_OTHERS) != 0)
		return send_by_pin(w, f, p, e, owner, hash);
	return encapsulate(w, f, vip_entry_dip(e, owner), hash, p->l3_bytes);
}
