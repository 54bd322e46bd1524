#include "mux/core/segment/own_penalties.h"

enum { PENALTIES = (SHORTFALL_TOTAL + 1) * TENURES };

static_assert(PENALTIES <= PENALTY_MASK + 1, "a penalty fits beside its tag");

static uint32_t penalty_of(const struct claim *claim)
{
	return claim->service.shortfall * (uint32_t)TENURES + claim->tenure;
}

// `own_bits` is this server's service_server_bits, or 0 if the list omits nothing. False: the list is full.
static bool list_exceptions(const struct claims *c, uint32_t own_bits, bool of_shortfall, struct penalties *p)
{
	for (const struct claim *claim = c->items; claim < c->items + c->n_high; claim++) {
		const bool is_absent = (claim->service.absent_servers & own_bits) != 0;
		const uint32_t assumed = is_absent ? PENALTY_ABSENT : p->usual;
		const bool has_other_shortfall = claim->service.shortfall != assumed / TENURES;
		if (claim->generation == 0 || penalty_of(claim) == assumed || has_other_shortfall != of_shortfall)
			continue;
		if (is_absent && !of_shortfall)
			continue;
		if (p->n == PENALTIES_LISTED_MAX)
			return false;
		p->listed[p->n++] = penalties_tag(claim->hash) | penalty_of(claim);
	}
	return true;
}

// If the list fills, a wrong tenure does less harm than a wrong shortfall.
static bool make_penalties(const struct claims *c, uint32_t own_bits, struct penalties *p)
{
	uint32_t n_with[PENALTIES] = {};
	*p = (struct penalties){ .omits_absent = own_bits != 0 };
	for (const struct claim *claim = c->items; claim < c->items + c->n_high; claim++)
		n_with[penalty_of(claim)] += claim->generation != 0 && (claim->service.absent_servers & own_bits) == 0;
	for (uint32_t penalty = 0; penalty < PENALTIES; penalty++)
		if (n_with[penalty] > n_with[p->usual])
			p->usual = (uint8_t)penalty;
	return list_exceptions(c, own_bits, true, p) && list_exceptions(c, own_bits, false, p);
}

// A wrong tenure moves a VIP, which changes the tenures again. Without any, the hashes decide.
static void drop_tenures(const struct claims *c, uint32_t own_bits, struct penalties *p)
{
	p->usual = (uint8_t)(p->usual / TENURES * TENURES + TENURE_FRESH);
	p->n = 0;
	(void)list_exceptions(c, own_bits, true, p);
}

// A complete list is better, because it holds even between muxes whose configurations differ.
static void update_penalties(struct claims *c, const struct election *e)
{
	if (!c->has_new_ranks)
		return;
	c->has_new_ranks = false;
	if (make_penalties(c, 0, &c->penalties))
		return;
	if (!make_penalties(c, e->server_bits, &c->penalties))
		drop_tenures(c, e->server_bits, &c->penalties);
}

// A VIP may have changed its placement or its servers although the lists stay the same.
static void update_priorities(struct claims *c, struct election *e)
{
	struct priorities s = {};
	for (const struct claim *claim = c->items; claim < c->items + c->n_high; claim++)
		if (claim->service.weight != 0 || claim->service.is_barred)
			priorities_add(&s, claim->service.placement,
			               (int16_t)(claim->service.is_barred ? PRIORITY_BARRED : claim->service.weight));
	election_set_priorities(e, &s);
	e->recount_from = 0;
	c->has_new_priorities = false;
}

void own_penalties_update(struct claims *c)
{
	if (c->has_new_priorities)
		update_priorities(c, c->election);
	update_penalties(c, c->election);
	election_set_penalties(c->election, &c->penalties);
}
