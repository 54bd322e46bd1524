#include "hostagent/core/path/conntrack/unanswered.h"

#include <string.h>

#include "hostagent/core/path/conntrack/failover.h"
#include "hostagent/core/path/conntrack/flows.h"
#include "hostagent/core/path/conntrack/owners.h"

// Is it one that came through an endpoint, without a connection?
static bool is_concerned(const struct flow_entry *e)
{
	return flow_state_is_udp(flow_entry_state(e)) && flow_entry_is_balanced(e);
}

// ---- What probes say ----

// Its slot, or the free one that it would get.
static struct unanswered_service *find_service(struct unanswered *u, struct addr_ref vip, struct addr_ref dip,
                                               be16 vip_port, uint8_t protocol)
{
	uint64_t key = ((uint64_t)vip.value << 32 | dip.value) ^ ((uint64_t)vip_port << 8 | protocol);
	for (uint32_t i = (uint32_t)(hash_mix64(key) >> 32);; i++) {
		struct unanswered_service *s = &u->services[i % UNANSWERED_SLOTS];
		if (s->protocol == 0 || (addr_ref_equal(s->vip, vip) && addr_ref_equal(s->dip, dip) &&
		                         s->vip_port == vip_port && s->protocol == protocol))
			return s;
	}
}

static enum flow_state state_by(const struct unanswered_service *s, enum flow_state state)
{
	if (s->is_well && state == FLOW_UDP_DOUBTED)
		state = FLOW_UDP;
	else if (s->is_well && state == FLOW_UDP_LOST)
		state = FLOW_UDP_IN;
	if (s->is_suspect && state == FLOW_UDP)
		state = FLOW_UDP_DOUBTED;
	return s->is_ill && state != FLOW_UDP ? FLOW_UDP_LOST : state;
}

static void carry_out(struct agent *a, struct flow_entry *e)
{
	struct unanswered *u = &a->unanswered;
	const uint8_t protocol = ip_protocol_of_endpoint(flow_entry_protocol(e));
	const be16 port = a->config != nullptr && a->config->ranges.n > 0
	                      ? agent_config_first_port(a->config, e->vip, e->vip_port, protocol)
	                      : e->vip_port;
	const struct unanswered_service *s = find_service(u, e->vip, e->dip, port, protocol);
	enum flow_state before = flow_entry_state(e);
	enum flow_state after = s->protocol != 0 && u->n_seen <= s->until ? state_by(s, before) : before;
	if (after != before && !failover_is_muted(a, e))
		agent_flow_change_state(a, e, after);
}

void unanswered_go_on(struct agent *a, uint32_t budget)
{
	struct unanswered *u = &a->unanswered;
	for (; u->n_services > 0 && budget > 0; budget--) {
		u->n_seen++;
		if (u->at >= a->flows.high_water)
			u->at = 0;
		struct flow_entry *e = &a->flows.entries[u->at++];
		if (is_concerned(e))
			carry_out(a, e);
		if (u->n_seen < u->until)
			continue;
		memset(u->services, 0, sizeof u->services);
		u->n_services = 0;
	}
}

// Each word is for all entries, from where the pass is when it comes.
static void note_word(struct unanswered *u, const struct snat_order *o, uint32_t n_entries)
{
	struct unanswered_service *s = find_service(u, o->vip, o->dip, be16_from(o->first_port), o->protocol);
	u->n_services += s->protocol == 0;
	if (s->protocol == 0 || s->until < u->n_seen || o->health == SERVICE_WELL)
		*s = (struct unanswered_service){
			.vip = o->vip, .dip = o->dip, .vip_port = be16_from(o->first_port), .protocol = o->protocol
		};
	s->is_well = s->is_well || o->health == SERVICE_WELL;
	s->is_suspect = s->is_suspect || o->health == SERVICE_DOUBTED;
	s->is_ill = s->is_ill || o->health == SERVICE_ILL;
	s->until = u->until = u->n_seen + n_entries;
}

// The pass cannot reach the flows that only the kernel keeps (cache/kernel_only.h).
static void lose_kernel_only_flows(struct agent *a, const struct snat_order *o)
{
	const struct meter_key key = { o->vip, o->dip, be16_from(o->first_port), o->protocol, TRAFFIC_OF_ENDPOINT };
	const uint16_t meter = a->meters != nullptr ? meters_lookup(a->meters, key) : METER_NONE;
	if (meter == METER_NONE || a->meters->items[meter].n_unlisted == 0)
		return;
	a->meters->items[meter].lost_before_s = a->flows.now_s + 1;
	a->news.serial = 0;
}

void unanswered_on_health(struct agent *a, const struct snat_order *order)
{
	struct unanswered *u = &a->unanswered;
	if (order->health == SERVICE_ILL)
		lose_kernel_only_flows(a, order);
	if (a->flows.high_water == 0 || order->protocol == 0)
		return;
	if (u->n_services == UNANSWERED_SLOTS / 2)
		unanswered_go_on(a, UINT32_MAX);
	note_word(u, order, a->flows.high_water);
}

// ---- Flows of DIPs that get no new ones ----

// FLOW_UDP_DOUBTED would take such a flow out of the kernel, only to learn what its entry shows already.
static bool is_answered_in_kernel(const struct agent *a, const struct flow_entry *e)
{
	if (a->cache == nullptr)
		return false;
	const struct cache_key key = agent_flow_cache_key(a, e, CACHE_REPLY);
	return flow_cache_has_carried(a->cache, &key, FLOW_SWEEP_US / 4);
}

static void look(struct agent *a, struct flow_entry *e)
{
	enum flow_state state = flow_entry_state(e);
	if ((state != FLOW_UDP && state != FLOW_UDP_IN) || !is_concerned(e) || !chain_is_out(a, e))
		return;
	if (!is_answered_in_kernel(a, e))
		agent_flow_change_state(a, e, state == FLOW_UDP ? FLOW_UDP_DOUBTED : FLOW_UDP_LOST);
}

void unanswered_look(struct agent *a, uint32_t budget)
{
	struct unanswered *u = &a->unanswered;
	if (a->config->n_owners == 0)
		return;
	for (budget = budget < a->flows.high_water ? budget : a->flows.high_water; budget > 0; budget--) {
		if (u->look_at >= a->flows.high_water)
			u->look_at = 0;
		look(a, &a->flows.entries[u->look_at++]);
	}
}

// ---- Packets ----

static uint32_t now_ms(const struct agent *a)
{
	return (uint32_t)(a->now.us / 1000) | 1; // 0 is never
}

// Has the client asked for so long without an answer?
static bool is_in_vain(const struct agent *a, const struct flow_entry *flow)
{
	return flow->asked_ms != 0 && now_ms(a) - flow->asked_ms >= UNANSWERED_TIMEOUT_MS;
}

bool unanswered_ends(const struct agent *a, const struct flow_entry *flow)
{
	if (flow_entry_state(flow) == FLOW_UDP_LOST)
		return chain_owner_of(a, flow) != CHAIN_HERE;
	return is_in_vain(a, flow) && chain_is_out(a, flow);
}

void unanswered_on_asked(struct agent *a, struct flow_entry *flow)
{
	if (flow_entry_state(flow) != FLOW_UDP_DOUBTED)
		return;
	if (flow->asked_ms == 0)
		flow->asked_ms = now_ms(a);
	else if (is_in_vain(a, flow))
		agent_flow_change_state(a, flow, FLOW_UDP_IN); // it stays, and its packets ask no more
}

void unanswered_on_refused(struct agent *a, struct flow_entry *flow)
{
	if (is_concerned(flow) && flow_entry_state(flow) != FLOW_UDP_LOST && chain_owner_of(a, flow) != CHAIN_HERE)
		agent_flow_change_state(a, flow, FLOW_UDP_LOST);
}

void unanswered_on_interface_gone(struct agent *a, struct flow_entry *flow)
{
	const struct agent_move *m = agent_config_lookup_move(a->config, flow->dip);
	if (m == nullptr || !m->is_leaving)
		unanswered_on_refused(a, flow);
}
