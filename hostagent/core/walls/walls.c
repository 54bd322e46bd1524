#include "hostagent/core/walls/walls.h"

#include "common/base/compiler.h"

static inline struct peer_key remote_of(const struct flow_tuple *t)
{
	return t->remote6 != nullptr ? peer_key_of_ip6(t->remote6) : peer_key_of_ip4(addr_ref_ip4(t->remote));
}

// The block that holds the remote, if that is in the DIP's own network; else NULL.
static inline const struct prefix_pair *find_block(const struct dip_wall *d, const struct flow_tuple *t)
{
	if (__builtin_expect(d->to_vm == nullptr, 1))
		return nullptr;
	return prefix_swap_lookup(d->to_vm, flow_tuple_remote_bytes(t), t->remote6 != nullptr);
}

static HOT_PATH bool groups_allow(const struct walls *w, const struct dip_wall *d, enum rule_direction direction,
                                  const struct flow_tuple *t)
{
	const struct ruleset *rules = d->rules[direction];
	if (rules == nullptr)
		return true;
	const uint64_t *service =
		ruleset_find_service(rules, t->protocol, be16_to(direction == RULE_IN ? t->dip_port : t->remote_port));
	const struct prefix_pair *block = find_block(d, t);
	struct peer_key as_vm_sees = remote_of(t);
	if (block != nullptr)
		as_vm_sees.high ^= __builtin_bswap64(block->flip);
	if (ruleset_matches_address(rules, service, as_vm_sees))
		return true;
	const struct wall_peer *peer = walls_find_peer(w, remote_of(t));
	return peer->groups != nullptr && peer->tenant == d->tenant && ruleset_matches_groups(rules, service, peer->groups);
}

// The walls see a connection to a floating IP as one to the DIP, so a tuple with a VIP is that of an endpoint.
APART static bool implicit_group_allows(const struct walls *w, const struct dip_wall *d, const struct flow_tuple *t)
{
	if (!addr_ref_equal(t->vip, t->dip) || find_block(d, t) != nullptr)
		return true;
	return walls_find_peer(w, remote_of(t))->tenant == d->tenant || groups_allow(w, d, RULE_IN, t);
}

// ---- access lists ----

// Goes through the lists that hold for a flow: those of its port, then those of ranges.
struct list_search {
	uint64_t key;
	uint32_t at;
	be16 port; // of the key
};

static inline struct list_search search_port(const struct flow_tuple *t, be16 port)
{
	const uint64_t key = walls_list_key(t->vip, port, ip_protocol_of_endpoint(t->protocol));
	return (struct list_search){ .key = key, .at = walls_start(key), .port = port };
}

// NULL: there are no more.
static inline const struct wall_list *next_list(const struct walls *w, const struct flow_tuple *t,
                                                struct list_search *s)
{
	for (;;) {
		const struct wall_list *l = walls_next_list(w, s->key, &s->at);
		if (l->access != nullptr &&
		    (s->port != 0 || (be16_to(t->vip_port) >= l->first_port && be16_to(t->vip_port) <= l->last_port)))
			return l;
		if (l->access == nullptr && (!w->has_ranges || s->port == 0))
			return nullptr;
		if (l->access == nullptr)
			*s = search_port(t, 0);
	}
}

static bool list_allows(const struct wall_list *l, const struct flow_tuple *t)
{
	return t->remote6 != nullptr ? access_list_allows6(l->access, t->remote6)
	                             : access_list_allows4(l->access, addr_ref_ip4(t->remote));
}

// Of a connection to the DIP itself.
APART static bool vm_lists_allow(const struct walls *w, const struct dip_wall *d, const struct flow_tuple *t)
{
	const uint64_t key = walls_vm_key(t->dip);
	const uint64_t tenant = walls_find_peer(w, remote_of(t))->tenant;
	uint32_t at = walls_start(key);
	for (const struct wall_list *l; (l = walls_next_list(w, key, &at))->access != nullptr;)
		if (l->tenant == tenant || list_allows(l, t))
			return true;
	return tenant != 0 && tenant == d->tenant;
}

// To the DIP itself comes whom any endpoint on that port would let in, and the tenant's own VMs.
APART static bool lists_allow(const struct walls *w, const struct dip_wall *d, const struct flow_tuple *t,
                              uint32_t n_endpoints)
{
	struct list_search search = search_port(t, t->vip_port);
	const struct wall_list *l = next_list(w, t, &search);
	if (l == nullptr)
		return !d->has_vm_lists || n_endpoints > 0 || !addr_ref_equal(t->vip, t->dip) || vm_lists_allow(w, d, t);
	if (!addr_ref_equal(t->vip, t->dip))
		return list_allows(l, t);
	const uint64_t tenant = walls_find_peer(w, remote_of(t))->tenant;
	uint32_t n_lists = 0;
	for (; l != nullptr; l = next_list(w, t, &search), n_lists++)
		if (l->tenant == tenant || list_allows(l, t))
			return true;
	return n_lists < n_endpoints || (tenant != 0 && tenant == d->tenant);
}

enum drop_reason walls_evaluate_in(const struct walls *w, const struct flow_tuple *t, uint32_t n_endpoints)
{
	const struct dip_wall *d = walls_find_dip(w, t->dip);
	if (w->n_lists > 0 && find_block(d, t) == nullptr && !lists_allow(w, d, t, n_endpoints))
		return DROP_ACCESS_DENIED;
	if (d->is_closed)
		return implicit_group_allows(w, d, t) ? DROP_NONE : DROP_VM_CLOSED;
	return groups_allow(w, d, RULE_IN, t) ? DROP_NONE : DROP_GROUP_IN;
}

bool walls_need_only_list(const struct walls *w, const struct flow_tuple *t, const struct access_list **ret_list)
{
	const struct dip_wall *d = walls_find_dip(w, t->dip);
	const struct ruleset *rules = d->rules[RULE_IN];
	struct list_search search = search_port(t, t->vip_port);
	const struct wall_list *l = w->n_lists > 0 ? next_list(w, t, &search) : nullptr;
	*ret_list = l != nullptr ? l->access : nullptr;
	return rules == nullptr || d->is_closed ||
	       ruleset_matches_all(rules, ruleset_find_service(rules, t->protocol, be16_to(t->dip_port)),
	                           addr_ref_is_ip6(t->dip));
}

// ---- the infrastructure, and the operator's rules ----

APART static bool matches(const struct ruleset *rules, const struct flow_tuple *t)
{
	return ruleset_matches_address(rules, ruleset_find_service(rules, t->protocol, be16_to(t->remote_port)),
	                               remote_of(t));
}

bool walls_is_infrastructure(const struct walls *w, const struct flow_tuple *t)
{
	if (!walls_may_be_infrastructure(w, flow_tuple_remote_bytes(t), t->remote6 != nullptr))
		return false;
	const bool is_machine = walls_find_peer(w, remote_of(t))->n_closers > 0;
	const struct dip_wall *d = w->has_members ? walls_find_dip(w, t->dip) : nullptr;
	if (d != nullptr && d->to_vm != nullptr)
		return find_block(d, t) == nullptr && (is_machine || matches(w->closed_to_members, t));
	return (is_machine && w->closes_machines) || matches(w->closed, t);
}

bool walls_is_open(const struct walls *w, const struct flow_tuple *t)
{
	return matches(w->open, t);
}

static inline bool is_blocked(const struct dip_wall *d, const struct flow_tuple *t)
{
	return d->blocked != nullptr && matches(d->blocked, t) && !matches(d->exempt, t);
}

bool walls_is_blocked(const struct walls *w, const struct flow_tuple *t)
{
	return is_blocked(walls_find_dip(w, t->dip), t);
}

enum drop_reason walls_evaluate_out(const struct walls *w, const struct flow_tuple *t)
{
	if (walls_is_infrastructure(w, t) && !walls_is_open(w, t))
		return DROP_INFRASTRUCTURE;
	const struct dip_wall *d = walls_find_dip(w, t->dip);
	if (is_blocked(d, t))
		return DROP_BLOCKED;
	return groups_allow(w, d, RULE_OUT, t) ? DROP_NONE : DROP_GROUP_OUT;
}

enum drop_reason walls_check_routed(const struct walls *w, const struct flow_tuple *t, enum flow_direction first)
{
	const bool is_in = first == FLOW_INBOUND;
	const struct dip_wall *d = walls_find_dip(w, t->dip);
	const struct ruleset *rules = d->rules[is_in ? RULE_IN : RULE_OUT];
	if (rules == nullptr || d->is_closed) // the routes of a network are its tenant's own
		return DROP_NONE;
	const uint64_t *service = ruleset_find_service(rules, t->protocol, be16_to(is_in ? t->dip_port : t->remote_port));
	if (ruleset_matches_address(rules, service, remote_of(t)))
		return DROP_NONE;
	return is_in ? DROP_GROUP_IN : DROP_GROUP_OUT;
}

bool walls_need_flow(const struct walls *w, const struct flow_tuple *t)
{
	struct list_search search = search_port(t, t->vip_port);
	const struct dip_wall *d = walls_find_dip(w, t->dip);
	if (is_blocked(d, t))
		return true;
	if (find_block(d, t) != nullptr)
		return d->rules[RULE_IN] != nullptr && !d->is_closed;
	if (d->to_vm != nullptr && walls_is_open(w, t)) // only the flow lets the answers into the network
		return true;
	return d->rules[RULE_IN] != nullptr || (d->has_vm_lists && !vm_lists_allow(w, d, t)) ||
	       next_list(w, t, &search) != nullptr || walls_is_infrastructure(w, t);
}
