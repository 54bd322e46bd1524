#include "hostagent/core/chain/chain.h"

#include "common/base/compiler.h"

enum { LISTS_DIFFER = 0, LIST_MASK = 0x7f };

struct mark {
	bool is_adopt;
	bool has_wrapped;
	uint8_t list; // which one the walk began with: 1 to 127, or LISTS_DIFFER
	uint8_t n_asked;
	uint8_t hops;
};

// Hosts compare their lists: it is of whole addresses.
static uint64_t owner_word(const struct bucket_owners *owners, uint32_t i)
{
	return addr_ref_is_ip6(owners->dips[i]) ? owners->words[i] : owners->dips[i].value;
}

static bool has_name(const struct chain_packet *p, uint32_t name)
{
	for (uint32_t i = 0; i < p->asked->n; i++)
		if (p->asked->names[i] == name)
			return true;
	return false;
}

static bool was_asked(const struct chain_packet *p, uint32_t name)
{
	return name == p->name || has_name(p, name);
}

// Hashes the first four owners. The result travels in the mark, so all agents must compute it alike.
static HOT_PATH uint8_t list_hash(const struct bucket_owners *owners)
{
	const uint32_t n = owners->n < 4 ? owners->n : 4;
	uint64_t h = n;
	for (uint32_t i = 0; i < n; i++)
		h = hash_mix64(h ^ owner_word(owners, i));
	return (uint8_t)(1 + h % LIST_MASK);
}

// Who has it first sets the list that the others compare with.
static HOT_PATH struct mark mark_parse(uint16_t bits, const struct bucket_owners *owners)
{
	uint8_t list = list_hash(owners);
	if ((bits & CHAIN_MARK) == 0)
		return (struct mark){ .list = list };
	struct mark m = {
		.is_adopt = (bits & CHAIN_MARK_ADOPT) != 0,
		.list = (uint8_t)(bits >> 7 & LIST_MASK),
		.has_wrapped = (bits & 0x40) != 0,
		.n_asked = (uint8_t)(bits >> 3 & 7),
		.hops = (uint8_t)(bits & CHAIN_MARK_HOPS),
	};
	if (m.list != list)
		m.list = LISTS_DIFFER;
	return m;
}

static uint16_t mark_format(const struct mark *m)
{
	uint32_t bits = CHAIN_MARK | (m->is_adopt ? CHAIN_MARK_ADOPT : 0) | (uint32_t)m->list << 7 |
	                (m->has_wrapped ? 0x40 : 0) | (uint32_t)m->n_asked << 3 | m->hops;
	return (uint16_t)bits;
}

static struct chain_step drop_it(enum drop_reason reason)
{
	return (struct chain_step){ .action = CHAIN_DROP, .reason = reason };
}

static struct chain_step adopt_or(const struct chain_packet *p, enum drop_reason otherwise)
{
	if (p->kind == CHAIN_ERROR)
		return drop_it(DROP_ICMP_UNKNOWN);
	return p->can_adopt ? (struct chain_step){ .action = CHAIN_ADOPT } : drop_it(otherwise);
}

static struct chain_step forward_to(struct addr_ref dip, struct mark m)
{
	m.hops++;
	return (struct chain_step){ .action = CHAIN_FORWARD, .to = dip, .mark = mark_format(&m) };
}

// The present owner is to adopt it.
static struct chain_step give_away(const struct bucket_owners *owners, const struct chain_packet *p, struct mark m)
{
	if (p->position == 0)
		return adopt_or(p, DROP_ENCAP_NO_ENDPOINT);
	if (m.hops >= CHAIN_HOPS_MAX)
		return adopt_or(p, DROP_CHAIN_LOOP);
	m.is_adopt = true;
	return forward_to(owners->dips[0], m);
}

static struct chain_step nobody_knows_it(const struct bucket_owners *owners, const struct chain_packet *p,
                                         struct mark m)
{
	if (p->kind == CHAIN_ERROR)
		return drop_it(DROP_ICMP_UNKNOWN);
	if (p->kind == CHAIN_TCP && m.list == LISTS_DIFFER)
		return drop_it(DROP_CHAIN_SKEW);
	return give_away(owners, p, m);
}

static struct chain_step end_walk(const struct bucket_owners *owners, const struct chain_packet *p, struct mark m)
{
	if (owners->more != MORE_NONE)
		return (struct chain_step){ .action = CHAIN_SEARCH, .mark = mark_format(&m) };
	return nobody_knows_it(owners, p, m);
}

uint16_t chain_search_mark(const struct bucket_owners *owners, uint16_t mark, enum search_round round)
{
	const struct mark m = { .list = mark_parse(mark, owners).list, .hops = (uint8_t)round };
	return (uint16_t)(mark_format(&m) | SEARCH_MARK);
}

struct chain_step chain_end_search(const struct bucket_owners *owners, const struct chain_packet *p)
{
	if (p->kind == CHAIN_TCP && owners->more == MORE_AND_SILENT)
		return drop_it(DROP_CHAIN_SKEW);
	return nobody_knows_it(owners, p, mark_parse(p->mark, owners));
}

// Returns the position of the latest owner that was not asked yet, or owners->n if there is none. An owner that has
// deferred comes after all others, unless the next hop is the last one.
static uint32_t find_next_owner(const struct bucket_owners *owners, const struct chain_packet *p, struct mark m)
{
	uint32_t unasked = owners->n;
	uint32_t deferred = owners->n;
	for (uint32_t i = owners->n; i-- > 0;) {
		const uint32_t name = chain_name(owner_word(owners, i));
		if (was_asked(p, name))
			continue;
		if (has_name(p, chain_deferred_name(name)))
			deferred = i;
		else
			unasked = i;
	}
	if (deferred < owners->n && (unasked == owners->n || m.hops + 1 == CHAIN_HOPS_MAX))
		return deferred;
	return unasked;
}

// The latest owner whom the holder knows and nobody asked yet.
static struct chain_step ask_another(const struct bucket_owners *owners, const struct chain_packet *p, struct mark m)
{
	const uint32_t next = find_next_owner(owners, p, m);
	if (next == owners->n || m.hops >= CHAIN_HOPS_MAX)
		return end_walk(owners, p, m);
	return forward_to(owners->dips[next], m);
}

// Lets the other owners try before a flow that has ended takes the packet. CHAIN_ADOPT gives it to that flow.
// Without names, only a mux's packet is sure to come back: the present owner begins the walk with it.
static struct chain_step defer(const struct bucket_owners *owners, const struct chain_packet *p, struct mark m)
{
	const struct chain_step keep = { .action = CHAIN_ADOPT };
	if (m.is_adopt || m.hops + 2 > CHAIN_HOPS_MAX)
		return keep;
	if (p->asked->n != m.hops)
		return m.hops == 0 ? forward_to(owners->dips[0], m) : keep;
	if (has_name(p, chain_deferred_name(p->name)))
		return keep;
	const uint32_t next = find_next_owner(owners, p, m);
	return next < owners->n ? forward_to(owners->dips[next], m) : keep;
}

// Two with different lists would send it to and fro: where it does not say who was asked, they take turns through them.
static struct chain_step ask_by_turns(const struct bucket_owners *owners, const struct chain_packet *p, struct mark m)
{
	uint32_t next = m.hops % owners->n;
	if (next == p->position)
		next = (next + 1) % owners->n;
	return forward_to(owners->dips[next], m);
}

static struct chain_step ask_next(const struct bucket_owners *owners, const struct chain_packet *p, struct mark m)
{
	if (m.list == LISTS_DIFFER && owners->n > 1)
		return ask_by_turns(owners, p, m);
	if (p->position == CHAIN_NOT_OWNER)
		return forward_to(owners->dips[0], m);
	uint32_t next = (p->position + 1) % owners->n;
	m.has_wrapped = m.has_wrapped || next == 0;
	return forward_to(owners->dips[next], m);
}

struct chain_step chain_decide(const struct bucket_owners *owners, const struct chain_packet *p)
{
	struct mark m = mark_parse(p->mark, owners);
	if (p->has_ended_flow)
		return defer(owners, p, m);
	if (m.is_adopt || (p->kind == CHAIN_SYN && p->is_present))
		return adopt_or(p, DROP_ENCAP_NO_ENDPOINT);
	if (p->kind == CHAIN_SYN)
		return give_away(owners, p, m);
	bool is_owner = p->position != CHAIN_NOT_OWNER;
	m.n_asked = (uint8_t)(m.n_asked + (is_owner && m.n_asked < 7));
	if (p->asked->n == m.hops)
		return ask_another(owners, p, m);
	bool more_in_list = is_owner && p->position + 1 < owners->n && !m.has_wrapped;
	if ((m.n_asked < owners->n || more_in_list) && m.hops < CHAIN_HOPS_MAX)
		return ask_next(owners, p, m);
	return end_walk(owners, p, m);
}
