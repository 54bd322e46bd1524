// The authorizations of a snapshot (config.h). authorizations.h describes them.
#include <stdlib.h>
#include <string.h>

#include "common/base/reserve.h"
#include "common/model/objects/covered.h"
#include "hostagent/core/config/config_build.h"

static bool authorization_is_used(const void *slot)
{
	return !addr_ref_is_none(((const struct ground *)slot)->dip);
}

static uint32_t authorization_start(const void *slot)
{
	const struct ground *g = slot;
	return config_service_start(g->vip, g->port, g->protocol) + addr_map_start(g->dip);
}

static const struct map_kind grounds = { sizeof(struct ground), authorization_is_used, authorization_start };

// Returns the authorization with this key, or nullptr if there is none. `c` may be null.
static inline struct ground *find_authorization(const struct agent_config *c, const struct ground *key)
{
	if (c == nullptr)
		return nullptr;
	for (uint32_t i = authorization_start(key);; i++) {
		struct ground *g = &c->grounds.slots[i & c->grounds.mask];
		if (!authorization_is_used(g))
			return nullptr;
		if (addr_ref_equal(g->vip, key->vip) && addr_ref_equal(g->dip, key->dip) && g->port == key->port &&
		    g->protocol == key->protocol)
			return g;
	}
}

const struct ground *agent_config_find_authorization(const struct agent_config *c, const struct ground *key)
{
	return find_authorization(c, key);
}

const struct ground *agent_config_authorization_of_dip(const struct agent_config *c, struct addr_ref dip)
{
	return find_authorization(c, &(struct ground){ .vip = dip, .dip = dip, .protocol = AUTHORIZATION_ALL });
}

const struct ground *agent_config_ground_of_snat(const struct agent_config *c, struct addr_ref dip, struct addr_ref vip)
{
	return find_authorization(c, &(struct ground){ .vip = vip, .dip = dip, .protocol = AUTHORIZATION_SNAT });
}

struct addr_ref agent_config_member_at(const struct agent_config *c, uint16_t port, struct addr_ref vip)
{
	for (uint32_t i = c->dips_of_port[port][addr_ref_is_ip6(vip)]; i != 0; i = c->dips[i - 1].next_of_port)
		if (find_authorization(
				c, &(struct ground){ .vip = vip, .dip = c->dips[i - 1].ref, .protocol = AUTHORIZATION_PAIR }) !=
		    nullptr)
			return c->dips[i - 1].ref;
	return ADDR_REF_NONE;
}

const void *agent_config_member_line(const struct agent_config *c, struct addr_ref dip, struct addr_ref vip)
{
	const struct ground key = { .vip = vip, .dip = dip, .protocol = AUTHORIZATION_PAIR };
	return &c->grounds.slots[authorization_start(&key) & c->grounds.mask];
}

// The lists of a whole VIP are evaluated for each packet without a flow. Flows from before the DIP had the whole VIP
// must obey them, too.
static bool is_denied_by_whole(const struct agent_config *c, const struct flow_tuple *t)
{
	const uint8_t *vip = t->remote6 != nullptr ? addr_handle_address(c->handles, t->vip) : (const uint8_t *)&t->vip;
	const struct agent_whole *w = whole_map_find_vip(&c->wholes, c->handles, vip, t->remote6 != nullptr);
	if (w == nullptr || w->rules == nullptr || w->rules->access == nullptr)
		return false;
	return t->remote6 != nullptr ? !access_list_allows6(w->rules->access, t->remote6)
	                             : !access_list_allows4(w->rules->access, addr_ref_ip4(t->remote));
}

const struct ground *agent_config_authorization_of_flow(const struct agent_config *c, const struct flow_tuple *t,
                                                        bool is_begun_by_vm)
{
	struct ground key = { .vip = t->vip, .dip = t->dip, .protocol = AUTHORIZATION_SNAT };
	if (!is_begun_by_vm) {
		key.protocol = ip_protocol_of_endpoint(t->protocol);
		key.port = agent_config_first_port(c, t->vip, t->vip_port, key.protocol);
	}
	const struct ground *g = find_authorization(c, &key);
	if (g != nullptr && !(g->was_whole && t->dip_port == t->vip_port))
		return g;
	g = find_authorization(c, &(struct ground){ .vip = t->vip, .dip = t->dip, .protocol = AUTHORIZATION_ALL });
	return g != nullptr && !addr_ref_equal(t->vip, t->dip) && is_denied_by_whole(c, t) ? nullptr : g;
}

// ---- Building ----

uint64_t agent_config_hash_name(const struct agent_config *c, const char *name)
{
	return name[0] == '\0' ? 0 : hash_bytes(name, strlen(name), c->grounds.seed) | 1;
}

// Returns true if one name's hash has replaced another's. Getting a name for the first time is not a change of owner.
static bool is_other(uint64_t before, uint64_t now)
{
	return before != 0 && before != now;
}

// Inserts or replaces an authorization. `old` is its counterpart in the previous snapshot, or null.
static void put_authorization(struct config_build *b, struct ground g, const struct ground *old, bool has_other_vm)
{
	struct ground_map *m = &b->config->grounds;
	if (old != nullptr && (has_other_vm || is_other(old->tenant, g.tenant)))
		g.handover = m->last_handover = b->previous->grounds.last_handover + 1;
	else if (old != nullptr)
		g.handover = old->handover;
	if (old != nullptr)
		g.vm_handover = has_other_vm ? g.handover : old->vm_handover;
	struct ground *same = find_authorization(b->config, &g);
	if (same != nullptr)
		*same = g;
	else if (b->code == 0)
		config_note(b, map_insert(MAP_OF(&grounds, m), &g));
}

static void put_outside(struct config_build *b, const struct ip_addr *dip, const char *host)
{
	const struct node_info *node = store_lookup_host(b->store, host);
	const struct ip_addr *addr = node != nullptr ? outside_addr_for(&node->outside, dip) : nullptr;
	if (addr == nullptr || !config_may_use_outside(b, dip))
		return;
	const struct ground g = { .vip = config_handle(b, addr),
		                      .dip = config_handle(b, dip),
		                      .protocol = AUTHORIZATION_SNAT };
	put_authorization(b, g, nullptr, false);
}

static void put_dip(struct config_build *b, const struct dip_info *info)
{
	const struct dip_policy *policy = store_lookup_policy(b->store, &info->dip);
	const struct addr_ref dip = config_handle(b, &info->dip);
	struct ground g = { .vip = dip,
		                .dip = dip,
		                .protocol = AUTHORIZATION_ALL,
		                .tenant = policy != nullptr ? agent_config_hash_name(b->config, policy->tenant) : 0,
		                .vm = (uint32_t)agent_config_hash_name(b->config, info->vm),
		                .interface = (uint32_t)agent_config_hash_name(b->config, info->interface) };
	const struct ground *old = find_authorization(b->previous, &g);
	// An attachment may rename the VM at its interface. A start never does: the address was deleted in between.
	const bool has_other_vm =
		old != nullptr && is_other(old->vm, g.vm) && (old->interface != g.interface || info->declared != 0);
	// The connections of a closed member have no flows within its network.
	const bool is_closed = dip_policy_is_closed(policy) && !network_prefixes_contain(&b->store->settings, &info->dip);
	const bool is_tracked = is_closed || (policy != nullptr && policy->n_groups > 0);
	g.had_no_groups = !is_tracked || (old != nullptr && old->had_no_groups && !has_other_vm);
	put_authorization(b, g, old, has_other_vm);
	put_outside(b, &info->dip, info->host);
	put_outside(b, &info->dip, info->move.other_host);
	put_outside(b, &info->dip, info->move.first_host);
}

void config_set_dip_grounds(struct config_build *b)
{
	for (uint32_t i = 0; i < b->config->own.n; i++)
		put_dip(b, config_own_dip(b, i));
}

static void remove_authorization(struct agent_config *c, const struct ground *key)
{
	const struct ground *g = find_authorization(c, key);
	if (g != nullptr)
		map_remove(MAP_OF(&grounds, &c->grounds), (uint32_t)(g - c->grounds.slots));
}

// Counts the VIP of an AUTHORIZATION_PAIR for its DIP's port, just before the pair is put or removed.
static void count_pair(struct agent_config *c, const struct ground *pair, int by)
{
	const uint16_t port = agent_config_lookup_dip(c, pair->dip);
	const struct ground *present = find_authorization(c, pair);
	if (port == AGENT_NO_PORT || (present != nullptr) == (by > 0))
		return;
	c->tenancy[port].vip_tenants += (uint64_t)by * (uint32_t)(by > 0 ? pair : present)->tenant;
	c->tenancy[port].n_vips += (uint32_t)by;
}

// Counts a DIP's authorization for a part of a VIP in or out. Only the first call for a DIP takes effect. A DIP that is
// no longer listed keeps the port that it had.
static void count_part(struct config_build *b, struct ground g, const struct ip_addr *dip, bool is_listed, int by)
{
	g.dip = config_handle(b, dip);
	if (agent_config_authorization_of_dip(b->config, g.dip) == nullptr || addr_ref_equal(g.vip, g.dip))
		return;
	const struct ground pair = { .vip = g.vip, .dip = g.dip, .protocol = AUTHORIZATION_PAIR, .tenant = g.tenant };
	count_pair(b->config, &pair, by);
	if (by < 0) {
		remove_authorization(b->config, &g);
		remove_authorization(b->config, &pair);
	}
	if (by < 0 || find_authorization(b->config, &g) != nullptr)
		return;
	const struct ground *old = find_authorization(b->previous, &g);
	if (old != nullptr) {
		g.asked_port = is_listed ? g.asked_port : old->asked_port;
		g.dip_port = is_listed ? g.dip_port : old->dip_port;
		g.as_is = is_listed ? g.as_is : old->as_is;
		g.earlier_port = old->asked_port != g.asked_port ? old->asked_port : old->earlier_port;
	}
	const struct ground whole = { .vip = g.vip, .dip = g.dip, .protocol = AUTHORIZATION_ALL };
	g.was_whole &= old != nullptr ? old->was_whole : find_authorization(b->previous, &whole) != nullptr;
	const struct ground *old_pair = find_authorization(b->previous, &pair);
	put_authorization(b, g, old_pair, false);
	put_authorization(b, pair, old_pair, false);
}

static void count_endpoint(struct config_build *b, struct ground g, const struct endpoint *e,
                           const struct vip_history *history, int by)
{
	const bool follows_answers = e->protocol == IP_PROTO_UDP && e->last_port == 0 && !e->answers_from_one_port;
	g.port = be16_from(e->port);
	g.protocol = e->protocol;
	g.as_is = e->as_is;
	g.max_connections = e->max_connections;
	g.max_client_connections = e->max_client_connections;
	for (uint32_t i = 0; i < e->n_dips; i++) {
		g.asked_port = follows_answers ? be16_from(e->dips[i].port) : 0;
		g.dip_port = e->last_port == 0 ? be16_from(e->dips[i].port) : 0;
		g.was_whole = e->dips[i].port != 0 && e->dips[i].port != e->port; // count_part completes the condition
		count_part(b, g, &e->dips[i].dip, true, by);
	}
	g.was_whole = true;
	const struct endpoint_history *h = vip_history_lookup(history, e->protocol, e->port);
	struct history_walk w = {};
	for (const struct ip_addr *dip; h != nullptr && (dip = endpoint_history_next_dip(h, &w)) != nullptr;)
		if (!vip_history_is_gone(history, dip))
			count_part(b, g, dip, false, by);
}

void config_count_grounds(struct config_build *b, const struct vip_config *vip, const struct vip_history *history,
                          int by)
{
	struct ground g = { .vip = config_handle(b, &vip->vip),
		                .protocol = AUTHORIZATION_ALL,
		                .tenant = agent_config_hash_name(b->config, vip->tenant) };
	if (vip_config_has_vm(vip))
		count_part(b, g, &vip->vm.dip, true, by);
	g.protocol = AUTHORIZATION_SNAT;
	g.as_is = vip->snat.as_is;
	for (uint32_t i = 0; i < vip->n_snat_dips; i++)
		count_part(b, g, &vip->snat_dips[i], true, by);
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		count_endpoint(b, g, &vip->endpoints[i], history, by);
}

int config_init_grounds(struct agent_config *c)
{
	return map_init(MAP_OF(&grounds, &c->grounds));
}

// ---- The reserves of the host's tables ----

struct port_owner {
	uint32_t tenant; // a hash; 0: none
	uint16_t port;
	uint32_t n_dips;
};

// A VM without a tenant counts for that of its VIPs. With VIPs of several tenants, it counts as a further one.
static struct port_owner find_owner(const struct config_build *b, uint16_t port)
{
	const struct agent_config *c = b->config;
	const struct port_tenancy *t = &c->tenancy[port];
	struct port_owner owner = { .tenant = t->n_vips > 0 ? (uint32_t)(t->vip_tenants / t->n_vips) : 0, .port = port };
	for (int family = 0; family < 2; family++)
		for (uint32_t i = c->dips_of_port[port][family]; i != 0; i = c->dips[i - 1].next_of_port, owner.n_dips++) {
			const struct dip_policy *policy = store_lookup_policy(b->store, &c->dips[i - 1].dip);
			if (policy != nullptr && policy->tenant[0] != '\0')
				owner.tenant = (uint32_t)agent_config_hash_name(c, policy->tenant);
		}
	return owner;
}

static int compare_owners(const void *a, const void *b)
{
	const uint32_t x = ((const struct port_owner *)a)->tenant;
	const uint32_t y = ((const struct port_owner *)b)->tenant;
	return (x > y) - (x < y);
}

void config_divide_reserves(struct config_build *b)
{
	struct agent_config *c = b->config;
	struct port_owner owners[AGENT_PORTS_MAX];
	uint32_t n = 0;
	for (uint16_t port = 0; port < c->n_ports; port++)
		if (c->ports[port].has_dip)
			owners[n++] = find_owner(b, port);
	qsort(owners, n, sizeof *owners, compare_owners);
	uint32_t n_tenants = 0;
	for (uint32_t i = 0; i < n; i++)
		n_tenants += i == 0 || owners[i].tenant != owners[i - 1].tenant;
	c->has_reserves = n_tenants > 2 || (n_tenants == 2 && owners[0].tenant != 0);
	for (uint32_t first = 0, end = 0; first < n; first = end) {
		uint32_t n_dips = 0;
		for (; end < n && owners[end].tenant == owners[first].tenant; end++)
			n_dips += owners[end].n_dips;
		for (uint32_t i = first; i < end; i++)
			c->tenancy[owners[i].port].n_parts = c->has_reserves ? n_tenants * n_dips : 0;
	}
}

bool agent_config_reserve_admits(const struct agent_config *c, struct addr_ref dip, uint32_t capacity,
                                 uint32_t n_wanted)
{
	const uint16_t port = c != nullptr ? agent_config_lookup_dip(c, dip) : AGENT_NO_PORT;
	return port == AGENT_NO_PORT || reserve_admits(capacity, n_wanted, c->tenancy[port].n_parts);
}
