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

struct addr_ref history_dip_of(struct mux_worker *w, const struct vip_entry *e, uint32_t owner, uint64_t hash)
{
	struct addr_ref dip = vip_entry_dip(e, owner);
	if ((owner & BUCKET_HAD_OTHERS) == 0)
		return dip;
	w->counters.history_packets++;
	if (w->pins == NULL)
		return dip;
	struct pin_set *s = pins_set_of(w->pins, hash);
	const uint32_t way = pin_set_lookup(s, hash);
	const enum pin_outcome outcome = way == PIN_WAYS ? PIN_NONE : history_follow_pin(e, s, way, &dip);
	w->counters.pin_hits += outcome == PIN_HIT;
	w->counters.pins_passed += outcome == PIN_PASSED;
	return dip;
}

static bool send_by_pin(struct mux_worker *w, struct mux_frame *f, const struct vip_entry *e, uint32_t owner,
                        uint64_t hash, uint32_t inner_bytes)
{
	const uint64_t n_passed = w->counters.pins_passed;
	if (!encapsulate(w, f, history_dip_of(w, e, owner, hash), hash, inner_bytes))
		return false;
	if (__builtin_expect(w->counters.pins_passed != n_passed, 0))
		encap_set_mark(f->data + ETH_BYTES, ENCAP_PASSED_PIN);
	return true;
}

bool history_send(struct mux_worker *w, struct mux_frame *f, const struct vip_entry *e, uint32_t owner, uint64_t hash,
                  uint32_t inner_bytes)
{
	if ((owner & BUCKET_HAD_OTHERS) != 0)
		return send_by_pin(w, f, e, owner, hash, inner_bytes);
	return encapsulate(w, f, vip_entry_dip(e, owner), hash, inner_bytes);
}
