#include "common/bgp/learned_routes.h"

#include <linux/rtnetlink.h>

#include "common/base/scope.h"
#include "common/io/os/log.h"
#include "common/io/os/long_work.h"

enum { LINE_BYTES = IP_ADDR_TEXT_BYTES + 8 };

// An operator's IPv4 route may vanish with its interface, and the kernel then sends no notification for the route.
void learned_routes_on_notice(struct learned_routes *l, const struct netlink_notice *n)
{
	const bool is_learned = n->table - bird_learned_table(l->announced_table, 1) < NODE_GATEWAYS_MAX;
	l->is_dirty |= is_learned || n->kind == NOTICE_OVERFLOW || n->kind == NOTICE_LINK_DOWN;
}

static uint32_t count_routers(const struct node_config *node)
{
	return node->n_links > 0 ? node->n_links : node->n_gateways;
}

// Returns the gateway bits of a router. `router` counts from 1, as in struct bgp_peer.
static uint32_t bits_of_router(const struct node_config *node, uint32_t router)
{
	if (node->n_links > 0)
		return gateway_bit(false, router - 1) | gateway_bit(true, router - 1);
	const bool is_ip4 = ip_addr_is_v4(&node->gateways[router - 1]);
	uint32_t at = 0;
	for (uint32_t i = 0; i < router - 1; i++)
		at += ip_addr_is_v4(&node->gateways[i]) == is_ip4;
	return gateway_bit(!is_ip4, at);
}

static void read_tables(struct learned_routes *l, struct netlink *nl)
{
	uint32_t has_default[2] = { 0, 0 };
	uint32_t drained[2] = { 0, 0 };
	for (uint32_t router = 1; router <= count_routers(l->node); router++) {
		const uint32_t table = bird_learned_table(l->announced_table, router);
		SCOPED_MEMORY struct netlink_route *routes = nullptr;
		uint32_t n;
		if (netlink_list_routes(nl, table, NETLINK_PROTOCOL_ANY, &routes, &n, nullptr) != 0)
			return;
		for (uint32_t i = 0; i < n; i++) {
			const bool is_ip6 = !ip_addr_is_v4(&routes[i].dst.addr);
			if (routes[i].dst.bits != 0)
				continue;
			has_default[is_ip6] |= bits_of_router(l->node, router);
			if (routes[i].type == RTN_PROHIBIT)
				drained[is_ip6] |= bits_of_router(l->node, router);
		}
	}
	for (uint32_t family = 0; family < 2; family++) {
		l->routes.has_default[family] = has_default[family];
		l->routes.drained[family] &= ~has_default[family]; // a drain outlasts a restart of the node's own BIRD
		l->routes.drained[family] |= drained[family];
	}
	l->is_dirty = false;
}

// Returns the bits of the gateways that are BGP peers. If the operator configures the daemon, any gateway may be a
// peer.
static uint32_t find_peers(const struct learned_routes *l)
{
	const struct bgp_config *c = &l->bgp->bgp;
	uint32_t peers = 0;
	if (l->bgp->mode != BGP_WRITTEN)
		return UINT32_MAX;
	for (uint32_t i = 0; i < c->n_peers; i++)
		if (c->peers[i].router != 0)
			peers |= bits_of_router(l->node, c->peers[i].router);
	return peers;
}

static const char *format_line(const struct node_config *node, uint32_t router, bool is_ip6, char line[LINE_BYTES])
{
	char name[IP_ADDR_TEXT_BYTES];
	const struct ip_addr *gateway = &node->gateways[router - 1];
	if (node->n_links > 0)
		gateway = &node->links[router - 1].gateways[!ip_addr_is_v4(&node->address.addr)];
	text_format(line, LINE_BYTES, "ipv%d %s\n", is_ip6 ? 6 : 4, node_config_name_gateway(node, gateway, name));
	return line;
}

static void load_routers(struct learned_routes *l)
{
	struct error err = {};
	char line[LINE_BYTES];
	SCOPED_MEMORY char *saved = nullptr;
	if (credentials_read_text(l->node->tls_dir, LEARNED_ROUTES_FILE, &saved, &err) != 0)
		return;
	for (uint32_t router = 1; router <= count_routers(l->node); router++)
		for (uint32_t family = 0; family < 2; family++)
			if (strstr(saved, format_line(l->node, router, family, line)) != nullptr)
				l->routes.had_default[family] |= bits_of_router(l->node, router);
}

static void save_routers(const struct learned_routes *l)
{
	struct error err = {};
	char text[2 * NODE_GATEWAYS_MAX * LINE_BYTES] = "";
	for (uint32_t router = 1; router <= count_routers(l->node); router++)
		for (uint32_t family = 0; family < 2; family++)
			if ((l->routes.had_default[family] & bits_of_router(l->node, router)) != 0)
				(void)format_line(l->node, router, family, text + strlen(text));
	long_work_begin();
	if (credentials_write_text(l->node->tls_dir, LEARNED_ROUTES_FILE, text, false, &err) != 0)
		log_warn("default-routes-not-saved", "text=\"%s\"", err.text);
	long_work_end();
}

void learned_routes_init(struct learned_routes *l, const struct node_config *node, const struct bgp_file_config *bgp,
                         uint32_t announced_table)
{
	*l = (struct learned_routes){ .node = node, .bgp = bgp, .announced_table = announced_table, .is_dirty = true };
	load_routers(l);
}

struct gateway_routes learned_routes_read(struct learned_routes *l, struct netlink *nl)
{
	struct gateway_routes *r = &l->routes;
	bool has_changed = false;
	if (l->is_dirty)
		read_tables(l, nl);
	r->not_peers = ~find_peers(l);
	for (uint32_t family = 0; family < 2; family++) {
		const uint32_t had_default = (r->had_default[family] | r->has_default[family]) & ~r->not_peers;
		has_changed |= had_default != r->had_default[family];
		r->had_default[family] = had_default;
		r->drained[family] &= had_default;
	}
	if (has_changed)
		save_routers(l);
	return *r;
}
