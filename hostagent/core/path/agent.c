#include "hostagent/core/path/agent.h"

#include <string.h>

#include "common/base/check.h"
#include "hostagent/core/path/conntrack/flows.h"
#include "hostagent/core/path/conntrack/losses.h"
#include "hostagent/core/path/conntrack/metering.h"
#include "hostagent/core/path/conntrack/passing.h"
#include "hostagent/core/path/conntrack/recovery.h"
#include "hostagent/core/path/conntrack/room.h"
#include "hostagent/core/path/conntrack/unanswered.h"
#include "hostagent/core/path/ingress/classify.h"
#include "hostagent/core/path/ingress/ingress.h"
#include "hostagent/core/path/local/mux_probe.h"
#include "hostagent/core/path/lookup/lookup.h"
#include "hostagent/core/path/output/egress.h"
#include "hostagent/core/path/scalar/pipeline.h"

void agent_init(struct agent *a, const struct agent_settings *settings, const struct ip_addr *gateways,
                uint32_t n_gateways)
{
	memset(a, 0, sizeof *a);
	a->settings = *settings;
	neighbor_table_init(&a->neighbors, &settings->uplink_mac, settings->address);
	neighbor_table_init6(&a->neighbors6, &settings->uplink_mac, settings->address6);
	for (uint32_t i = 0; i < n_gateways; i++) {
		bool has_room = ip_addr_is_v4(&gateways[i]) ? neighbor_table_insert(&a->neighbors, ip_addr_to_v4(&gateways[i]))
		                                            : neighbor_table_insert6(&a->neighbors6, gateways[i].bytes);
		CHECK(has_room);
	}
	if (a->settings.max_dip_flows == 0)
		a->settings.max_dip_flows = UINT32_MAX;
	if (a->settings.max_dip_evictable == 0)
		a->settings.max_dip_evictable = UINT32_MAX;
	token_shares_init(&a->chain_limit, AGENT_CHAIN_PPS, AGENT_CHAIN_PPS, mono_from_us(0));
	token_bucket_init(&a->mux_probe_limit, AGENT_MUX_PROBE_PPS, AGENT_MUX_PROBE_PPS, mono_from_us(0));
	token_bucket_init(&a->pinning.limit, PINNING_PINS_PER_S, PINNING_BURST, mono_from_us(0));
	for (uint32_t i = 0; i < AGENT_PORTS_MAX; i++) {
		token_bucket_init(&a->probe_limit[i], AGENT_PROBE_PPS, AGENT_PROBE_PPS, mono_from_us(0));
		token_bucket_init(&a->error_limit[i], AGENT_ERROR_PPS, AGENT_ERROR_PPS, mono_from_us(0));
		token_bucket_init(&a->vrrp_limit[i], AGENT_VRRP_PPS, AGENT_VRRP_PPS, mono_from_us(0));
	}
	a->uplink_mtu = settings->mtu == 0 ? UINT16_MAX : settings->mtu;
	a->least_vm_mtu = UINT16_MAX;
}

void agent_put_port_mtus(struct agent *a, const uint16_t *mtus)
{
	memcpy(a->port_mtu, mtus, sizeof a->port_mtu);
	a->least_vm_mtu = UINT16_MAX;
	for (uint32_t i = 0; i < AGENT_PORTS_MAX; i++)
		if (mtus[i] != 0 && mtus[i] < a->least_vm_mtu)
			a->least_vm_mtu = mtus[i];
}

void agent_use_flows(struct agent *a, const struct flow_table *flows)
{
	a->flows = *flows;
	losses_restore(a);
	memset(&a->dip_flows, 0, sizeof a->dip_flows);
	memset(a->news.unlisted, 0, sizeof a->news.unlisted);
	if (a->meters != NULL)
		meters_clear(a->meters);
	for (uint32_t i = 0; i < flows->high_water; i++) {
		struct flow_entry *e = &flows->entries[i];
		if (flow_entry_is_passed(e))
			passing_on_adopted(a, e);
		else if (e->state != FLOW_FREE)
			agent_flow_adopted(a, e);
	}
	if (flows->high_water > 0)
		pinning_on_foreign_flows(a);
}

uint32_t agent_dip_flows(const struct agent *a, struct addr_ref dip)
{
	const struct unlisted_count *unlisted = &a->news.unlisted[addr_ref_is_handle(dip)];
	const bool is_machine = __atomic_load_n(&unlisted->dip.value, __ATOMIC_RELAXED) == dip.value;
	const uint32_t n_unlisted = is_machine ? (uint32_t)counter_read(&unlisted->n) : 0;
	return n_unlisted + dip_flows_read_open(&a->dip_flows, dip);
}

void agent_set_now(struct agent *a, struct mono_time now)
{
	a->now = now;
	flow_table_set_now(&a->flows, now);
	if (a->snat != NULL)
		a->snat->now = now;
	if (a->fastpath != NULL)
		a->fastpath->now_ms = (uint32_t)(now.us / 1000) | 1; // 0 is never
}

void agent_expire_flows(struct agent *a, struct mono_time now, uint64_t elapsed_us)
{
	if (a->config == NULL) // nothing passes, and what VIPs say of their flows is not known
		return;
	if (elapsed_us > FLOW_SWEEP_US)
		elapsed_us = FLOW_SWEEP_US;
	uint64_t budget = (uint64_t)a->flows.high_water * elapsed_us / FLOW_SWEEP_US + 1;
	flow_table_set_now(&a->flows, now);
	agent_flows_follow_reserve(a);
	agent_flows_go_on_ending(a, FLOWS_END_BUDGET);
	failover_poll(a, elapsed_us);
	recovery_poll(a);
	unanswered_go_on(a, UNANSWERED_BUDGET);
	unanswered_look(a, (uint32_t)budget);
	metering_tend(a, elapsed_us);
	counter_add(&a->counters.flows_expired, agent_flows_expire(a, (uint32_t)budget, true));
}

static const uint8_t *own_address6(const struct agent *a)
{
	return ip6_is_unspecified(a->settings.address6) ? NULL : a->settings.address6;
}

uint32_t agent_pins_begin(struct agent *a, uint64_t wall_us)
{
	if (a->pin_reports.n == 0)
		return 0;
	if (a->config == NULL || a->config->n_muxes == 0 || a->config->keys.signing.id == 0) {
		a->pin_reports.n = 0;
		return 0;
	}
	struct pin_reports_sender sender = { .addr = a->settings.address, .addr6 = own_address6(a) };
	const struct cluster_key *signing = &a->config->keys.signing;
	struct pin_reports_key key = { .id = signing->id, .bytes = cluster_key_own_bytes(signing) };
	uint32_t n = pin_reports_encode(&a->pin_reports, a->config->cluster_id, &key, &sender, wall_us);
	counter_add(&a->counters.pins_sent, n);
	return a->config->n_muxes;
}

// Over IPv4 where both have it, else over IPv6. False: they have no family in common.
static bool route_to_mux(const struct agent *a, const struct agent_mux *mux, struct pin_reports_route *route)
{
	if (a->settings.address != 0 && !addr_ref_is_ip6(mux->addr)) {
		route->src = a->settings.address;
		route->dst = addr_ref_ip4(mux->addr);
		return true;
	}
	struct addr_ref addr6 = addr_ref_is_ip6(mux->addr) ? mux->addr : mux->addr6;
	if (own_address6(a) == NULL || addr_ref_is_none(addr6))
		return false;
	route->src6 = a->settings.address6;
	route->dst6 = addr_handle_address(a->flows.handles, addr6);
	return true;
}

uint32_t agent_pins_write(const struct agent *a, uint32_t i, uint8_t *frame)
{
	const struct agent_mux *mux = &a->config->muxes[i];
	struct pin_reports_route route = { .src_mac = a->settings.uplink_mac };
	if (!route_to_mux(a, mux, &route))
		return 0;
	const struct neighbor_table *neighbors = route.src6 != NULL ? &a->neighbors6 : &a->neighbors;
	const struct mac *gateway = neighbor_table_select(neighbors, (uint32_t)(hash_mix64(mux->addr.value) >> 32));
	if (gateway == NULL)
		return 0;
	route.dst_mac = *gateway;
	return pin_reports_write(&a->pin_reports, &route, frame);
}

void agent_snat_order(struct agent *a, const struct snat_order *order)
{
	if (order->kind == SNAT_ORDER_VM_GONE)
		agent_flows_end(a, order->dip);
	else if (order->kind == SNAT_ORDER_HEALTH)
		unanswered_on_health(a, order);
	else if (order->kind == SNAT_ORDER_REPORT)
		pinning_on_report(a, order);
	else
		snat_order(a->snat, a->config, order, &a->flows);
	// A lease ends later than its ground, and flows may have begun on it meanwhile.
	const struct flow_tuple leased = { .vip = order->vip, .dip = order->dip };
	if (order->kind == SNAT_ORDER_END && a->config != NULL && !agent_config_allows_flow(a->config, &leased, true))
		a->review.serial = 0;
}

bool agent_snat_next_report(struct agent *a, struct snat_report *ret_report)
{
	if (mux_probe_next_report(a, ret_report))
		return true;
	return snat_next_report(a->snat, ret_report);
}

bool agent_snat_next_ready(struct agent *a, uint16_t *ret_slot)
{
	return snat_next_ready(a->snat, ret_slot);
}

void agent_snat_tend(struct agent *a, struct mono_time now, uint64_t elapsed_us)
{
	snat_settle(a->snat, &a->flows);
	snat_tend(a->snat, a->config, now, elapsed_us);
}

// ---- Single frames ----

void agent_from_host(struct agent *a, struct agent_packet *packets, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++) {
		ingress_host(a, &packets[i]);
		pipeline_run(a, &packets[i]);
	}
}

struct handover agent_unpack_handover(const struct agent *a, uint8_t *frame)
{
	const struct handover h = handover_read(frame);
	struct eth_header *eth = (struct eth_header *)frame;
	eth->dst = a->settings.uplink_mac;
	eth->src = (struct mac)AGENT_GATEWAY_MAC;
	return h;
}

void agent_take_over(struct agent *a, struct agent_packet *packets, const struct handover *handovers, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		ingress_handed(a, &packets[i], &handovers[i]);
	for (uint32_t i = 0; i < n; i++)
		lookup_prefetch_flow(a, &packets[i].in);
	for (uint32_t i = 0; i < n; i++) {
		lookup_prefetch_target(a, &packets[i].in);
		a->shard.n_hops = handovers[i].n_hops;
		pipeline_run(a, &packets[i]);
	}
	a->shard.n_hops = 0;
}

uint32_t agent_next_message(struct agent *a, uint8_t *frame, uint32_t *ret_shard)
{
	struct agent_packet p;
	struct decision d;
	while (own_next_message(a, frame, &p, &d)) {
		pipeline_send(a, &p, &d);
		if (ret_shard != NULL)
			*ret_shard = p.verdict == AGENT_HAND_OVER ? p.port : NO_SHARD;
		if (p.verdict == AGENT_HAND_OVER) {
			memmove(frame, p.frame, p.len);
			return p.len;
		}
		if (p.verdict != AGENT_TO_UPLINK)
			continue;
		counter_add(&a->counters.fastpath_messages, 1);
		return p.len;
	}
	return 0;
}

bool agent_next_idle_frame(struct agent *a, uint8_t *frame, struct agent_packet *ret_packet)
{
	struct decision d;
	bool is_for_filters;
	while (own_next_idle_frame(a, frame, ret_packet, &d, &is_for_filters)) {
		pipeline_send(a, ret_packet, &d);
		if (is_for_filters)
			((struct eth_header *)ret_packet->frame)->src = a->settings.uplink_mac;
		if (ret_packet->verdict != AGENT_DROP)
			return true;
	}
	return false;
}

bool agent_next_copy(struct agent *a, const struct agent_packet *relayed, uint32_t *cursor, uint8_t *room,
                     struct agent_packet *ret_packet)
{
	struct decision d;
	while (vrrp_next_copy(a, &relayed->in, cursor, room, ret_packet, &d)) {
		pipeline_send(a, ret_packet, &d);
		if (ret_packet->verdict != AGENT_DROP)
			return true;
	}
	return false;
}

// The configuration may have changed while it waited, so ingress checks it again.
void agent_release_fragment(struct agent *a, const struct agent_released *released, struct agent_packet *p)
{
	const bool is_from_vm = released->slot >= FRAGMENT_SLOTS;
	(is_from_vm ? ingress_vm : ingress_uplink)(a, p);
	const struct sender sender = { .dip = p->in.dip, .port = p->port };
	if (released->reason != DROP_NONE) {
		classify_invalid(&p->in, released->reason);
	} else if (p->in.kind == PACKET_FRAGMENT) {
		p->in.kind = PACKET_LATER_FRAGMENT;
		p->in.stored = released->decision;
	} else if (is_from_vm || a->config == NULL) {
		classify_invalid(&p->in, DROP_VM_NOT_READY);
	}
	p->in.notes = 0; // they were noted when it came
	pipeline_run(a, p);
	if (is_from_vm && a->config != NULL && a->config->has_egress_limits)
		egress_limit(a, p, 1, &sender);
}
