#include "hostagent/core/path/resolve/stand_in_search.h"

#include "hostagent/core/path/packet/read_only.h"

enum round { ROUND_OWNERS, ROUND_REST, ROUND_ALL, ROUND_SILENT };

#define ROUND_SHIFT 7
#define MARK_DOWN 0x0200u
#define MARK_ASKS_SILENT 0x0400u
#define MARK_OWES_SILENT 0x0800u // an agent on the way has left a silent DIP for the last round

struct search {
	const struct agent *agent;
	const struct endpoint_owners *owners;
	struct bucket_owners bucket;
	uint64_t random;
	bool goes_down;
};

// Does the search come to `x` before `y`?
static bool is_before(const struct search *s, struct addr_ref x, struct addr_ref y)
{
	const size_t n_bytes = addr_ref_is_ip6(x) ? IP6_ADDR_BYTES : sizeof x;
	const int order = memcmp(agent_addr_bytes(s->agent, &x), agent_addr_bytes(s->agent, &y), n_bytes);
	return s->goes_down ? order > 0 : order < 0;
}

static struct addr_ref next_owner(const struct search *s, struct addr_ref after)
{
	struct addr_ref next = ADDR_REF_NONE;
	for (uint32_t i = 0; i < s->bucket.n - s->bucket.n_silent; i++) {
		const struct addr_ref dip = s->bucket.dips[i];
		if (agent_owns_dip(s->agent, dip) || (!addr_ref_is_none(after) && !is_before(s, after, dip)))
			continue;
		if (addr_ref_is_none(next) || is_before(s, dip, next))
			next = dip;
	}
	return next;
}

static uint32_t idx_at(const struct search *s, uint32_t place)
{
	return s->goes_down ? s->owners->n_dips - 1 - place : place;
}

// The first place in the order of the search that lies beyond this DIP.
static uint32_t place_after(const struct search *s, struct addr_ref dip)
{
	uint32_t low = 0;
	uint32_t high = s->owners->n_dips;
	while (low < high) {
		const uint32_t middle = low + (high - low) / 2;
		if (is_before(s, dip, s->owners->dips[idx_at(s, middle)]))
			high = middle;
		else
			low = middle + 1;
	}
	return low;
}

// The first DIP from this place on that is silent or gone, or else that can answer.
static struct addr_ref next_dip(const struct search *s, uint32_t place, bool is_silent)
{
	const struct endpoint_owners *o = s->owners;
	for (; place < o->n_dips; place++) {
		const uint32_t i = idx_at(s, place);
		if ((o->is_silent[i] || o->is_gone[i]) == is_silent && !agent_owns_dip(s->agent, o->dips[i]))
			return o->dips[i];
	}
	return ADDR_REF_NONE;
}

static struct addr_ref first_of(const struct search *s, enum round round)
{
	const uint32_t any_place = hash_reduce(s->random, s->owners->n_dips);
	if (round == ROUND_OWNERS)
		return next_owner(s, ADDR_REF_NONE);
	if (round == ROUND_ALL)
		return next_dip(s, 0, false);
	const struct addr_ref dip = next_dip(s, any_place, round == ROUND_SILENT);
	return addr_ref_is_none(dip) && round == ROUND_SILENT ? next_dip(s, 0, true) : dip;
}

COLD_PATH struct chain_step stand_in_search_step(const struct agent *a, const struct endpoint_owners *owners,
                                                 const struct chain_flow *f, struct addr_ref dip, uint16_t mark)
{
	struct search s = { .agent = a,
		                .owners = owners,
		                .bucket = chain_find_owners(a, owners, f),
		                .random = hash_mix64(chain_flow_hash(f, &a->config->hash) ^ a->now.us),
		                .goes_down = (mark & MARK_DOWN) != 0 };
	uint32_t round = mark >> ROUND_SHIFT & 3;
	bool asks_silent = (mark & MARK_ASKS_SILENT) != 0;
	struct addr_ref next;
	if (!stand_in_search_has_begun(mark)) {
		asks_silent = (mark & ENCAP_ASKS_SILENT) != 0;
		s.goes_down = (s.random & 1) != 0;
		round = (mark & ENCAP_STAND_IN) != 0 && (s.random & 2) != 0 ? ROUND_REST : ROUND_OWNERS;
		next = first_of(&s, round);
	} else if (round == ROUND_SILENT) {
		return (struct chain_step){ .action = CHAIN_DROP, .reason = DROP_CHAIN_SKEW };
	} else {
		next = round == ROUND_OWNERS ? next_owner(&s, dip) : next_dip(&s, place_after(&s, dip), false);
	}
	while (addr_ref_is_none(next) && round < (asks_silent ? ROUND_SILENT : ROUND_ALL))
		next = first_of(&s, ++round);
	const bool owes_silent = stand_in_search_has_begun(mark) && (mark & MARK_OWES_SILENT) != 0;
	if (addr_ref_is_none(next) && owes_silent) // this agent has another version, and does not know which DIP that was
		return (struct chain_step){ .action = CHAIN_DROP, .reason = DROP_CHAIN_SKEW };
	if (addr_ref_is_none(next))
		return (struct chain_step){ .action = CHAIN_ADOPT };
	uint32_t next_mark =
		SEARCH_MARK | round << ROUND_SHIFT | (s.goes_down ? MARK_DOWN : 0) | (asks_silent ? MARK_ASKS_SILENT : 0);
	if (owes_silent || (asks_silent && !addr_ref_is_none(next_dip(&s, 0, true))))
		next_mark |= MARK_OWES_SILENT;
	return (struct chain_step){ .action = CHAIN_FORWARD, .to = next, .mark = (uint16_t)next_mark };
}
