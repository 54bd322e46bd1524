#include "mux/core/segment/claims.h"

static const struct mono_time never = { UINT64_MAX };

// The pauses after the announcements of a series. Some neighbors ignore a change within 1 s of the last one.
static const uint32_t pauses_us[] = { 150000, 1100000, CLAIM_REFRESH_US };
enum { LAST_PAUSE = sizeof pauses_us / sizeof *pauses_us - 1 };

static struct mono_time earlier(struct mono_time a, struct mono_time b)
{
	return mono_is_before(a, b) ? a : b;
}

static struct mono_time later(struct mono_time a, struct mono_time b)
{
	return mono_is_before(a, b) ? b : a;
}

void claims_init(struct claims *c, struct mono_time now)
{
	token_bucket_init(&c->pace, CLAIM_FRAMES_PER_S, CLAIM_BURST, now);
}

bool claims_set(struct claims *c, uint32_t slot, const struct ip_addr *vip, uint64_t edition)
{
	struct claim *claim = &c->items[slot];
	if (vip == NULL ? claim->edition == 0 : ip_addr_equal(&claim->vip, vip))
		return false;
	c->n -= claim->edition != 0;
	c->digest -= claim->hash;
	*claim = (struct claim){ 0 };
	if (vip == NULL)
		return true;
	*claim = (struct claim){ .vip = *vip, .hash = election_hash(vip), .edition = edition, .trial_ends = never };
	c->n++;
	c->digest += claim->hash;
	c->n_high = slot < c->n_high ? c->n_high : slot + 1;
	c->due = mono_from_us(0);
	return true;
}

static void begin_series(struct claim *claim)
{
	claim->n_announced = 0;
	claim->announce_at = mono_from_us(0);
}

void claims_follow(struct claims *c, struct election *e, struct mono_time now)
{
	if (e->recount_from == UINT64_MAX)
		return;
	for (struct claim *claim = c->items; claim < c->items + c->n_high; claim++) {
		if (claim->edition == 0 || claim->edition < e->recount_from)
			continue;
		const enum hold hold = election_hold(e, claim->hash, claim->edition);
		if (hold != claim->hold) {
			claim->is_urgent = hold == HOLD_FULL;
			claim->owes_assertion = false;
		}
		if (hold != claim->hold || e->doubts_caches)
			begin_series(claim);
		claim->hold = (uint8_t)hold;
	}
	c->due = now;
	e->recount_from = UINT64_MAX;
	e->doubts_caches = false;
}

uint32_t claims_count_held(const struct claims *c)
{
	uint32_t n = 0;
	for (uint32_t slot = 0; slot < c->n_high; slot++)
		n += claim_is_held(&c->items[slot]);
	return n;
}

// ---- foreign machines ----

// A single answer may come from an as_is server whose agent has learned of the VIP a moment after us.
static uint32_t reprobe_us(const struct claim *claim)
{
	return claim->is_conflict ? CLAIM_REPROBE_US : CLAIM_TRIAL_US;
}

void claims_on_foreign(struct claims *c, uint32_t slot, const struct mac *mac, struct mono_time now)
{
	struct claim *claim = &c->items[slot];
	claim->is_conflict |= claim->has_foreign && claim->n_unanswered > 0;
	claim->has_foreign = true;
	claim->foreign = *mac;
	claim->n_unanswered = 0;
	claim->is_yielded |= mono_is_before(now, claim->trial_ends);
	claim->probe_at = earlier(claim->probe_at, mono_add_us(now, reprobe_us(claim)));
	c->due = earlier(c->due, claim->probe_at);
}

static void end_conflict(struct claim *claim)
{
	claim->has_foreign = claim->is_conflict = claim->is_yielded = false;
	begin_series(claim);
}

// ---- other muxes ----

void claims_on_mux(struct claims *c, uint32_t slot, enum claim_frame frame, bool is_rival, struct mono_time now)
{
	struct claim *claim = &c->items[slot];
	if (frame == CLAIM_ASSERTION && claim->is_yielded) {
		claim->is_yielded = false;
		begin_series(claim);
		c->due = now;
	}
	if (frame == CLAIM_PROBE || claim->is_yielded || mono_is_before(now, claim->trial_ends))
		return;
	claim->is_established |= frame != CLAIM_YIELDED_PROBE;
	if (frame == CLAIM_ANNOUNCEMENT ? is_rival && claim->hold == HOLD_FULL
	                                : frame == CLAIM_YIELDED_PROBE && claim->is_established) {
		claim->owes_assertion = true;
		c->due = earlier(c->due, mono_add_us(now, CLAIM_PAUSE_US));
	}
}

// ---- the schedule ----

static struct mono_time announcement_due(const struct claim *claim)
{
	if (claim->owes_assertion)
		return mono_from_us(0);
	return claim->hold == HOLD_FULL && !claim->is_yielded ? later(claim->announce_at, claim->trial_ends) : never;
}

// Every mux makes the trial, so that any of them can take over at once.
static struct mono_time probe_due(const struct claim *claim)
{
	return claim->trial_ends.us == never.us || claim->has_foreign || claim->hold == HOLD_FULL ? claim->probe_at : never;
}

static struct claim_action announce(struct claim *claim, struct mono_time now)
{
	if (claim->owes_assertion) {
		claim->owes_assertion = false;
		return (struct claim_action){ claim->vip, CLAIM_ASSERTION };
	}
	claim->is_established = true;
	claim->announce_at = mono_add_us(now, pauses_us[claim->n_announced]);
	if (claim->n_announced < LAST_PAUSE)
		claim->n_announced++;
	claim->is_urgent = false;
	return (struct claim_action){ claim->vip, CLAIM_ANNOUNCEMENT };
}

static struct claim_action probe(struct claim *claim, struct mono_time now)
{
	if (claim->has_foreign && ++claim->n_unanswered > CLAIM_UNANSWERED_MAX)
		end_conflict(claim);
	claim->trial_ends = earlier(claim->trial_ends, mono_add_us(now, CLAIM_TRIAL_US));
	claim->probe_at = mono_add_us(now, claim->has_foreign ? reprobe_us(claim) : CLAIM_REFRESH_US);
	return (struct claim_action){ claim->vip, claim->is_yielded ? CLAIM_YIELDED_PROBE : CLAIM_PROBE };
}

uint32_t claims_step(struct claims *c, struct mono_time now, struct claim_action *actions, uint32_t n_max)
{
	uint32_t n = 0;
	struct mono_time due = never;
	if (mono_is_before(now, c->due))
		return 0;
	for (struct claim *claim = c->items; claim < c->items + c->n_high && n < n_max && token_bucket_has(&c->pace, now);
	     claim++)
		if (claim->is_urgent && !mono_is_before(now, announcement_due(claim)) && token_bucket_take(&c->pace, now))
			actions[n++] = announce(claim, now);
	for (uint32_t i = 0; i < c->n_high; i++, c->cursor = (c->cursor + 1) % c->n_high) {
		struct claim *claim = &c->items[c->cursor];
		const bool announces = !mono_is_before(now, announcement_due(claim));
		if (announces || !mono_is_before(now, probe_due(claim))) {
			if (n == n_max || !token_bucket_take(&c->pace, now)) {
				due = now;
				break;
			}
			actions[n++] = announces ? announce(claim, now) : probe(claim, now);
		}
		due = earlier(due, earlier(announcement_due(claim), probe_due(claim)));
	}
	c->due = later(due, mono_add_us(now, CLAIM_PAUSE_US));
	return n;
}
