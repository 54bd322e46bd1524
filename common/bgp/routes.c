#include "common/bgp/routes.h"

#include <stdlib.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/model/routes/bird_config.h"

static int create_tun(struct routes *r, struct error *err)
{
	const int old_fd = r->tun_fd;
	if (netlink_create_tun(r->netlink, r->config->interface, &r->tun_fd, &r->watched.link_index, err) != 0)
		return error_prefix(err, "routes.interface: ");
	if (old_fd >= 0)
		close(old_fd);
	return 0;
}

static int restore_tun(struct routes *r, struct error *err)
{
	struct netlink_link link;
	const int code = netlink_get_link_at(r->netlink, r->watched.link_index, &link, NULL);
	if (code == ERR_NOT_FOUND && r->tun_fd >= 0)
		return create_tun(r, err);
	return code != 0 || link.is_up ? 0 : netlink_set_up(r->netlink, link.index, true, err);
}

int routes_init(struct routes *r, struct netlink *netlink, const struct routes_config *config, struct error *err)
{
	*r = (struct routes){ .netlink = netlink, .config = config, .tun_fd = -1 };
	r->watched = (struct watched_routes){ .table = config->table, .writer = netlink_port(netlink) };
	return create_tun(r, err);
}

void routes_fini(struct routes *r)
{
	struct error err = { 0 };
	if (r->tun_fd >= 0 && r->config->is_for_any_daemon) // FRR 8.4 keeps a route that vanishes with its interface
		(void)!routes_replace(r, NULL, 0, &err);
	if (r->tun_fd >= 0)
		close(r->tun_fd);
	r->tun_fd = -1;
	r->counts = (struct route_counts){ 0 };
	memory_free(r->shares.items);
	r->shares = (struct route_shares){ 0 };
}

static bool is_ours(const struct routes *r, const struct netlink_route *route)
{
	const uint8_t p = route->protocol;
	const bool is_marked = p >= ROUTES_PROTOCOL_SERVING && p <= ROUTES_PROTOCOL_BLACKHOLE + ROUTES_PROTOCOL_TAGGED;
	const bool is_ranked = p >= BIRD_PROTOCOL_RANKED && p <= BIRD_PROTOCOL_RANKED + BIRD_RANK_MAX;
	return route->link_index == r->watched.link_index && (is_marked || is_ranked);
}

// The tag is the route's TCP window. BIRD can read that in both families, the kernel replaces it in place, and it has
// no effect, since the table routes no packets.
static struct vip_route read_route(const struct netlink_route *from)
{
	struct vip_route route = { .dst = from->dst, .protocol = from->protocol, .tag = from->window };
	if (route.tag != 0)
		route.protocol -= ROUTES_PROTOCOL_TAGGED;
	return route;
}

static uint8_t kernel_protocol(const struct vip_route *route)
{
	return (uint8_t)(route->protocol + (route->tag != 0 ? ROUTES_PROTOCOL_TAGGED : 0));
}

// What the kernel's table holds for our tun, sorted.
static int list_present(struct routes *r, struct vip_route **ret_routes, uint32_t *ret_n, struct error *err)
{
	struct netlink_route *listed;
	uint32_t n_listed;
	int code = netlink_list_routes(r->netlink, r->config->table, NETLINK_PROTOCOL_ANY, &listed, &n_listed, err);
	if (code != 0)
		return code;
	struct vip_route *routes = memory_array(n_listed, sizeof *routes);
	uint32_t n = 0;
	for (uint32_t i = 0; routes != NULL && i < n_listed; i++)
		if (is_ours(r, &listed[i]))
			routes[n++] = read_route(&listed[i]);
	memory_free(listed);
	if (routes == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	qsort(routes, n, sizeof *routes, vip_route_compare_items);
	*ret_routes = routes;
	*ret_n = n;
	return 0;
}

static void fill(const struct routes *r, const struct vip_route *from, uint32_t n, struct netlink_route *to)
{
	for (uint32_t i = 0; i < n; i++)
		to[i] = (struct netlink_route){ .dst = from[i].dst,
			                            .link_index = r->watched.link_index,
			                            .table = r->config->table,
			                            .protocol = kernel_protocol(&from[i]),
			                            .window = from[i].tag,
			                            .metric = r->config->is_for_any_daemon ? from[i].protocol : 0 };
}

// A route does not replace one of another metric. The old one must go first, or FRR 8.4 loses both.
static uint32_t fill_other_marks(const struct routes *r, const struct routes_plan *plan, struct netlink_route *to)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < plan->n_add; i++)
		for (uint8_t mark = ROUTES_PROTOCOL_SERVING; mark <= ROUTES_PROTOCOL_BLACKHOLE; mark++)
			if (mark != plan->add[i].protocol)
				fill(r, &(struct vip_route){ .dst = plan->add[i].dst, .protocol = mark }, 1, &to[n++]);
	return n;
}

// Old routes go first, for the sake of routers' prefix limits. But an aggregate may take the place of VIPs' own routes,
// or the reverse, and that must leave no gap.
static bool adds_first(const struct routes *r)
{
	for (uint32_t i = 0; r->policy != NULL && i <= r->policy->last_rule; i++)
		if (r->policy->rules[i].aggregate_bits[0] != 0 || r->policy->rules[i].aggregate_bits[1] != 0)
			return true;
	return r->has_had_covers;
}

static int apply_plan(struct routes *r, const struct routes_plan *plan, struct error *err)
{
	const uint32_t n_marks = r->config->is_for_any_daemon ? ROUTES_PROTOCOL_BLACKHOLE - ROUTES_PROTOCOL_SERVING + 1 : 0;
	uint32_t n_remove = plan->n_remove;
	struct netlink_route *add = memory_array(plan->n_add, sizeof *add);
	struct netlink_route *remove = memory_array(n_remove + plan->n_add * n_marks, sizeof *remove);
	int code = ERR_NO_MEMORY;
	if (add != NULL && remove != NULL) {
		fill(r, plan->add, plan->n_add, add);
		fill(r, plan->remove, plan->n_remove, remove);
		if (n_marks > 0)
			n_remove += fill_other_marks(r, plan, remove + n_remove);
		const uint32_t n_late = adds_first(r) ? plan->n_remove : 0;
		code = netlink_change_routes(r->netlink, add, plan->n_add, remove + n_late, n_remove - n_late, err);
		const int late_code = netlink_change_routes(r->netlink, NULL, 0, remove, n_late, code == 0 ? err : NULL);
		if (code == 0)
			code = late_code;
	} else {
		error_set(err, ERR_NO_MEMORY, "out of memory");
	}
	r->watched.n_changes += code == 0 && plan->n_add + plan->n_remove > 0;
	memory_free(add);
	memory_free(remove);
	return code;
}

static int set_routes(struct routes *r, const struct vip_route *wanted, uint32_t n_wanted, struct error *err)
{
	struct vip_route *present = NULL;
	uint32_t n_present = 0;
	struct routes_plan plan;
	int code = restore_tun(r, err);
	if (code == 0)
		code = list_present(r, &present, &n_present, err);
	if (code != 0)
		return code;
	code = routes_plan_make(wanted, n_wanted, present, n_present, &plan);
	memory_free(present);
	if (code != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	code = apply_plan(r, &plan, err);
	routes_plan_fini(&plan);
	return code;
}

static void count_lost(struct routes *r)
{
	struct vip_route *present = NULL;
	uint32_t n = 0;
	if (list_present(r, &present, &n, NULL) == 0)
		r->watched.n_lost = n < r->counts.n_routes ? r->counts.n_routes - n : 0;
	memory_free(present);
}

int routes_replace(struct routes *r, const struct vip_route *wanted, uint32_t n_wanted, struct error *err)
{
	const int code = set_routes(r, wanted, n_wanted, err);
	if (code != 0) {
		count_lost(r);
		return code;
	}
	r->counts = (struct route_counts){ .n_routes = n_wanted };
	r->watched.n_lost = 0;
	return 0;
}

static bool awaits_policy(const struct routes *r)
{
	return r->policy != NULL && r->policy->generation != r->policy->offered_generation;
}

static void retire_tags(struct export_policy *p, const struct vip_route *routes, uint32_t n)
{
	for (struct export_tag *t = p->tags; t < p->tags + p->n_tags; t++) {
		t->is_retired = true;
		for (uint32_t i = 0; i < n && t->is_retired; i++)
			t->is_retired = routes[i].tag != t->value;
	}
}

int routes_set(struct routes *r, const struct routed_vip *vips, uint32_t n_vips, uint8_t protocol, struct error *err)
{
	const struct route_settings settings = { &r->config->prefixes, r->policy };
	struct vip_route *wanted;
	uint32_t n_wanted;
	for (uint32_t i = 0; i < n_vips; i++)
		r->has_had_covers |= vips[i].is_cover;
	if (vip_routes_make(vips, n_vips, &settings, protocol, &wanted, &n_wanted) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	const int code = awaits_policy(r) ? ROUTES_AWAIT_POLICY : routes_replace(r, wanted, n_wanted, err);
	if (code == 0 && r->policy != NULL)
		retire_tags(r->policy, wanted, n_wanted);
	memory_free(wanted);
	if (code != 0)
		return code;
	r->counts = (struct route_counts){ 0 };
	r->shares.n = 0;
	if (route_counts_add(&r->counts, &r->shares, &settings, vips, n_vips, 1) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	return 0;
}

int routes_change(struct routes *r, const struct routed_change *change, struct error *err)
{
	const struct route_settings settings = { &r->config->prefixes, r->policy };
	struct route_counts counts = r->counts;
	struct routes_plan plan;
	int code = route_counts_add(&counts, &r->shares, &settings, change->before, change->n_before, -1);
	if (code == 0)
		code = route_counts_add(&counts, &r->shares, &settings, change->after, change->n_after, 1);
	if (code == 0)
		code = routes_plan_change(change, &settings, &r->shares, &plan);
	if (code != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	code = awaits_policy(r) ? ROUTES_AWAIT_POLICY : apply_plan(r, &plan, err);
	routes_plan_fini(&plan);
	if (code == 0)
		r->counts = counts;
	return code;
}
