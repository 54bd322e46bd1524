#include "mux/core/segment/claims.h"

#include <stdcountof.h>

#include "common/packet/ethernet.h"

static const struct mono_time never = { UINT64_MAX };

// The pauses after the announcements of a series. Some neighbors ignore a change within 1 s of the last one.
static const uint32_t pauses_us[] = { 150000, 1100000, CLAIM_REFRESH_US };
enum { LAST_PAUSE = countof(pauses_us) - 1 };

// The pauses between the probes of a new VIP. With the wait after the last one, its probation lasts 30 s.
static const uint32_t probe_pauses_us[] = { 1000000, 1000000, 3000000, 5000000, 10000000, 8000000 };
enum { PROBATION_PROBES = countof(probe_pauses_us) + 1 };

void claims_init(struct claims *c, struct election *e, struct mono_time now)
{
	c->election = e;
	token_bucket_init(&c->pace, CLAIM_FRAMES_PER_S, CLAIM_BURST, now);
}

bool claims_set(struct claims *c, uint32_t slot, const struct ip_addr *vip, bool is_new)
{
	struct claim *claim = &c->items[slot];
	if (vip == nullptr ? claim->generation == 0 : ip_addr_equal(&claim->vip, vip))
		return false;
	c->n -= claim->generation != 0;
	c->digest -= claim->hash;
	c->has_new_ranks = true;
	c->has_new_priorities |= claim->service.weight != 0 || claim->service.is_barred;
	*claim = (struct claim){};
	if (vip == nullptr)
		return true;
	*claim = (struct claim){ .vip = *vip, .hash = election_hash(vip), .is_new = is_new };
	claim->generation = c->election->generation + 1;
	claim->probing_ends = claim->probation_ends = never;
	claim->tenure = TENURE_FRESH;
	c->n++;
	c->digest += claim->hash;
	c->n_high = slot < c->n_high ? c->n_high : slot + 1;
	c->due = mono_from_us(0);
	return true;
}

void claims_set_service(struct claims *c, uint32_t slot, struct vip_service service)
{
	struct claim *claim = &c->items[slot];
	const struct vip_service *old = &claim->service;
	if (claim->generation == 0)
		return;
	const bool has_moved = old->absent_servers != service.absent_servers;
	c->has_new_ranks |= has_moved || old->shortfall != service.shortfall;
	c->has_new_priorities |= has_moved || old->placement != service.placement || old->weight != service.weight ||
	                         old->is_barred != service.is_barred;
	c->has_holders |= service.stays_at_holder;
	claim->service = service;
}

// A yielded VIP keeps the time at which it is to be handed back.
static void begin_series(struct claim *claim)
{
	claim->n_announced = 0;
	if (!claim_is_yielded(claim))
		claim->announce_at = mono_from_us(0);
}

void claims_set_links(struct claims *c, uint32_t slot, uint32_t links, uint32_t changed)
{
	struct claim *claim = &c->items[slot];
	const bool has_new_neighbors = (links & (changed | ~claim->links)) != 0;
	if (claim->generation == 0)
		return;
	claim->links = links;
	if (!has_new_neighbors)
		return;
	begin_series(claim);
	claim->probe_at = c->due = mono_from_us(0);
}

enum hold claim_find_hold(const struct claim *claim, const struct election *e)
{
	if (claim->service.is_barred)
		return HOLD_NONE;
	if (claim->role != CLAIM_NO_ROLE)
		return claim->role >= CLAIM_MUTED ? HOLD_FULL : HOLD_NONE;
	if (claim->is_local && e->level != HELLO_OUT)
		return HOLD_FULL;
	return claim->state == CLAIM_KEPT ? HOLD_NONE : election_hold(e, claim_for_election(claim));
}

void claim_set_role(struct claim *claim, struct election *e, enum claim_role role)
{
	if (claim->role == role)
		return;
	if (claim->role == CLAIM_MUTED)
		begin_series(claim);
	claim->role = (uint8_t)role;
	e->recount_from = 0;
}

void claim_set_local(struct claim *claim, struct election *e, bool is_local)
{
	if (claim->is_local == is_local)
		return;
	claim->is_local = is_local;
	begin_series(claim);
	e->recount_from = 0;
}

void claims_follow(struct claims *c, struct mono_time now)
{
	struct election *e = c->election;
	if (e->recount_from == UINT64_MAX)
		return;
	for (struct claim *claim = c->items; claim < c->items + c->n_high; claim++) {
		if (claim->generation == 0 || claim->generation < e->recount_from)
			continue;
		const enum hold hold = claim_find_hold(claim, e);
		if (hold != claim->hold)
			claim->debt = hold == HOLD_FULL ? OWES_TAKEOVER : OWES_NOTHING;
		if (hold != claim->hold || e->are_caches_dirty)
			begin_series(claim);
		const bool has_other_holder = hold == HOLD_NONE && e->level != HELLO_OUT && claim->role != CLAIM_UNDECIDED;
		if (has_other_holder && claim->is_new) // neighbors may learn that holder, so a takeover must not wait
			claim->probing_ends = mono_earlier(claim->probing_ends, now);
		claim->hold = (uint8_t)hold;
	}
	c->due = now;
	e->recount_from = UINT64_MAX;
	e->are_caches_dirty = false;
}

uint32_t claims_count_held(const struct claims *c)
{
	uint32_t n = 0;
	for (uint32_t slot = 0; slot < c->n_high; slot++)
		n += claim_is_held(&c->items[slot]);
	return n;
}

uint32_t claims_count_unserved(const struct claims *c)
{
	uint32_t n = 0;
	for (uint32_t slot = 0; slot < c->n_high; slot++)
		n += c->items[slot].service.shortfall != SHORTFALL_NONE;
	return n;
}

// ---- the state ----

enum claim_event { FOREIGN_HEARD, FOREIGN_HEARD_AGAIN, KEEPER_HEARD, MUX_ASSERTED, NOBODY_ANSWERED };

static bool is_on_probation(const struct claim *claim, struct mono_time now)
{
	return mono_is_before(now, claim->probation_ends);
}

// Puts a yielded VIP on probation again, since its owner may only be dozing.
static void restart_probation(struct claim *claim, struct mono_time now)
{
	claim->probation_ends = never;
	claim->is_announced = false;
	if (claim->state == CLAIM_YIELDED) { // the unanswered probes were a whole trial
		claim->is_new = true;
		claim->n_probes = CLAIM_PROBE_NUM;
		claim->probing_ends = mono_earlier(claim->probing_ends, now);
		return;
	}
	claim->n_probes = 0;
	if (claim_is_probing(claim, now))
		claim->probing_ends = never;
}

// Changes the claim's state as the event demands, and starts what the new state begins with.
static void advance(struct claims *c, struct claim *claim, enum claim_event event, struct mono_time now)
{
	const enum claim_state before = claim->state;
	const bool is_conflict = claim_has_conflict(claim) || event == FOREIGN_HEARD_AGAIN;
	const bool was_yielded = claim_is_yielded(claim);
	switch (event) {
	case FOREIGN_HEARD:
	case FOREIGN_HEARD_AGAIN:
		if (was_yielded || is_on_probation(claim, now))
			claim->state = is_conflict ? CLAIM_YIELDED : CLAIM_YIELDING;
		else
			claim->state = is_conflict ? CLAIM_CONFLICT : CLAIM_SUSPECTED;
		if (claim_is_yielded(claim) && before != CLAIM_YIELDED) // another mux has time to assert the VIP
			claim->announce_at = mono_add_us(now, 2 * CLAIM_SHORT_PROBING_US);
		return;
	case MUX_ASSERTED:
		if (!was_yielded)
			return;
		claim->state = is_conflict ? CLAIM_CONFLICT : CLAIM_SUSPECTED;
		claim->probing_ends = mono_earlier(claim->probing_ends, now);
		claim->probation_ends = c->due = now;
		break;
	case KEEPER_HEARD:
		if (before == CLAIM_KEPT)
			return;
		claim->state = CLAIM_KEPT;
		claim->probing_ends = mono_earlier(claim->probing_ends, now);
		break;
	case NOBODY_ANSWERED:
		if (was_yielded)
			restart_probation(claim, now);
		claim->state = CLAIM_ALONE;
		break;
	}
	begin_series(claim);
	if (before == CLAIM_KEPT || claim->state == CLAIM_KEPT) {
		claim->debt = OWES_NOTHING;
		c->election->recount_from = 0;
	}
}

static uint32_t reprobe_us(const struct claim *claim)
{
	return claim_has_conflict(claim) ? CLAIM_REPROBE_US : CLAIM_SHORT_PROBING_US;
}

// Returns true if the machine was also heard before one of our probes.
static bool is_heard_again(const struct claim *claim, const struct mac *mac, struct mono_time now)
{
	if (claim->state != CLAIM_ALONE)
		return claim->n_unanswered > 0;
	return is_on_probation(claim, now) && mac_equal(&claim->other, mac);
}

void claims_on_foreign(struct claims *c, struct claim *claim, const struct mac *mac, struct mono_time now)
{
	if (claim->state == CLAIM_KEPT) // the keeper's mux deals with it
		return;
	advance(c, claim, is_heard_again(claim, mac, now) ? FOREIGN_HEARD_AGAIN : FOREIGN_HEARD, now);
	claim->other = *mac;
	claim->n_unanswered = 0;
	claim->probe_at = mono_earlier(claim->probe_at, mono_add_us(now, reprobe_us(claim)));
	c->due = mono_earlier(c->due, mono_earlier(claim->probe_at, mono_add_us(now, CLAIM_SHORT_PROBING_US)));
}

void claims_on_keeper(struct claims *c, struct claim *claim, const struct mac *mac, bool is_announcement,
                      struct mono_time now)
{
	if (!is_announcement && claim->state != CLAIM_KEPT && !is_on_probation(claim, now))
		return;
	if (claim_is_yielded(claim) && !mac_equal(&claim->other, mac)) // a keeper passes for foreign until its first hello
		return;
	advance(c, claim, KEEPER_HEARD, now);
	claim->other = *mac;
	claim->n_unanswered = 0;
	claim->probe_at = mono_add_us(now, CLAIM_POLL_US);
}

// A draining mux still holds its VIPs when its successor announces them.
static bool needs_assertion(const struct claims *c, const struct claim *claim, enum claim_frame frame,
                            struct mono_time now)
{
	if (frame == CLAIM_ANNOUNCEMENT)
		return claim->hold == HOLD_FULL && (c->election->level == HELLO_SERVING || claim->service.stays_at_holder);
	return frame == CLAIM_YIELDED_PROBE && claim->is_announced && !is_on_probation(claim, now);
}

// Learns that a peer has the VIP, which the digests do not show if the two muxes' configurations have diverged.
static void note_announcer(struct election *e, struct claim *claim, const struct election_peer *p)
{
	const struct election_vip vip = claim_for_election(claim);
	if (p == nullptr || election_peer_has(p, vip) || !election_outranks(e, p, vip))
		return;
	claim->announcer = election_identify(p);
	e->recount_from = 0;
}

void claims_on_mux(struct claims *c, struct claim *claim, enum claim_frame frame, const struct election_peer *sender,
                   struct mono_time now)
{
	if (frame == CLAIM_ASSERTION)
		advance(c, claim, MUX_ASSERTED, now);
	if (frame == CLAIM_PROBE || claim_is_yielded(claim))
		return;
	note_announcer(c->election, claim, sender);
	claim->is_announced |= frame != CLAIM_YIELDED_PROBE;
	if (claim->debt == OWES_NOTHING && !claim_is_probing(claim, now) && needs_assertion(c, claim, frame, now)) {
		claim->debt = OWES_ASSERTION;
		c->due = mono_earlier(c->due, mono_add_us(now, CLAIM_PAUSE_US));
	}
}

// ---- the schedule ----

static struct mono_time announcement_due(const struct claim *claim)
{
	if (claim_is_yielded(claim))
		return claim->state == CLAIM_YIELDED && claim->has_spoken ? claim->announce_at : never;
	if (claim->role == CLAIM_MUTED || (claim->state == CLAIM_KEPT && !claim->is_local))
		return never;
	if (claim->debt == OWES_ASSERTION)
		return mono_from_us(0);
	if (claim->is_local && claim->n_announced == LAST_PAUSE) // the kernel would log each one as a conflict
		return never;
	return claim->hold == HOLD_FULL ? mono_later(claim->announce_at, claim->probing_ends) : never;
}

static bool has_probes_left(const struct claim *claim)
{
	return claim->probation_ends.us == never.us;
}

// Every mux probes during the probation, because an owner answers only the mux that asks.
static struct mono_time probe_due(const struct claim *claim)
{
	if (claim->state != CLAIM_ALONE)
		return claim->probe_at;
	const bool probes = !claim->service.is_barred && (has_probes_left(claim) || claim->hold == HOLD_FULL);
	return probes ? claim->probe_at : never;
}

static struct claim_action announce(struct claim *claim, struct mono_time now)
{
	const enum claim_debt debt = claim->debt;
	claim->has_spoken = !claim_is_yielded(claim);
	if (claim_is_yielded(claim))
		return (struct claim_action){ claim->vip, claim->links, CLAIM_ANNOUNCEMENT, &claim->other };
	claim->debt = OWES_NOTHING;
	if (debt == OWES_ASSERTION)
		return (struct claim_action){ claim->vip, claim->links, .frame = CLAIM_ASSERTION };
	claim->is_announced = true;
	claim->announce_at = mono_add_us(now, pauses_us[claim->n_announced]);
	if (claim->n_announced < LAST_PAUSE)
		claim->n_announced++;
	return (struct claim_action){ claim->vip, claim->links, .frame = CLAIM_ANNOUNCEMENT };
}

// Counts a probe of the probation, and returns the pause after it. The clocks start with the frames, which are paced.
static uint32_t count_probe(struct claim *claim, struct mono_time now)
{
	const struct mono_time answered_by = mono_add_us(now, CLAIM_ANNOUNCE_WAIT_US);
	claim->n_probes++;
	if (claim->n_probes == CLAIM_PROBE_NUM)
		claim->probing_ends = mono_earlier(claim->probing_ends, answered_by);
	if (claim->n_probes < (claim->is_new ? PROBATION_PROBES : CLAIM_PROBE_NUM))
		return probe_pauses_us[claim->n_probes - 1];
	claim->probation_ends = answered_by;
	return CLAIM_REFRESH_US;
}

static struct claim_action probe(struct claims *c, struct claim *claim, struct mono_time now)
{
	uint32_t pause_us = CLAIM_REFRESH_US;
	if (claim->state != CLAIM_ALONE && ++claim->n_unanswered > CLAIM_UNANSWERED_MAX)
		advance(c, claim, NOBODY_ANSWERED, now);
	if (!claim->is_new)
		claim->probing_ends = mono_earlier(claim->probing_ends, mono_add_us(now, CLAIM_SHORT_PROBING_US));
	if (claim->state != CLAIM_ALONE)
		pause_us = reprobe_us(claim);
	else if (has_probes_left(claim))
		pause_us = count_probe(claim, now);
	claim->probe_at = mono_add_us(now, pause_us);
	return (struct claim_action){ claim->vip, claim->links, claim_is_yielded(claim) ? CLAIM_YIELDED_PROBE : CLAIM_PROBE,
		                          claim->state == CLAIM_KEPT ? &claim->other : nullptr };
}

uint32_t claims_step(struct claims *c, struct mono_time now, struct claim_action *actions, uint32_t n_max)
{
	uint32_t n = 0;
	struct mono_time due = never;
	if (mono_is_before(now, c->due))
		return 0;
	for (struct claim *claim = c->items; claim < c->items + c->n_high && n < n_max && token_bucket_has(&c->pace, now);
	     claim++)
		if (claim->debt == OWES_TAKEOVER && !mono_is_before(now, announcement_due(claim)) &&
		    token_bucket_take(&c->pace, now))
			actions[n++] = announce(claim, now);
	for (uint32_t i = 0; i < c->n_high; i++, c->cursor = (c->cursor + 1) % c->n_high) {
		struct claim *claim = &c->items[c->cursor];
		const bool announces = !mono_is_before(now, announcement_due(claim));
		if (announces || !mono_is_before(now, probe_due(claim))) {
			if (n == n_max || !token_bucket_take(&c->pace, now)) {
				due = now;
				break;
			}
			actions[n++] = announces ? announce(claim, now) : probe(c, claim, now);
		}
		due = mono_earlier(due, mono_earlier(announcement_due(claim), probe_due(claim)));
	}
	c->due = mono_later(due, mono_add_us(now, CLAIM_PAUSE_US));
	return n;
}
