#include "mux/core/segment/roles.h"

#include "common/base/hash.h"
#include "common/base/sorted.h"

// ---- configuration ----

const struct role *roles_lookup(const struct roles *r, const struct ip_addr *vip)
{
	return sorted_lookup(vip, r->items, r->n, sizeof *r->items, ip_addr_compare_items);
}

static void set_tenure(struct roles *r, struct claim *claim, enum tenure tenure)
{
	r->claims->has_new_ranks |= tenure != claim->tenure;
	claim->tenure = (uint8_t)tenure;
}

static void release_claim(struct roles *r, struct claim *claim, struct mono_time now)
{
	claim_set_role(claim, r->election, CLAIM_NO_ROLE);
	set_tenure(r, claim, TENURE_FRESH);
	r->changed = now;
}

// Gives the claim a role unless it has one. In a full list, the highest address has none.
static void add_role(struct roles *r, struct claim *claim, struct mono_time now)
{
	bool is_listed;
	const uint32_t at = sorted_find(&claim->vip, r->items, r->n, sizeof *r->items, ip_addr_compare_items, &is_listed);
	if (is_listed || at == VIP_ROLES_MAX)
		return;
	if (r->n == VIP_ROLES_MAX)
		release_claim(r, r->items[--r->n].claim, now);
	memmove(r->items + at + 1, r->items + at, (r->n++ - at) * sizeof *r->items);
	const bool is_new = claim->is_new && !claim->is_announced;
	r->items[at] = (struct role){ .vip = claim->vip,
		                          .claim = claim,
		                          .is_active = claim->hold != HOLD_NONE,
		                          .new_until = mono_add_us(now, is_new ? ELECTION_GRACE_US : 0),
		                          .active_since = now,
		                          .able_since = now,
		                          .peer_active_at = now };
}

static void read_document(struct role *role, const struct vip_config *vip, const char *own_name)
{
	role->service_id = role->claim->hash;
	if (vip == nullptr)
		return;
	const char *group = vip->sync_group[0] != '\0' ? vip->sync_group : vip->name;
	if (group[0] != '\0')
		role->service_id = hash_bytes(group, strlen(group), hash_bytes(vip->tenant, strlen(vip->tenant), 0));
	role->names_preferred = vip->preferred[0] != '\0';
	role->is_preferred = role->names_preferred && strcmp(vip->preferred, own_name) == 0;
}

void roles_configure(struct roles *r, const struct store *store, const char *own_name, struct mono_time now)
{
	struct claims *c = r->claims;
	const struct role *end = r->items + r->n;
	uint32_t n_holders = 0;
	r->n = 0;
	for (const struct role *role = r->items; role < end; role++) {
		if (role->claim->service.stays_at_holder && ip_addr_equal(&role->claim->vip, &role->vip))
			r->items[r->n++] = *role;
		else
			release_claim(r, role->claim, now);
	}
	for (struct claim *claim = c->items; c->has_holders && claim < c->items + c->n_high; claim++) {
		n_holders += claim->service.stays_at_holder;
		if (claim->service.stays_at_holder)
			add_role(r, claim, now);
	}
	r->n_beyond = n_holders - r->n;
	for (struct role *role = r->items; role < r->items + r->n; role++) {
		const uint64_t before = role->service_id;
		read_document(role, store_lookup_vip(store, &role->vip), own_name);
		if (role->service_id != before)
			role->joined = now;
	}
	const struct object_key drain = object_key_of_name(OBJECT_MUX_DRAIN, own_name);
	r->is_drained = store_lookup_mark(store, &drain) != nullptr;
	r->due = now;
}

// ---- the service ----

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

static uint32_t count_service_entries(const struct roles *r)
{
	return 2 * (r->n + (r->sibling != nullptr ? r->sibling->n : 0));
}

// Returns the entry of the role's service, or the free one where it belongs.
static struct role_service *service_of(struct roles *r, const struct role *role)
{
	const uint32_t n = count_service_entries(r);
	uint32_t i = (uint32_t)role->service_id % n;
	while (r->services[i].anchor != nullptr && r->services[i].anchor->service_id != role->service_id)
		i = (i + 1) % n;
	return &r->services[i];
}

static void add_members(struct roles *r, struct roles *family, struct mono_time now)
{
	for (struct role *member = family->items; member < family->items + family->n; member++) {
		struct role_service *s = service_of(r, member);
		const struct vip_service *own = &member->claim->service;
		s->shortfall = s->anchor == nullptr || own->shortfall == s->shortfall ? own->shortfall : SHORTFALL_PARTIAL;
		s->awaits_agent |= own->awaits_agent;
		if (s->anchor == nullptr || is_better_anchor(member, s->anchor, now)) {
			s->home = family;
			s->anchor = member;
		}
		if (member->names_preferred &&
		    (s->preferring == nullptr || ip_addr_compare(&member->vip, &s->preferring->vip) < 0))
			s->preferring = member;
	}
}

static void gather_services(struct roles *r, struct mono_time now)
{
	memset(r->services, 0, count_service_entries(r) * sizeof *r->services);
	add_members(r, r, now);
	if (r->sibling != nullptr)
		add_members(r, r->sibling, now);
}

// The anchor's holder may be a peer that we hear only in the anchor's address family.
static bool must_leave_to_anchor(const struct roles *r, const struct role_service *s)
{
	return !s->anchor->is_active && election_count_alive(r->election) < election_count_alive(s->home->election);
}

// ---- this mux's bid ----

static const struct bid *last_bid_of(const struct roles *r, const struct role *role, const struct election_peer *p)
{
	return election_lookup_bid(p, (uint32_t)role->claim->hash, (uint32_t)(role - r->items));
}

// Returns the peer that was last seen active, even if it has fallen silent.
static struct peer_bid find_former(const struct roles *r, const struct role *role)
{
	const struct election_peer *p = election_lookup(r->election, &role->succession.former);
	return (struct peer_bid){ p, p != nullptr ? last_bid_of(r, role, p) : nullptr };
}

// Returns true while a mux that cannot serve leaves the VIP to a holder that could, and has only fallen silent. That
// holder may be paused, and its clients would lose their connections here for nothing. If the holder's backend is still
// reached when the probes would have found it lost, only its mux has stopped, and this one takes over with tunnels.
static bool awaits_former(const struct roles *r, const struct role *role, const struct role_service *s,
                          struct mono_time now)
{
	if (s->shortfall != SHORTFALL_TOTAL)
		return false;
	const struct peer_bid former = find_former(r, role);
	if (former.bid == nullptr || former.peer->is_alive || former.peer->last.level != HELLO_SERVING)
		return false;
	const uint64_t wait_us = role->claim->service.may_tunnel ? 2 * ELECTION_GRACE_US : SUCCESSION_COVER_US;
	return bid_has(former.bid, BID_ACTIVE) && bid_may_serve(former.bid) &&
	       mono_elapsed_us(former.peer->proved, now) < wait_us;
}

static bool abstains(const struct roles *r, const struct role *role, const struct role_service *s, struct mono_time now)
{
	if (role->claim->service.is_barred || contact_is_listening(&s->home->contact, now) ||
	    awaits_former(r, role, s, now))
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
static bool is_preferred_for(const struct role *role, const struct role_service *s)
{
	if (role->claim->service.is_barred)
		return false;
	if (s->preferring != nullptr)
		return s->preferring->is_preferred;
	return election_is_preferred(s->home->election, s->anchor->claim->service.placement);
}

static void update_bid(const struct roles *r, struct role *role, const struct role_service *s, struct mono_time now)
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
		                      .contact = (uint8_t)contact,
		                      .nomination = (uint8_t)role->succession.nomination };
	role->bid.age_ms = age_of(role, now);
}

void roles_fill_bids(const struct roles *r, const struct ip_addr *peer, uint32_t page, struct mono_time now,
                     struct bids *ret_bids)
{
	const struct role *roles = &r->items[page * BIDS_PER_PAGE];
	const uint32_t n_left = r->n - page * BIDS_PER_PAGE;
	ret_bids->boot_id = r->boot_id;
	ret_bids->process_id = (uint32_t)hash_mix64(r->election->stamp_base);
	ret_bids->is_drained = r->is_drained;
	ret_bids->has_more = n_left > BIDS_PER_PAGE;
	ret_bids->page = (uint8_t)page;
	ret_bids->n = (uint8_t)(ret_bids->has_more ? BIDS_PER_PAGE : n_left);
	for (uint32_t i = 0; i < ret_bids->n; i++) {
		ret_bids->items[i] = roles[i].bid;
		ret_bids->items[i].age_ms = age_of(&roles[i], now);
		ret_bids->items[i].nomination = (uint8_t)succession_nomination_of(&roles[i].succession, peer);
	}
}

// ---- the peers' bids ----

struct rivals {
	bool lacks_bid; // a live peer has the VIP, and ranks without bids
	bool has_nomination;
	struct peer_bid active;
	const struct election_peer *preferred;
};

static struct rivals find_rivals(const struct roles *r, const struct role *role)
{
	const struct election *e = r->election;
	struct rivals rivals = {};
	for (const struct election_peer *p = e->peers; p < e->peers + e->n_peers; p++) {
		const struct bid *bid = p->is_alive ? last_bid_of(r, role, p) : nullptr;
		if (bid == nullptr) {
			rivals.lacks_bid |= p->is_alive && election_peer_has(p, claim_for_election(role->claim));
			continue;
		}
		rivals.has_nomination |= bid->nomination != NOMINATION_NONE;
		if (bid_has(bid, BID_STEADY))
			rivals.preferred = p;
		if (bid_has(bid, BID_ACTIVE))
			rivals.active = (struct peer_bid){ p, bid };
	}
	if (rivals.lacks_bid && rivals.active.peer == nullptr)
		rivals.active.peer = election_find_superior(e, claim_for_election(role->claim));
	return rivals;
}

static bool has_best_bid(const struct roles *r, const struct role *role, bool has_nomination, struct mono_time now)
{
	const struct election *e = r->election;
	const uint64_t vip_hash = role->claim->hash;
	const struct bidder own = { role->bid, (uint8_t)e->level, has_nomination, hash_mix64(vip_hash ^ e->hash) };
	if (e->level == HELLO_OUT || role->claim->service.is_barred || bid_has(&role->bid, BID_ABSTAINS))
		return false;
	for (const struct election_peer *p = e->peers; p < e->peers + e->n_peers; p++) {
		const struct bid *bid = p->is_alive ? last_bid_of(r, role, p) : nullptr;
		if (bid == nullptr || bid_has(bid, BID_ABSTAINS) || (role->is_active && !bid_has(bid, BID_ACTIVE)))
			continue;
		const bool is_invited = succession_nomination_of(&role->succession, &p->addr) != NOMINATION_NONE;
		struct bidder other = { *bid, p->last.level, is_invited, hash_mix64(vip_hash ^ p->hash) };
		other.bid.age_ms = add_age(bid->age_ms, p->bids_at, now);
		if (!bidder_wins(&own, &other))
			return false;
	}
	return true;
}

// ---- one role ----

static void change_role(struct roles *r, struct role *role, const struct role_service *s, const struct rivals *rivals,
                        struct mono_time now)
{
	role->is_active = !role->is_active;
	role->has_served = false;
	role->active_since = now;
	if (!role->is_active) {
		succession_on_step_down(&role->succession, r->election, rivals->active.peer);
		if (s->shortfall != SHORTFALL_NONE && !s->awaits_agent)
			set_tenure(r, role->claim, TENURE_FAILED);
		return;
	}
	succession_on_takeover(&role->succession, find_former(r, role), r->election->level, &role->bid, now);
	const bool follows_anchor = mono_elapsed_us(s->anchor->active_since, now) < ELECTION_GRACE_US;
	if (follows_anchor && role->succession.cause == MOVED_ELECTED)
		role->succession.cause = s->anchor->succession.cause;
}

// Seniority grows only while the mux is the only active one that it knows of, and somebody answers it.
static void extend_seniority(struct roles *r, struct role *role, const struct role_service *s, struct mono_time now)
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
	const struct bid *bid = rivals->active.bid;
	role->has_active_peer = rivals->active.peer != nullptr;
	role->is_passive = false;
	if (role->is_active || !role->has_active_peer)
		return;
	role->is_passive = bid != nullptr && bid->shortfall != SHORTFALL_TOTAL && !bid_has(bid, BID_COVERS);
	role->peer_active_at = now;
	succession_on_active_peer(&role->succession, rivals->active);
}

// Returns the tenure by which a peer without a bid understands the role. It is also sent to all others, so that the
// VIP stays in place if such a peer appears. While a successor only covers, the former holder keeps its tenure.
static enum tenure tenure_of(const struct role *role, struct peer_bid active, bool goes_by_bids, struct mono_time now)
{
	const enum tenure tenure = role->claim->tenure;
	if (role->is_active) {
		const bool is_certain = goes_by_bids || mono_elapsed_us(role->active_since, now) >= SUCCESSION_COVER_US;
		if (is_certain && !bid_has(&role->bid, BID_COVERS))
			return TENURE_ACTIVE;
		return tenure == TENURE_FAILED ? TENURE_STANDBY : tenure;
	}
	if (active.peer == nullptr || tenure == TENURE_FAILED)
		return tenure;
	const uint32_t penalty = election_penalty_of(active.peer, claim_for_election(role->claim));
	const bool stays = active.bid != nullptr ? !bid_has(active.bid, BID_COVERS) : penalty % TENURES == TENURE_ACTIVE;
	return stays ? TENURE_STANDBY : tenure;
}

static enum claim_role claim_role_of(const struct role *role, const struct role_service *s, struct mono_time now)
{
	if (role->is_active)
		return contact_is_muted(&s->home->contact, now) ? CLAIM_MUTED : CLAIM_ACTIVE;
	return role->has_active_peer ? CLAIM_STANDBY : CLAIM_UNDECIDED;
}

// True: the peers must hear of a change.
static bool step_role(struct roles *r, struct role *role, struct mono_time now)
{
	const struct bid before = role->bid;
	const struct role_service s = *service_of(r, role);
	update_bid(r, role, &s, now);
	const struct rivals rivals = find_rivals(r, role);
	const bool goes_by_bids = !rivals.lacks_bid && !role->claim->is_local && role->claim->state != CLAIM_KEPT;
	bool is_active;
	if (goes_by_bids) {
		is_active = !must_leave_to_anchor(r, &s) && has_best_bid(r, role, rivals.has_nomination, now);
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
		extend_seniority(r, role, &s, now);
		succession_step(&role->succession, find_former(r, role), &role->bid, rivals.preferred, now);
	}
	update_bid(r, role, &s, now);
	if (goes_by_bids)
		claim_set_role(role->claim, r->election, claim_role_of(role, &s, now));
	set_tenure(r, role->claim, tenure_of(role, rivals.active, goes_by_bids, now));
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
	gather_services(r, now);
	for (struct role *role = r->items; role < r->items + r->n; role++)
		if (ip_addr_equal(&role->claim->vip, &role->vip)) // the claims may be ahead during an update
			has_changed |= step_role(r, role, now);
	if (has_changed) {
		r->changed = now;
		election_greet_all(e);
	}
	if (has_changed && r->sibling != nullptr)
		r->sibling->due = now;
	const uint64_t period_us = e->n_peers > 0 ? ELECTION_HELLO_US : ELECTION_SEEK_US;
	r->due = mono_add_us(now, period_us - now.us % period_us);
	return r->due;
}

// ---- operators ----

bool roles_hand_over(struct roles *r, const struct ip_addr *vip, const struct ip_addr *peer, struct mono_time now)
{
	const struct role *role = roles_lookup(r, vip);
	if (role == nullptr)
		return false;
	gather_services(r, now);
	const struct role_service s = *service_of(r, role);
	if (!s.anchor->is_active)
		return false;
	s.anchor->new_until = s.home->due = now;
	if (ip_addr_equal(peer, &s.home->election->addr)) {
		s.anchor->succession.covers_until = now;
		return true;
	}
	if (election_lookup(s.home->election, peer) == nullptr)
		return false;
	succession_nominate(&s.anchor->succession, NOMINATION_OPERATOR, peer, now);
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
