// Routers' addresses, as muxes and agents name them when they subscribe: a VIP or DIP that has one would take the network apart.
#include "manager/io/peers/gateways.h"

#include "manager/io/peers/node.h"
#include "manager/io/peers/roster.h"

static bool is_new(const struct store *store, const struct change *c)
{
	return !c->is_delete && ((c->key.kind == OBJECT_VIP && store_lookup_vip(store, &c->key.addr) == NULL) ||
	                         (c->key.kind == OBJECT_DIP && store_lookup_dip(store, &c->key.addr) == NULL));
}

int gateways_check(const struct server *s, const struct change_list *changes, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	for (uint32_t i = 0; i < changes->n; i++) {
		const struct change *c = &changes->items[i];
		if (!is_new(&s->machine.state.store, c))
			continue;
		const struct node *node = roster_find_gateway(s->roster, &c->key.addr);
		if (node == NULL)
			continue;
		return error_set(err, ERR_CONFLICT, "%s: %s is a gateway of %s \"%s\"; choose another address",
		                 c->key.kind == OBJECT_VIP ? "vip" : "dip", ip_addr_format(&c->key.addr, text),
		                 node->role == ROLE_MUX ? "mux" : "host", node->name);
	}
	return 0;
}
