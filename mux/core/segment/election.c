#include "mux/core/segment/election.h"

#include "common/base/hash.h"
#include "common/packet/ethernet.h"

#define LAST_HELLO_LEAD_US 3000 // timers count milliseconds, and may be late

uint64_t election_hash(const struct ip_addr *addr)
{
	return hash_bytes(addr, sizeof *addr, HELLO_PORT);
}

void election_init(struct election *e, const struct ip_addr *addr, uint64_t random)
{
	memset(e, 0, offsetof(struct election, peers)); // unused peers take no memory
	e->addr = *addr;
	e->hash = election_hash(addr);
	e->server_bits = service_server_bits(addr);
	e->penalties = PENALTIES_NEUTRAL;
	e->stamp_base = (random >> 2) + ELECTION_ECHO_US + 1; // stamps never wrap, and an echo of 0 is always too old
}

// ---- the vote ----

uint32_t election_penalty_of(const struct election_peer *p, struct election_vip vip)
{
	return penalties_lookup(&p->last.penalties, vip.hash, (vip.absent_servers & p->server_bits) != 0);
}

// We step down only for a peer that knows of our lower level, so that it has taken over already.
bool election_outranks(const struct election *e, const struct election_peer *p, struct election_vip vip)
{
	const int own_weight = priorities_lookup(&e->priorities, vip.placement);
	const int weight = priorities_lookup(&p->last.priorities, vip.placement);
	if (!p->is_alive || weight == PRIORITY_BARRED)
		return false;
	if (own_weight == PRIORITY_BARRED)
		return p->last.level != HELLO_OUT;
	const uint32_t level = p->last.seen_level > e->level ? p->last.seen_level : e->level;
	if (p->last.level != level)
		return p->last.level > level;
	const uint32_t own_penalty = penalties_lookup(&e->penalties, vip.hash, (vip.absent_servers & e->server_bits) != 0);
	const uint32_t penalty = election_penalty_of(p, vip);
	if (weight != own_weight && penalty / TENURES == own_penalty / TENURES)
		return weight > own_weight;
	if (penalty != own_penalty)
		return penalty < own_penalty;
	return hash_mix64(vip.hash ^ p->hash) > hash_mix64(vip.hash ^ e->hash);
}

static bool is_ahead(const struct election *e, const struct election_peer *p)
{
	return p->generation == 0 && p->last.version > e->version;
}

enum hold election_hold(const struct election *e, struct election_vip vip)
{
	enum hold hold = e->level == HELLO_OUT ? HOLD_NONE : HOLD_FULL;
	for (const struct election_peer *p = e->peers; hold != HOLD_NONE && p < e->peers + e->n_peers; p++) {
		if (!election_outranks(e, p, vip))
			continue;
		if (election_peer_has(p, vip))
			hold = HOLD_NONE;
		else if (p->is_ahead)
			hold = HOLD_QUIET;
	}
	return hold;
}

const struct election_peer *election_find_superior(const struct election *e, struct election_vip vip)
{
	const struct election_peer *best = nullptr;
	uint32_t lowest = UINT32_MAX;
	for (const struct election_peer *p = e->peers; p < e->peers + e->n_peers; p++) {
		const uint32_t penalty = election_penalty_of(p, vip);
		if (penalty < lowest && election_peer_has(p, vip) && election_outranks(e, p, vip)) {
			best = p;
			lowest = penalty;
		}
	}
	return best;
}

bool election_is_preferred(const struct election *e, uint32_t placement)
{
	const int weight = priorities_lookup(&e->priorities, placement);
	if (weight == 0 || weight <= PRIORITY_OFF_LINK)
		return false;
	for (const struct election_peer *p = e->peers; p < e->peers + e->n_peers; p++)
		if (p->is_alive && p->last.level == HELLO_SERVING && priorities_lookup(&p->last.priorities, placement) > weight)
			return false;
	return true;
}

static void recount(struct election *e, uint64_t from_generation)
{
	if (from_generation < e->recount_from)
		e->recount_from = from_generation;
}

// Whatever the ranks say, a peer may have held any VIP, since its view can differ from ours.
static void mark_all_dirty(struct election *e)
{
	recount(e, 0);
	e->are_caches_dirty = true;
}

// ---- peers ----

struct election_peer *election_lookup(struct election *e, const struct ip_addr *addr)
{
	for (uint32_t i = 0; i < e->n_peers; i++)
		if (ip_addr_equal(&e->peers[i].addr, addr))
			return &e->peers[i];
	return nullptr;
}

const struct election_peer *election_lookup_mac(const struct election *e, const struct mac *mac)
{
	for (const struct election_peer *p = e->peers; p < e->peers + e->n_peers; p++)
		if (p->has_mac && mac_equal(&p->mac, mac))
			return p;
	return nullptr;
}

uint32_t election_count_alive(const struct election *e)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < e->n_peers; i++)
		n += e->peers[i].is_alive;
	return n;
}

void election_set_peers(struct election *e, const struct ip_addr *addrs, uint32_t n, struct mono_time now)
{
	for (uint32_t i = e->n_peers; i-- > 0;) {
		uint32_t k = 0;
		while (k < n && !ip_addr_equal(&addrs[k], &e->peers[i].addr))
			k++;
		if (k < n)
			continue;
		e->peers[i] = e->peers[--e->n_peers];
		mark_all_dirty(e);
	}
	for (uint32_t k = 0; k < n; k++) {
		if (election_lookup(e, &addrs[k]) != nullptr)
			continue;
		struct election_peer *p = &e->peers[e->n_peers++];
		memset(p, 0, offsetof(struct election_peer, bids)); // unused bids take no memory
		p->addr = addrs[k];
		p->hash = election_hash(&p->addr);
		p->server_bits = service_server_bits(&p->addr);
		p->heard = p->proved = now;
	}
}

// 0: none of our recent sets has this digest.
static uint64_t find_generation(const struct election *e, uint64_t digest)
{
	for (uint64_t generation = e->generation; generation > 0 && e->generation - generation < ELECTION_GENERATIONS;
	     generation--)
		if (e->digests[generation % ELECTION_GENERATIONS] == digest)
			return generation;
	return 0;
}

static void set_generation(struct election *e, struct election_peer *p, uint64_t generation)
{
	if (generation != p->generation)
		recount(e, (generation < p->generation ? generation : p->generation) + 1);
	e->are_caches_dirty |= generation < p->generation;
	if ((p->generation == 0) != (generation == 0))
		p->n_returns++;
	p->generation = generation;
}

static void compare_digests(struct election *e, struct election_peer *p, struct mono_time now)
{
	const uint64_t generation = find_generation(e, p->last.digest);
	if (generation != 0)
		p->agreed = now;
	if (generation != 0 || mono_elapsed_us(p->agreed, now) >= ELECTION_GRACE_US)
		set_generation(e, p, generation);
	if (p->is_ahead != is_ahead(e, p))
		recount(e, 0);
	p->is_ahead = is_ahead(e, p);
}

// The echo comes first in the order, because a peer's stamps begin anew when it restarts.
static bool is_fresh(const struct election *e, const struct election_peer *p, const struct hello *h,
                     struct mono_time now)
{
	if (e->stamp_base + now.us - h->echo > ELECTION_ECHO_US)
		return false;
	if (h->bids.page > 0)
		return h->stamp == p->last.stamp && h->bids.page * (uint32_t)BIDS_PER_PAGE == p->n_incoming;
	return h->echo != p->last.echo ? h->echo > p->last.echo : h->stamp > p->last.stamp;
}

// A fresh hello is at most ELECTION_ECHO_US late, so a larger leap of the same process's stamps is our own pause.
static void compare_clocks(struct election *e, struct election_peer *p, const struct hello *h, struct mono_time now)
{
	const uint64_t own_us = mono_elapsed_us(p->compared, now);
	const bool is_same_process = h->bids.process_id == p->last.bids.process_id;
	const bool is_comparable = is_same_process && own_us < ELECTION_SILENT_US;
	const bool has_leapt = is_comparable && h->stamp > p->compared_stamp + own_us + 2 * ELECTION_ECHO_US;
	e->was_suspended |= has_leapt;
	if (!is_comparable || has_leapt || own_us >= ELECTION_ECHO_US) {
		p->compared = now;
		p->compared_stamp = h->stamp;
	}
}

// Collects a page of bids, and replaces the peer's list once all pages of the hello are there.
static void take_page(struct election *e, struct election_peer *p, const struct bids *page, struct mono_time now)
{
	p->n_incoming = page->page * (uint32_t)BIDS_PER_PAGE + page->n;
	memcpy(p->incoming + p->n_incoming - page->n, page->items, page->n * sizeof *page->items);
	if (page->has_more)
		return;
	if (p->n_incoming != p->n_bids)
		mark_all_dirty(e);
	for (uint32_t i = 0; i < p->n_incoming; i++) {
		if (i < p->n_bids && bid_has(&p->bids[i], BID_ACTIVE) != bid_has(&p->incoming[i], BID_ACTIVE))
			mark_all_dirty(e);
		if (i < p->n_bids && !bid_equal(&p->bids[i], &p->incoming[i]))
			recount(e, 0);
		p->bids[i] = p->incoming[i];
	}
	p->n_bids = p->n_incoming;
	p->bids_at = now;
}

const struct bid *election_lookup_bid(const struct election_peer *p, uint32_t tag, uint32_t hint)
{
	for (uint32_t i = 0; i < p->n_bids; i++) { // outwards, since two lists differ by few VIPs
		const struct bid *bid = &p->bids[(hint + (i % 2 == 0 ? i / 2 : p->n_bids - 1 - i / 2)) % p->n_bids];
		if (bid->tag == tag)
			return bid;
	}
	return nullptr;
}

void election_on_hello(struct election *e, struct election_peer *p, const struct hello *h, struct mono_time now)
{
	const bool counts = is_fresh(e, p, h, now);
	if (p->is_alive && !counts)
		return;
	if (mono_elapsed_us(p->heard, now) >= ELECTION_SILENT_US)
		p->greet_at = now;
	p->echo = h->stamp;
	p->mac = h->mac;
	p->has_mac = true;
	p->heard = now;
	if (!counts)
		return;
	if (!p->is_alive || h->level != p->last.level || h->n_returns != p->last.n_returns ||
	    !penalties_equal(&h->penalties, &p->last.penalties) || !priorities_equal(&h->priorities, &p->last.priorities))
		mark_all_dirty(e);
	if (h->digest != p->last.digest && p->generation == 0) // only its announcements can tell which VIPs it has now
		p->n_returns++;
	if (h->seen_level != p->last.seen_level || h->digest != p->last.digest)
		recount(e, 0);
	take_page(e, p, &h->bids, now);
	compare_clocks(e, p, h, now);
	p->last = *h;
	if (!p->is_alive && h->bids.has_more)
		return;
	p->is_alive = true;
	p->proved = now;
	compare_digests(e, p, now);
}

void election_expire(struct election *e, struct mono_time now)
{
	for (struct election_peer *p = e->peers; p < e->peers + e->n_peers; p++) {
		if (!p->is_alive || mono_elapsed_us(p->proved, now) < ELECTION_DEAD_US)
			continue;
		p->is_alive = false;
		p->generation = 0;
		e->n_lost++;
		mark_all_dirty(e);
	}
}

// ---- this mux ----

void election_greet_all(struct election *e)
{
	recount(e, 0);
	for (uint32_t i = 0; i < e->n_peers; i++)
		e->peers[i].greet_at = mono_from_us(0);
}

void election_set_level(struct election *e, enum hello_level level)
{
	if (level == e->level)
		return;
	e->level = level;
	election_greet_all(e);
}

void election_set_penalties(struct election *e, const struct penalties *wanted)
{
	if (penalties_equal(wanted, &e->penalties))
		return;
	e->penalties = *wanted;
	election_greet_all(e);
}

void election_set_priorities(struct election *e, const struct priorities *wanted)
{
	if (priorities_equal(wanted, &e->priorities))
		return;
	e->priorities = *wanted;
	election_greet_all(e);
}

void election_set_digest(struct election *e, uint64_t digest, struct mono_time now)
{
	e->digests[++e->generation % ELECTION_GENERATIONS] = digest;
	recount(e, e->generation);
	for (uint32_t i = 0; i < e->n_peers; i++)
		if (e->peers[i].is_alive)
			compare_digests(e, &e->peers[i], now);
}

// A peer that we miss probably misses us too, and gives up between two of our hellos. It gets a further one just
// before that, in case the link has returned.
static uint64_t pause_until_hello_us(const struct election_peer *p, struct mono_time now)
{
	const uint64_t silent_us = mono_elapsed_us(p->heard, now);
	const uint64_t period_us = silent_us < ELECTION_SILENT_US ? ELECTION_HELLO_US : ELECTION_SEEK_US;
	const uint64_t phase_us = now.us % period_us; // all peers in one step
	const uint64_t last_phase_us = ELECTION_DEAD_US % ELECTION_HELLO_US - LAST_HELLO_LEAD_US;
	const bool may_give_up = silent_us >= 2 * ELECTION_HELLO_US && silent_us < ELECTION_DEAD_US + ELECTION_HELLO_US;
	if (may_give_up && phase_us < last_phase_us)
		return last_phase_us - phase_us;
	return period_us - phase_us;
}

struct hello election_greet(const struct election *e, struct election_peer *p, struct mono_time now)
{
	p->greet_at = mono_add_us(now, pause_until_hello_us(p, now));
	return (struct hello){ .from = e->addr,
		                   .to = p->addr,
		                   .level = e->level,
		                   .seen_level = p->is_alive ? p->last.level : HELLO_OUT,
		                   .n_returns = p->n_returns,
		                   .stamp = e->stamp_base + now.us,
		                   .echo = p->echo,
		                   .digest = e->digests[e->generation % ELECTION_GENERATIONS],
		                   .version = e->version,
		                   .priorities = e->priorities,
		                   .penalties = e->penalties };
}

// A peer gets all pages while it may lack them, and otherwise so seldom that they at most double the hellos.
uint32_t election_count_due_pages(const struct election *e, const struct election_peer *p, uint32_t n_pages,
                                  struct mono_time changed, struct mono_time now)
{
	if (n_pages <= 1 || p->echo == 0 || mono_elapsed_us(p->heard, now) >= ELECTION_DEAD_US)
		return 1;
	const bool is_due = (now.us / ELECTION_HELLO_US + p->hash) % n_pages == 0;
	const bool misses_us = !p->is_alive || p->last.seen_level != e->level;
	return is_due || misses_us || mono_elapsed_us(changed, now) < ELECTION_DEAD_US ? n_pages : 1;
}

struct mono_time election_due(const struct election *e)
{
	struct mono_time due = { UINT64_MAX };
	for (const struct election_peer *p = e->peers; p < e->peers + e->n_peers; p++) {
		if (mono_is_before(p->greet_at, due))
			due = p->greet_at;
		if (p->is_alive && p->proved.us + ELECTION_DEAD_US < due.us)
			due = mono_add_us(p->proved, ELECTION_DEAD_US);
	}
	return due;
}
