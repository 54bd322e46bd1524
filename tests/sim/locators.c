#include "tests/sim/locators.h"

#include "common/base/check.h"
#include "common/base/memory.h"
#include "hostagent/core/path/agent.h"
#include "hostagent/core/path/network/locators.h"
#include "tests/sim/networks.h"
#include "tests/sim/snat.h"

#define PREFIX_BASE 0x0a800000u // 10.128.0.0/9
#define PLAN_US 1000000u

static uint32_t count_prefix_addresses(const struct sim *s)
{
	return 1u << (32 - s->options.locator_bits);
}

void locators_fill_host(const struct sim *s, struct node_info *host)
{
	const uint32_t number = be32_to(ip_addr_to_v4(&host->addr)) - HOST_BASE;
	const be32 first = be32_from(PREFIX_BASE + number * count_prefix_addresses(s));
	host->prefixes[host->n_prefixes++] =
		(struct ip_prefix){ .addr = ip_addr_from_v4(first), .bits = (uint8_t)s->options.locator_bits };
}

uint32_t locators_find_host(const struct sim *s, be32 address)
{
	if (!sim_has_locators(s))
		return NONE;
	const uint32_t host = (be32_to(address) - PREFIX_BASE) / count_prefix_addresses(s);
	return host < s->options.n_hosts ? host : NONE;
}

// ---- Routes ----

static bool does_host_announce(const struct sim *s, uint32_t vm)
{
	const struct ip_addr addr = ip_addr_from_v4(dip_address(s, vm));
	const struct dip_info *dip = store_lookup_dip(&s->hosts[s->vms[vm].routed].store, &addr);
	return dip != NULL && dip_info_needs_route(dip);
}

// Routers drop a route at once and learn it late, which is the worst case for a change-over.
bool locators_is_routed(const struct sim *s, uint32_t vm)
{
	return !sim_has_locators(s) || (does_host_announce(s, vm) && s->vms[vm].route_due_us <= s->now_us);
}

static void delay_new_routes(struct sim *s)
{
	for (uint32_t vm = 0; vm < s->options.n_dips; vm++)
		if (!does_host_announce(s, vm))
			s->vms[vm].route_due_us = s->now_us + us_of(s->options.detect_s);
}

// ---- Packets ----

static be32 destination_of(struct sim_packet *p)
{
	return header_dst(packet_frame(p) + ETH_BYTES);
}

void locators_on_host_sends(struct sim *s, uint32_t host, struct sim_packet *p)
{
	const struct agent_config *c = host_agent(s, host)->config;
	const be32 dip = destination_of(p);
	p->meant_dip = 0;
	if (!locators_are_used(c) || !locators_to_uplink(c, packet_frame(p), p->len))
		return;
	p->meant_dip = dip;
	s->stats.located++;
}

void locators_on_host_receives(struct sim *s, uint32_t host, struct sim_packet *p)
{
	const struct agent_config *c = host_agent(s, host)->config;
	if (!locators_are_used(c))
		return;
	const uint32_t n_removed = locators_from_uplink(c, packet_frame(p), p->len);
	p->offset += n_removed;
	p->len -= n_removed;
	if (p->meant_dip != 0 && p->meant_dip != destination_of(p) && dip_number(s, destination_of(p)) != NONE)
		s->stats.stale_locators++;
	else
		p->meant_dip = 0;
}

void locators_on_arrival(struct sim *s, uint32_t vm, const struct sim_packet *p)
{
	if (p->meant_dip != 0 && p->meant_dip != dip_address(s, vm))
		truth_violated(s, VIOLATION_LOCATOR, "VM %u got a packet for VM %u", vm, dip_number(s, p->meant_dip));
}

be32 locators_show_dip(const struct sim *s, uint32_t mux, uint8_t *frame)
{
	const struct store *store = &s->muxes[mux].store;
	const be32 destination = header_dst(frame + ETH_BYTES);
	if (locators_find_host(s, destination) == NONE)
		return 0;
	for (uint32_t i = 0; i < store->dips.n; i++)
		if (ip_addr_to_v4(&store_dip(store, i)->locator) == destination)
			store32(frame + ETH_BYTES + 16, ip_addr_to_v4(&store_dip(store, i)->dip));
	return destination;
}

void locators_hide_dip(struct sim_packet *p, be32 destination)
{
	p->meant_dip = destination != 0 ? destination_of(p) : 0;
	if (destination != 0)
		store32(packet_frame(p) + ETH_BYTES + 16, destination);
}

// ---- The leader ----

static struct held_versions find_held_versions(struct sim *s, uint32_t node)
{
	const struct subscriber *sub = subscriber_of(s, node);
	if (sim_is_sabotaged(s, "no-acks"))
		return (struct held_versions){ s->state.store.version, UINT64_MAX };
	if (!sub->is_connected)
		return (struct held_versions){ 0, sub->left_version };
	return (struct held_versions){ distribution_version(&sub->distribution, &s->state), UINT64_MAX };
}

struct all_held {
	const struct sim *s;
	const struct held_versions *of_nodes;
};

static uint64_t find_host_version(const char *name, const void *user)
{
	const struct all_held *held = user;
	const struct node_info *host = store_lookup_host(&held->s->state.store, name);
	return held->of_nodes[node_of_host(held->s, be32_to(ip_addr_to_v4(&host->addr)) - HOST_BASE)].acknowledged;
}

static void follow_plan(struct sim *s)
{
	const uint32_t n_nodes = s->options.n_muxes + s->options.n_hosts;
	struct held_versions *held = memory_array(n_nodes, sizeof *held);
	const char **hosts = memory_array(n_nodes, sizeof *hosts);
	struct locator_acks acks = { find_host_version, &(struct all_held){ s, held }, UINT64_MAX, held, n_nodes, hosts };
	struct change_list changes = { 0 };
	CHECK(held != NULL && hosts != NULL);
	for (uint32_t i = 0; i < s->state.store.hosts.n; i++) {
		const struct node_info *host = store_host(&s->state.store, i);
		hosts[node_of_host(s, be32_to(ip_addr_to_v4(&host->addr)) - HOST_BASE)] = host->name;
	}
	for (uint32_t node = 0; node < n_nodes; node++) {
		held[node] = find_held_versions(s, node);
		if (node < s->options.n_muxes && held[node].latest == UINT64_MAX && held[node].acknowledged < acks.of_muxes)
			acks.of_muxes = held[node].acknowledged;
	}
	if (acks.of_muxes == UINT64_MAX)
		acks.of_muxes = 0;
	CHECK(locator_plan_next(&s->locator_plan, &s->state.store, &s->state.index, &acks, &changes) == 0);
	memory_free(held);
	memory_free(hosts);
	for (uint32_t i = 0; i < changes.n; i++)
		s->stats.locator_steps += changes.items[i].key.kind == OBJECT_DIP;
	if (changes.n > 0)
		managers_commit_plan(s, &changes);
	change_list_fini(&changes);
}

void locators_tick(struct sim *s)
{
	if (!sim_has_locators(s))
		return;
	delay_new_routes(s);
	if (!managers_lead(s)) {
		s->locator_plan = (struct locator_plan){ 0 };
	} else if (s->now_us >= s->next_plan_us) {
		s->next_plan_us = s->now_us + PLAN_US;
		follow_plan(s);
	}
}
