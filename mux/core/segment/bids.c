#include "mux/core/segment/bids.h"

#include "mux/core/tables/service.h"

#define AGE_ERROR_MS 50

bool bid_may_serve(const struct bid *bid)
{
	return bid->shortfall != SHORTFALL_TOTAL || bid_has(bid, BID_AWAITS_AGENT);
}

bool bid_equal(const struct bid *a, const struct bid *b)
{
	return a->tag == b->tag && a->flags == b->flags && a->shortfall == b->shortfall && a->contact == b->contact &&
	       a->nomination == b->nomination && (a->age_ms == BID_NEVER) == (b->age_ms == BID_NEVER);
}

// A mux that has just returned may not know its own faults yet, and may bring a leader that has written the other off.
static bool serves_better(const struct bid *a, const struct bid *b)
{
	if (a->contact == CONTACT_NONE && bid_has(b, BID_ACTIVE) && bid_may_serve(b))
		return false;
	return a->shortfall < b->shortfall;
}

static enum contact_grade proven_contact(const struct bid *bid)
{
	return bid->age_ms == BID_NEVER ? CONTACT_NONE : bid->contact;
}

// Both are active. If both were connected the senior one wins, and if neither was, the one that served last.
static bool wins_conflict(const struct bidder *own, const struct bidder *other)
{
	const enum contact_grade contact = proven_contact(&own->bid);
	if (contact != proven_contact(&other->bid))
		return contact > proven_contact(&other->bid);
	int64_t advantage_ms = (int64_t)own->bid.age_ms - other->bid.age_ms;
	if (contact == CONTACT_NONE)
		advantage_ms = -advantage_ms;
	return advantage_ms > (own->hash > other->hash ? -AGE_ERROR_MS : 2 * AGE_ERROR_MS);
}

bool bidder_wins(const struct bidder *own, const struct bidder *other)
{
	const struct bid *a = &own->bid;
	const struct bid *b = &other->bid;
	const uint32_t differing = a->flags ^ b->flags;
	if (own->level != other->level)
		return own->level > other->level;
	if (serves_better(a, b) || serves_better(b, a))
		return a->shortfall < b->shortfall;
	if ((differing & BID_HAS_ANCHOR) != 0)
		return bid_has(a, BID_HAS_ANCHOR);
	if (own->is_invited != other->is_invited)
		return own->is_invited;
	const bool is_new = bid_has(a, BID_NEW) && bid_has(b, BID_NEW);
	if (!is_new && (differing & BID_ACTIVE) != 0)
		return bid_has(a, BID_ACTIVE);
	if (!is_new && bid_has(a, BID_ACTIVE))
		return wins_conflict(own, other);
	if ((differing & BID_PREFERRED) != 0)
		return bid_has(a, BID_PREFERRED);
	return own->hash > other->hash;
}
