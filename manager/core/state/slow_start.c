#include "manager/core/state/slow_start.h"

#include "common/base/memory.h"
#include "common/model/limits.h"

enum room { ROOM_NONE, ROOM_FOR_LAST_STEP, ROOM_FOR_STEPS };

// Each endpoint with a slow start may add two generations in one command: the next one, and its first one if it was not listed.
static enum room find_room(const struct vip_config *vip, const struct vip_history *history,
                           const struct endpoint_history *h)
{
	const uint32_t n_generations = h != nullptr ? h->n_generations : 1;
	const uint32_t n_members = history != nullptr ? vip_history_size(history) : 0;
	uint32_t n_next = 0;
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		n_next += vip->endpoints[i].slow_start_s != 0 ? 2 * vip->endpoints[i].n_dips : 0;
	if (n_generations >= GENERATIONS_MAX || n_members + n_next > HISTORY_MEMBERS_MAX)
		return ROOM_NONE;
	const bool has_plenty = n_generations < GENERATIONS_MAX / 2 && n_members + n_next <= HISTORY_MEMBERS_MAX / 2;
	return has_plenty ? ROOM_FOR_STEPS : ROOM_FOR_LAST_STEP;
}

// Of its next step; after the last one, when it is forgotten.
static uint64_t due_ms(const struct dip_start *s, const struct endpoint *e, enum room room)
{
	const uint64_t whole_ms = e->slow_start_s * 1000ULL;
	if (s->step == SLOW_START_STEPS)
		return s->since_ms + 2 * whole_ms;
	return room == ROOM_NONE ? UINT64_MAX : s->since_ms + s->step * whole_ms / (SLOW_START_STEPS - 1);
}

// False: it is forgotten.
static bool advance(struct dip_start *s, const struct endpoint *e, enum room room, uint64_t now_ms)
{
	while (due_ms(s, e, room) <= now_ms) {
		if (s->step == SLOW_START_STEPS)
			return false;
		s->step = room == ROOM_FOR_STEPS ? (uint8_t)(s->step + 1) : SLOW_START_STEPS;
	}
	return true;
}

static bool has_common_member(const struct generation *a, const struct generation *b)
{
	for (uint32_t i = 0; i < a->n_members; i++)
		if (generation_has_dip(b, &a->members[i].dip))
			return true;
	return false;
}

static uint32_t step_of(const struct endpoint_history *h, const struct ip_addr *dip)
{
	const struct dip_start *s = endpoint_history_lookup_start(h, dip);
	return s != nullptr ? s->step : SLOW_START_STEPS;
}

static void set_weights(const struct endpoint_history *h, struct generation *g)
{
	uint32_t scale = SLOW_START_STEPS;
	bool is_any = false;
	for (uint32_t i = 0; i < g->n_members; i++) {
		is_any = is_any || step_of(h, &g->members[i].dip) < SLOW_START_STEPS;
		if (scale * g->members[i].weight > LIMIT_WEIGHT)
			scale = LIMIT_WEIGHT / g->members[i].weight;
	}
	for (uint32_t i = 0; is_any && i < g->n_members; i++) {
		struct maglev_member *m = &g->members[i];
		m->weight = (uint16_t)((m->weight * scale * step_of(h, &m->dip) + SLOW_START_STEPS - 1) / SLOW_START_STEPS);
	}
}

int slow_start_apply(const struct slow_start_facts *facts, struct endpoint_history *h, struct generation *next)
{
	const struct endpoint *e = facts->endpoint;
	if (e->slow_start_s == 0 || e->n_dips == 0)
		return 0;
	const struct endpoint_history *old = vip_history_lookup(facts->before, e->protocol, e->port);
	const enum room room = facts->has_room ? ROOM_FOR_STEPS : find_room(facts->vip, facts->before, old);
	const bool may_begin =
		room == ROOM_FOR_STEPS && facts->serving != nullptr && has_common_member(next, facts->serving);
	h->starts = memory_array(e->n_dips, sizeof *h->starts);
	if (h->starts == nullptr)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < e->n_dips; i++) {
		const struct ip_addr *dip = &e->dips[i].dip;
		if (i > 0 && ip_addr_equal(dip, &e->dips[i - 1].dip))
			continue;
		const struct dip_start *known = endpoint_history_lookup_start(old, dip);
		struct dip_start *s = &h->starts[h->n_starts];
		if (known != nullptr)
			*s = *known;
		if (known != nullptr && advance(s, e, room, facts->now_ms)) {
			h->n_starts++;
		} else if (may_begin && generation_has_dip(next, dip) && !generation_has_dip(facts->serving, dip)) {
			*s = (struct dip_start){ .dip = *dip, .since_ms = facts->now_ms, .step = 1 };
			h->n_starts++;
		}
	}
	h->starts_have_room = facts->has_room && h->n_starts > 0;
	set_weights(h, next);
	return 0;
}

uint64_t slow_start_due_ms(const struct vip_config *vip, const struct vip_history *history,
                           const struct endpoint_history *h)
{
	const struct endpoint *e = h->n_starts > 0 ? vip_config_lookup_endpoint(vip, h->protocol, h->port) : nullptr;
	uint64_t first = UINT64_MAX;
	if (e == nullptr)
		return first;
	const enum room room = h->starts_have_room ? ROOM_FOR_STEPS : find_room(vip, history, h);
	for (uint32_t i = 0; i < h->n_starts; i++) {
		const uint64_t ms = due_ms(&h->starts[i], e, room);
		first = ms < first ? ms : first;
	}
	return first;
}
