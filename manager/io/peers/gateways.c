// Routers' addresses, as muxes and agents name them when they subscribe: a VIP or DIP that has one would take the network apart.
#include "manager/io/peers/gateways.h"

#include "common/model/value_text.h"
#include "manager/core/networks/prefix_rules.h"
#include "manager/io/peers/node.h"
#include "manager/io/peers/roster.h"

static bool is_new(const struct store *store, const struct change *c)
{
	if (c->is_delete || change_names_network(c)) // a private address may be a router's, too
		return false;
	return (c->key.kind == OBJECT_VIP && store_lookup_vip(store, &c->key.addr) == nullptr) ||
	       (c->key.kind == OBJECT_DIP && store_lookup_dip(store, &c->key.addr) == nullptr);
}

// The state machine knows no gateways, so it could not skip them when it allocates.
static int check_pool(const struct roster *roster, const struct pool *pool, struct error *err)
{
	for (uint32_t i = 0; i < roster->n; i++) {
		const struct node *node = roster->items[i];
		for (uint32_t k = 0; k < node->subscribe->n_gateways; k++)
			if (pool_has_addr(pool, &node->subscribe->gateways[k].addr))
				return error_set(err, ERR_CONFLICT, "addresses: %s is a gateway of %s \"%s\"; leave it out of the pool",
				                 IP_ADDR_TEXT(&node->subscribe->gateways[k].addr),
				                 node->role == ROLE_MUX ? "mux" : "host", node->name);
	}
	return 0;
}

// Likewise. Only a new prefix counts, so that a router which came later does not block other settings.
static int check_prefixes(const struct server *s, const struct cluster_settings *next, struct error *err)
{
	for (uint32_t i = 0; i < next->n_network_prefixes; i++) {
		const struct ip_prefix *prefix = &next->network_prefixes[i];
		struct object_walk walk = object_index_within(&s->roster->gateways, prefix);
		const struct node *node = object_walk_next(&walk);
		if (node != nullptr && !prefix_rules_cover(&s->machine.state.store.settings, prefix))
			return error_set(err, ERR_CONFLICT, "networks.prefixes: %s contains a gateway of %s \"%s\"; choose another",
			                 IP_PREFIX_TEXT(prefix), node->role == ROLE_MUX ? "mux" : "host", node->name);
	}
	return 0;
}

int gateways_check(const struct server *s, const struct change_list *changes, struct error *err)
{
	for (uint32_t i = 0; i < changes->n; i++) {
		const struct change *c = &changes->items[i];
		if (c->key.kind == OBJECT_POOL && !c->is_delete && check_pool(s->roster, c->pool, err) != 0)
			return ERR_CONFLICT;
		if (c->key.kind == OBJECT_SETTINGS && !c->is_delete && check_prefixes(s, &c->settings, err) != 0)
			return ERR_CONFLICT;
		if (!is_new(&s->machine.state.store, c))
			continue;
		const struct node *node = roster_find_gateway(s->roster, &c->key.addr);
		if (node == nullptr)
			continue;
		error_set(err, ERR_CONFLICT, "%s: %s is a gateway of %s \"%s\"; choose another address",
		          c->key.kind == OBJECT_VIP ? "vip" : "dip", IP_ADDR_TEXT(&c->key.addr),
		          node->role == ROLE_MUX ? "mux" : "host", node->name);
		return c->key.kind == OBJECT_VIP ? error_set_change(err, i, changes->n) : ERR_CONFLICT;
	}
	return 0;
}
