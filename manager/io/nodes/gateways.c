// Routers' addresses, as muxes and agents name them when they subscribe: a VIP or DIP that has one would take the network apart.
#include "manager/io/nodes/gateways.h"

#include "manager/io/nodes/node.h"

#define GATEWAYS_MAX 64 // different ones that are looked at

struct gateways {
	uint32_t n;
	struct {
		struct ip_addr addr;
		const struct subscribe *of;
	} items[GATEWAYS_MAX];
};

// Whose gateway it is; NULL: nobody's.
static const struct subscribe *find(const struct gateways *g, const struct ip_addr *addr)
{
	for (uint32_t i = 0; i < g->n; i++)
		if (ip_addr_equal(&g->items[i].addr, addr))
			return g->items[i].of;
	return NULL;
}

static void collect(const struct server *s, struct gateways *g)
{
	for (uint32_t i = 0; i < s->roster.n; i++) {
		const struct subscribe *sub = s->roster.items[i]->subscribe;
		for (uint32_t k = 0; k < sub->n_gateways && g->n < GATEWAYS_MAX; k++) {
			if (find(g, &sub->gateways[k].addr) != NULL)
				continue;
			g->items[g->n].addr = sub->gateways[k].addr;
			g->items[g->n++].of = sub;
		}
	}
}

static bool is_new(const struct store *store, const struct change *c)
{
	return !c->is_delete && ((c->key.kind == OBJECT_VIP && store_lookup_vip(store, &c->key.addr) == NULL) ||
	                         (c->key.kind == OBJECT_DIP && store_lookup_dip(store, &c->key.addr) == NULL));
}

int gateways_check(const struct server *s, const struct change_list *changes, struct error *err)
{
	struct gateways g = { 0 };
	char text[IP_ADDR_TEXT_BYTES];
	bool is_collected = false;
	for (uint32_t i = 0; i < changes->n; i++) {
		const struct change *c = &changes->items[i];
		if (!is_new(&s->machine.state.store, c))
			continue;
		if (!is_collected)
			collect(s, &g);
		is_collected = true;
		const struct subscribe *sub = find(&g, &c->key.addr);
		if (sub == NULL)
			continue;
		return error_set(err, ERR_CONFLICT, "%s: %s is a gateway of %s \"%s\"; choose another address",
		                 c->key.kind == OBJECT_VIP ? "vip" : "dip", ip_addr_format(&c->key.addr, text),
		                 sub->role == ROLE_MUX ? "mux" : "host", sub->node.name);
	}
	return 0;
}
