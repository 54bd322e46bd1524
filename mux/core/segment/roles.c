#include "mux/core/segment/roles.h"

#include "common/base/hash.h"

// ---- configuration ----

const struct role *roles_lookup(const struct roles *r, const struct ip_addr *vip)
{
	for (const struct role *role = r->items; role < r->items + r->n; role++)
		if (ip_addr_equal(&role->vip, vip))
			return role;
	return NULL;
}

// Returns the number of all claims that stay at their holder.
static uint32_t list_lowest(struct claims *c, struct claim *ret_claims[VIP_ROLES_MAX + 1])
{
	uint32_t n = 0;
	for (struct claim *claim = c->items; c->has_tenures && claim < c->items + c->n_high; claim++) {
		if (!claim->service.stays_at_holder)
			continue;
		uint32_t at = n < VIP_ROLES_MAX ? n : VIP_ROLES_MAX;
		for (; at > 0 && ip_addr_compare(&claim->vip, &ret_claims[at - 1]->vip) < 0; at--)
			ret_claims[at] = ret_claims[at - 1];
		ret_claims[at] = claim;
		n++;
	}
	return n;
}

static void read_document(struct role *role, const struct vip_config *vip, const char *own_name)
{
	role->service_id = role->claim->hash;
	if (vip == NULL)
		return;
	const char *group = vip->sync_group[0] != '\0' ? vip->sync_group : vip->name;
	if (group[0] != '\0')
		role->service_id = hash_bytes(group, strlen(group), hash_bytes(vip->tenant, strlen(vip->tenant), 0));
	role->names_preferred = vip->preferred[0] != '\0';
	role->is_preferred = role->names_preferred && strcmp(vip->preferred, own_name) == 0;
}

static struct role make_role(const struct claim *claim, struct mono_time now)
{
	return (struct role){ .vip = claim->vip,
		                  .is_active = claim->hold != HOLD_NONE,
		                  .new_until = mono_add_us(now, claim->is_new && !claim->is_announced ? ELECTION_GRACE_US : 0),
		                  .active_since = now,
		                  .able_since = now,
		                  .peer_active_at = now };
}

void roles_configure(struct roles *r, const struct store *store, const char *own_name, struct mono_time now)
{
	struct claim *claims[VIP_ROLES_MAX + 1];
	struct role items[VIP_ROLES_MAX];
	const uint32_t n_all = list_lowest(r->claims, claims);
	const uint32_t n = n_all < VIP_ROLES_MAX ? n_all : VIP_ROLES_MAX;
	for (uint32_t i = 0; i < n; i++) {
		const struct role *old = roles_lookup(r, &claims[i]->vip);
		items[i] = old != NULL ? *old : make_role(claims[i], now);
		items[i].claim = claims[i];
		read_document(&items[i], store_lookup_vip(store, &claims[i]->vip), own_name);
		if (old == NULL || old->service_id != items[i].service_id)
			items[i].joined = now;
	}
	for (uint32_t i = 0; i < r->n; i++) {
		uint32_t k = 0;
		while (k < n && claims[k] != r->items[i].claim)
			k++;
		if (k == n)
			claim_set_role(r->items[i].claim, r->election, CLAIM_NO_ROLE);
	}
	memcpy(r->items, items, n * sizeof *items);
	r->n = n;
	r->n_beyond = n_all - n;
	const struct object_key drain = object_key_of_name(OBJECT_MUX_DRAIN, own_name);
	r->is_drained = store_lookup_mark(store, &drain) != NULL;
	r->due = now;
}

// ---- the service ----

struct service {
	struct roles *home; // of the anchor
	struct role *anchor;
	const struct role *preferring; // the first VIP that names a server, or NULL
	enum shortfall shortfall;
	bool awaits_agent;
};

// A VIP that joins a service follows it first, so that it does not draw the service to another server.
static bool is_better_anchor(const struct role *a, const struct role *b, struct mono_time now)
{
	const bool has_settled = mono_elapsed_us(a->joined, now) >= 2 * ELECTION_GRACE_US;
	if (has_settled != (mono_elapsed_us(b->joined, now) >= 2 * ELECTION_GRACE_US))
		return has_settled;
	if (ip_addr_is_v4(&a->vip) != ip_addr_is_v4(&b->vip))
		return ip_addr_is_v4(&a->vip);
	return ip_addr_compare(&a->vip, &b->vip) < 0;
}

static void add_members(struct roles *r, uint64_t service_id, struct service *s, struct mono_time now)
{
	for (struct role *member = r->items; member < r->items + r->n; member++) {
		if (member->service_id != service_id)
			continue;
		if (is_better_anchor(member, s->anchor, now)) {
			s->home = r;
			s->anchor = member;
		}
		if (member->claim->service.shortfall != s->shortfall)
			s->shortfall = SHORTFALL_PARTIAL;
		s->awaits_agent |= member->claim->service.awaits_agent;
		if (member->names_preferred &&
		    (s->preferring == NULL || ip_addr_compare(&member->vip, &s->preferring->vip) < 0))
			s->preferring = member;
	}
}

static struct service service_of(struct roles *r, struct role *role, struct mono_time now)
{
	struct service s = { .home = r, .anchor = role, .shortfall = role->claim->service.shortfall };
	add_members(r, role->service_id, &s, now);
	if (r->sibling != NULL)
		add_members(r->sibling, role->service_id, &s, now);
	return s;
}

// The anchor's holder may be a peer that we hear only in the anchor's address family.
static bool must_leave_to_anchor(const struct roles *r, const struct service *s)
{
	return !s->anchor->is_active && election_count_alive(r->election) < election_count_alive(s->home->election);
}

// ---- this mux's bid ----

static bool abstains(const struct roles *r, const struct role *role, const struct service *s, struct mono_time now)
{
	if (role->claim->service.is_barred || contact_is_listening(&s->home->contact, now))
		return true;
	if (s->anchor == role || s->anchor->is_active)
		return false;
	// The anchor's holder has time to take this VIP, unless it lacks it.
	return must_leave_to_anchor(r, s) || mono_elapsed_us(role->peer_active_at, now) < ELECTION_GRACE_US;
}

static uint32_t add_age(uint32_t age_ms, struct mono_time since, struct mono_time now)
{
	const uint64_t sum_ms = age_ms + mono_elapsed_us(since, now) / 1000;
	if (age_ms == BID_NEVER)
		return BID_NEVER;
	return sum_ms < BID_NEVER ? (uint32_t)sum_ms : BID_NEVER - 1;
}

static uint32_t age_of(const struct role *role, struct mono_time now)
{
	if (!role->has_served)
		return BID_NEVER;
	return add_age(0, role->bid.contact != CONTACT_NONE ? role->active_since : role->served_at, now);
}

// The VIP's own choice comes before its pool's.
static bool is_preferred_for(const struct role *role, const struct service *s)
{
	if (role->claim->service.is_barred)
		return false;
	if (s->preferring != NULL)
		return s->preferring->is_preferred;
	return election_is_preferred(s->home->election, s->anchor->claim->service.placement);
}

static void update_bid(const struct roles *r, struct role *role, const struct service *s, struct mono_time now)
{
	const enum contact_grade contact = contact_grade(&s->home->contact, now);
	const bool is_able = r->election->level == HELLO_SERVING && s->shortfall != SHORTFALL_TOTAL;
	if (!is_able || s->shortfall != role->bid.shortfall)
		role->able_since = now;
	const struct mono_time steady_since = mono_later(role->able_since, s->home->contact.since[CONTACT_NEIGHBOR]);
	const bool is_preferred = is_preferred_for(role, s);
	uint8_t flags = 0;
	if (role->is_active)
		flags |= BID_ACTIVE;
	else if (abstains(r, role, s, now))
		flags |= BID_ABSTAINS;
	if (s->anchor != role && s->anchor->is_active)
		flags |= BID_HAS_ANCHOR;
	if (is_preferred)
		flags |= BID_PREFERRED;
	if (is_preferred && mono_elapsed_us(steady_since, now) >= ROLES_PREFER_US)
		flags |= BID_STEADY;
	if (mono_is_before(now, s->anchor->new_until))
		flags |= BID_NEW;
	if (s->awaits_agent)
		flags |= BID_AWAITS_AGENT;
	if (succession_covers(&s->anchor->succession, now))
		flags |= BID_COVERS;
	role->bid = (struct bid){ .tag = (uint32_t)role->claim->hash,
		                      .flags = flags,
		                      .shortfall = (uint8_t)s->shortfall,
		                      .contact = (uint8_t)contact };
	role->bid.age_ms = age_of(role, now);
}

void roles_fill_bids(const struct roles *r, const struct ip_addr *peer, struct mono_time now, struct bids *ret_bids)
{
	ret_bids->boot_id = r->boot_id;
	ret_bids->process_id = (uint32_t)hash_mix64(r->election->stamp_base);
	ret_bids->is_drained = r->is_drained;
	ret_bids->n = (uint8_t)r->n;
	for (uint32_t i = 0; i < r->n; i++) {
		ret_bids->items[i] = r->items[i].bid;
		ret_bids->items[i].age_ms = age_of(&r->items[i], now);
		ret_bids->items[i].offer = (uint8_t)succession_offer_to(&r->items[i].succession, peer);
	}
}

// ---- the peers' bids ----

struct rivals {
	bool lacks_bid; // a live peer has the VIP, and ranks without bids
	bool has_offer;
	const struct election_peer *active;
	const struct bid *active_bid;
	const struct election_peer *preferred;
};

static const struct bid *bid_of(const struct roles *r, const struct role *role, const struct election_peer *p)
{
	return p->is_alive ? bids_lookup(&p->last.bids, role->bid.tag, (uint32_t)(role - r->items)) : NULL;
}

static struct rivals find_rivals(const struct roles *r, const struct role *role)
{
	const struct election *e = r->election;
	struct rivals rivals = { 0 };
	for (const struct election_peer *p = e->peers; p < e->peers + e->n_peers; p++) {
		const struct bid *bid = bid_of(r, role, p);
		if (bid == NULL) {
			rivals.lacks_bid |= p->is_alive && (!p->last.has_bids || role->claim->generation <= p->generation);
			continue;
		}
		rivals.has_offer |= bid->offer != OFFER_NONE;
		if (bid_has(bid, BID_STEADY))
			rivals.preferred = p;
		if (bid_has(bid, BID_ACTIVE)) {
			rivals.active = p;
			rivals.active_bid = bid;
		}
	}
	if (rivals.lacks_bid && rivals.active == NULL)
		rivals.active = election_find_superior(e, claim_for_election(role->claim));
	return rivals;
}

static bool has_best_bid(const struct roles *r, const struct role *role, bool has_offer, struct mono_time now)
{
	const struct election *e = r->election;
	const uint64_t vip_hash = role->claim->hash;
	const struct bidder own = { role->bid, (uint8_t)e->level, has_offer, hash_mix64(vip_hash ^ e->hash) };
	if (e->level == HELLO_OUT || role->claim->service.is_barred || bid_has(&role->bid, BID_ABSTAINS))
		return false;
	for (const struct election_peer *p = e->peers; p < e->peers + e->n_peers; p++) {
		const struct bid *bid = bid_of(r, role, p);
		if (bid == NULL || bid_has(bid, BID_ABSTAINS) || (role->is_active && !bid_has(bid, BID_ACTIVE)))
			continue;
		const bool is_invited = succession_offer_to(&role->succession, &p->addr) != OFFER_NONE;
		struct bidder other = { *bid, p->last.level, is_invited, hash_mix64(vip_hash ^ p->hash) };
		other.bid.age_ms = add_age(bid->age_ms, p->proved, now);
		if (!bidder_wins(&own, &other))
			return false;
	}
	return true;
}

// ---- one role ----

static void change_role(struct roles *r, struct role *role, const struct service *s, const struct rivals *rivals,
                        struct mono_time now)
{
	role->is_active = !role->is_active;
	role->has_served = false;
	role->active_since = now;
	if (!role->is_active) {
		succession_on_step_down(&role->succession, r->election, rivals->active);
		return;
	}
	succession_on_takeover(&role->succession, r->election, &role->bid, now);
	const bool follows_anchor = mono_elapsed_us(s->anchor->active_since, now) < ELECTION_GRACE_US;
	if (follows_anchor && role->succession.cause == MOVED_ELECTED)
		role->succession.cause = s->anchor->succession.cause;
}

// Tenure grows only while the mux is the only active one that it knows of, and somebody answers it.
static void extend_tenure(struct roles *r, struct role *role, const struct service *s, struct mono_time now)
{
	const struct contact *contact = &s->home->contact;
	if (role->has_active_peer || contact_is_muted(contact, now))
		return;
	if (s->anchor->is_active)
		role->active_since = s->anchor->active_since;
	if (!mono_is_before(contact->heard[CONTACT_NEIGHBOR], role->active_since)) {
		role->has_served = true;
		role->served_at = contact->heard[CONTACT_NEIGHBOR];
	}
	if (role->has_served || !contact_has_witness(contact))
		succession_confirm(&role->succession, r->election);
}

static void note_active_peer(struct role *role, const struct rivals *rivals, struct mono_time now)
{
	const struct bid *bid = rivals->active_bid;
	role->has_active_peer = rivals->active != NULL;
	role->is_passive = false;
	if (role->is_active || !role->has_active_peer)
		return;
	role->is_passive = bid != NULL && bid->shortfall != SHORTFALL_TOTAL && !bid_has(bid, BID_COVERS);
	role->peer_active_at = now;
	succession_on_active_peer(&role->succession, rivals->active, bid);
}

// The tenure keeps the VIP in place if an older mux appears.
static void apply_role(struct roles *r, const struct role *role, const struct service *s, struct mono_time now)
{
	enum claim_role wanted = role->has_active_peer ? CLAIM_STANDBY : CLAIM_UNDECIDED;
	if (role->is_active)
		wanted = contact_is_muted(&s->home->contact, now) ? CLAIM_MUTED : CLAIM_ACTIVE;
	claim_set_role(role->claim, r->election, wanted);
	if (wanted == CLAIM_UNDECIDED)
		return;
	const bool stays = role->is_active && !bid_has(&role->bid, BID_COVERS);
	const uint8_t tenure = stays ? TENURE_ACTIVE : TENURE_STANDBY;
	r->claims->has_new_ranks |= tenure != role->claim->tenure;
	role->claim->tenure = tenure;
}

// True: the peers must hear of a change.
static bool step_role(struct roles *r, struct role *role, struct mono_time now)
{
	const struct bid before = role->bid;
	const struct service s = service_of(r, role, now);
	update_bid(r, role, &s, now);
	const struct rivals rivals = find_rivals(r, role);
	const bool goes_by_bids = !rivals.lacks_bid && !role->claim->is_local && role->claim->state != CLAIM_KEPT;
	bool is_active;
	if (goes_by_bids) {
		is_active = !must_leave_to_anchor(r, &s) && has_best_bid(r, role, rivals.has_offer, now);
	} else {
		claim_set_role(role->claim, r->election, CLAIM_NO_ROLE);
		is_active = claim_find_hold(role->claim, r->election) != HOLD_NONE;
	}
	note_active_peer(role, &rivals, now);
	if (is_active != role->is_active) {
		change_role(r, role, &s, &rivals, now);
		note_active_peer(role, &rivals, now);
	}
	if (is_active) {
		extend_tenure(r, role, &s, now);
		succession_step(&role->succession, r->election, &role->bid, rivals.preferred, now);
	}
	update_bid(r, role, &s, now);
	if (goes_by_bids)
		apply_role(r, role, &s, now);
	return !bid_equal(&before, &role->bid);
}

struct mono_time roles_step(struct roles *r, struct mono_time now)
{
	struct election *e = r->election;
	bool has_changed = false;
	if (r->n == 0)
		return mono_from_us(UINT64_MAX);
	if (mono_is_before(now, r->due) && e->recount_from == UINT64_MAX)
		return r->due;
	for (struct role *role = r->items; role < r->items + r->n; role++)
		if (ip_addr_equal(&role->claim->vip, &role->vip)) // the claims may be ahead during an update
			has_changed |= step_role(r, role, now);
	if (has_changed)
		election_greet_all(e);
	if (has_changed && r->sibling != NULL)
		r->sibling->due = now;
	const uint64_t period_us = e->n_peers > 0 ? ELECTION_HELLO_US : ELECTION_SEEK_US;
	r->due = mono_add_us(now, period_us - now.us % period_us);
	return r->due;
}

// ---- operators ----

bool roles_hand_over(struct roles *r, const struct ip_addr *vip, const struct ip_addr *peer, struct mono_time now)
{
	const struct role *role = roles_lookup(r, vip);
	if (role == NULL)
		return false;
	const struct service s = service_of(r, &r->items[role - r->items], now);
	if (!s.anchor->is_active)
		return false;
	s.anchor->new_until = s.home->due = now;
	if (ip_addr_equal(peer, &s.home->election->addr)) {
		s.anchor->succession.covers_until = now;
		return true;
	}
	if (election_lookup(s.home->election, peer) == NULL)
		return false;
	succession_offer(&s.anchor->succession, OFFER_OPERATOR, peer, now);
	return true;
}

struct vip_role roles_describe(const struct roles *r, const struct role *role)
{
	struct vip_role described = { .vip = role->vip,
		                          .is_active = role->is_active,
		                          .is_preferred = bid_has(&role->bid, BID_PREFERRED),
		                          .is_movable = role->claim->role != CLAIM_NO_ROLE };
	if (role->claim->service.is_barred)
		described.blocker = BLOCKER_BARRED;
	else if (r->election->level != HELLO_SERVING)
		described.blocker = BLOCKER_OUT_OF_SERVICE;
	else if (role->bid.shortfall == SHORTFALL_TOTAL)
		described.blocker = BLOCKER_NO_BACKEND;
	else if (role->bid.shortfall == SHORTFALL_PARTIAL)
		described.blocker = BLOCKER_SOME_BACKENDS;
	return described;
}
