#include "hostagent/core/path/conntrack/room.h"

#include "common/base/reserve.h"
#include "hostagent/core/flows/delivered.h"
#include "hostagent/core/path/conntrack/flows.h"
#include "hostagent/core/path/conntrack/losses.h"
#include "hostagent/core/path/conntrack/metering.h"

// ---- Large and small endpoints ----

// From so many flows on, an endpoint of the DIP in this place is large.
static uint32_t least_of_large(const struct agent *a, uint32_t at)
{
	const uint32_t n_meters = a->meters->n_of_dip[meters_bin_of(dip_flows_dip_at(&a->dip_flows, at))];
	return a->dip_flows.n_flows[at] / (n_meters > 16 ? n_meters : 16);
}

// Is the DIP's room taken by flows that cannot simply go? Only then does the size of an endpoint count.
static bool is_crowded(const struct agent *a, uint32_t at)
{
	return a->meters != nullptr && at != DIP_FLOWS_NO_PLACE &&
	       a->dip_flows.n_evictable[at] < a->dip_flows.n_flows[at] / 4;
}

static bool is_small(const struct agent *a, uint32_t at, uint16_t meter)
{
	return meter != METER_NONE && is_crowded(a, at) && a->meters->items[meter].n_flows < least_of_large(a, at);
}

// ---- Evictable and idle flows ----

// Where evictable flows of others are by far the most, notes are not worth the search: the entries are looked through.
static struct flow_entry *find_evictable(struct agent *a, uint32_t at, bool takes_idle)
{
	const struct dip_flows *f = &a->dip_flows;
	const struct addr_ref dip = dip_flows_dip_at(f, at);
	struct flow_entry *e = nullptr;
	if (f->n_evictable[at] > f->n_evictable_all / 64)
		e = flow_table_take_evictable(&a->flows, dip, FLOWS_NOTES_BUDGET);
	return e != nullptr ? e : flow_table_find_idle(&a->flows, dip, takes_idle, FLOWS_GIVE_WAY_BUDGET);
}

// Returns true if the flow is a TCP handshake that the filters have seen complete, or that is likely to complete soon.
// With evictable flows beyond a 64th of its DIP's flows, the oldest handshake has had its chance.
static bool is_live_handshake(const struct agent *a, uint32_t at, const struct flow_entry *e)
{
	const enum flow_state state = flow_entry_state(e);
	if (state != FLOW_SYN && state != FLOW_SYN_ACK)
		return false;
	const bool is_flooded = a->dip_flows.n_evictable[at] > a->dip_flows.n_flows[at] / 64;
	if (!is_flooded && flow_entry_idle_s(&a->flows, e) < FLOWS_HANDSHAKE_S)
		return true;
	if (a->cache == nullptr)
		return false;
	const struct shared_tuple tuple = flow_delivered_tuple(&a->flows, e);
	return record_table_has_unread_handshake(a->records, &tuple);
}

// Forgets a flow of the DIP in this place: the oldest evictable one, or with `takes_idle` one that is idle. That search
// spares live handshakes, and the live flows of small endpoints. Returns false if there is none.
static bool give_way(struct agent *a, uint32_t at, bool takes_idle)
{
	for (uint32_t i = 0; i < FLOWS_CHOICE && at != DIP_FLOWS_NO_PLACE; i++) {
		struct flow_entry *e = find_evictable(a, at, takes_idle);
		if (e == nullptr)
			return false;
		if (is_live_handshake(a, at, e) ||
		    (takes_idle && !flow_state_is_over(flow_entry_state(e)) && is_small(a, at, metering_meter_of(a, e)))) {
			flow_table_note(&a->flows, e);
			continue;
		}
		counter_add(flow_entry_is_evictable(e) ? &a->counters.flows_gave_way_loose : &a->counters.flows_gave_way_idle,
		            1);
		losses_on_forgotten(a, e);
		agent_flow_end(a, e, FLOW_END_EVICTED);
		return true;
	}
	return false;
}

// ---- Datagram flows of large endpoints ----

static bool has_many_datagrams(const struct agent *a, uint16_t number, struct addr_ref dip, uint32_t least)
{
	const struct meter *m = &a->meters->items[number];
	return m->key.kind == TRAFFIC_OF_ENDPOINT && m->key.protocol != IP_PROTO_TCP && addr_ref_equal(m->key.dip, dip) &&
	       m->n_flows >= least && m->n_flows > 0;
}

// `own` is the meter of the new flow. The search goes beyond its budget only if it is sure to find such a flow.
static bool datagram_gives_way(struct agent *a, uint32_t at, uint16_t own)
{
	struct flow_room *room = &a->room;
	if (!is_crowded(a, at))
		return false;
	const struct addr_ref dip = dip_flows_dip_at(&a->dip_flows, at);
	const uint32_t least = least_of_large(a, at);
	const bool is_sure = has_many_datagrams(a, own, dip, least) || has_many_datagrams(a, room->last_meter, dip, least);
	struct flow_entry *found = nullptr;
	for (uint32_t i = 0, n_found = 0; i < a->flows.high_water && n_found < FLOWS_CHOICE; i++) {
		if (i >= FLOWS_GIVE_WAY_BUDGET && (found != nullptr || !is_sure))
			break;
		room->cursor = room->cursor + 1 < a->flows.high_water ? room->cursor + 1 : 0;
		struct flow_entry *e = &a->flows.entries[room->cursor];
		if (!has_many_datagrams(a, metering_meter_of(a, e), dip, least))
			continue;
		n_found++;
		found = found == nullptr || e->seen_s < found->seen_s ? e : found;
	}
	if (found == nullptr)
		return false;
	room->last_meter = metering_meter_of(a, found);
	counter_add(&a->counters.flows_gave_way_datagram, 1);
	agent_flow_end(a, found, FLOW_END_EVICTED);
	return true;
}

// ---- The order ----

// Returns the number of flows at which the table is full for a DIP that has its part of the reserve. A larger
// max_dip_flows is the operator's wish, and shrinks the reserve.
static uint32_t count_unreserved(const struct agent *a)
{
	const uint32_t n_room = flow_table_room(&a->flows);
	const uint32_t start = reserve_start(n_room);
	if (a->config == nullptr || !a->config->has_reserves || a->settings.max_dip_flows >= n_room)
		return n_room;
	return a->settings.max_dip_flows > start ? a->settings.max_dip_flows : start;
}

void agent_flows_follow_reserve(struct agent *a)
{
	const uint32_t n_early = agent_flows_early(count_unreserved(a));
	a->room.n_early = n_early > a->room.n_set_aside ? n_early - a->room.n_set_aside : 0;
}

uint32_t agent_flows_set_aside(struct agent *a, uint32_t n_unread)
{
	const uint32_t n_taken = a->flows.n_flows + n_unread;
	const uint32_t n_further = count_unreserved(a) > n_taken ? (count_unreserved(a) - n_taken) / 2 : 0;
	a->room.n_set_aside = n_unread + n_further;
	agent_flows_follow_reserve(a);
	return n_further;
}

static bool is_full_for(const struct agent *a, uint32_t at)
{
	if (flow_table_is_full(&a->flows) || a->flows.n_flows + a->room.n_set_aside >= flow_table_room(&a->flows))
		return true;
	return a->flows.n_flows >= count_unreserved(a) && at != DIP_FLOWS_NO_PLACE &&
	       !agent_config_reserve_admits(a->config, dip_flows_dip_at(&a->dip_flows, at), a->flows.capacity,
	                                    a->dip_flows.n_flows[at] + 1);
}

static bool table_gives_way(struct agent *a, uint32_t at, uint16_t own)
{
	(void)agent_flows_expire(a, FLOWS_FULL_BUDGET, false);
	if (!is_full_for(a, at))
		return true;
	const struct dip_flows *f = &a->dip_flows;
	uint32_t flooded = dip_flows_most(f->n_evictable);
	if (f->n_evictable[flooded] > flow_table_room(&a->flows) / 64 && give_way(a, flooded, false))
		return true;
	const uint32_t largest = dip_flows_most(f->n_flows);
	return datagram_gives_way(a, largest, own) || give_way(a, largest, true);
}

// So many notes are out of date that the search for evictable flows would take long.
static bool notes_are_stale(const struct agent *a)
{
	uint64_t n_evictable = a->dip_flows.n_evictable_all;
	return a->flows.n_noted - a->flows.n_taken > n_evictable + n_evictable / 16 + FLOWS_TIDY_BUDGET;
}

// Connections cannot give way, so an endpoint that has filled the DIP's room with them would shut out all others.
static bool may_exceed_limit(const struct agent *a, uint32_t at, uint16_t own)
{
	const uint32_t limit = a->settings.max_dip_flows;
	return is_small(a, at, own) && a->dip_flows.n_flows[at] - limit < limit / 8;
}

static enum drop_reason find_room(struct agent *a, uint32_t at, uint16_t own)
{
	const struct dip_flows *f = &a->dip_flows;
	if (notes_are_stale(a))
		flow_table_tidy(&a->flows, FLOWS_TIDY_BUDGET);
	if (f->n_evictable[at] >= a->settings.max_dip_evictable && !give_way(a, at, false))
		return DROP_DIP_FLOWS_FULL;
	if (f->n_flows[at] >= a->settings.max_dip_flows && !datagram_gives_way(a, at, own) &&
	    !may_exceed_limit(a, at, own) && !give_way(a, at, true))
		return DROP_DIP_FLOWS_FULL;
	return is_full_for(a, at) && !table_gives_way(a, at, own) ? DROP_FLOW_TABLE_FULL : DROP_NONE;
}

COLD_PATH enum drop_reason agent_flows_give_way(struct agent *a, const struct flow_tuple *t, bool is_to_endpoint)
{
	agent_flows_follow_reserve(a);
	const uint32_t at = dip_flows_place(&a->dip_flows, t->dip);
	const bool needs_meter = a->dip_flows.n_flows[at] >= a->settings.max_dip_flows || is_full_for(a, at);
	const enum drop_reason reason =
		find_room(a, at, is_to_endpoint && needs_meter ? metering_meter_of_endpoint(a, t) : METER_NONE);
	if (reason != DROP_NONE)
		a->room.short_until_s = a->flows.now_s + FLOWS_REFUSED_S;
	return reason;
}
