#include "common/bgp/gateway_watch.h"

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/bgp/learned_routes.h"
#include "common/io/node/uplink/tap_routes.h"
#include "common/model/conditions/conditions.h"
#include "common/model/event_object.h"
#include "common/model/stored_causes.h"

static_assert(NODE_GATEWAYS_MAX <= UPLINK_GATEWAYS_MAX, "a status has room for all");

static const struct {
	const char *name;
	const char *cause;
	bool is_trouble; // gateway-unused
} state_rows[] = {
	[GATEWAY_UNKNOWN] = { "unknown", "its MAC address is unknown", false },
	[GATEWAY_SILENT] = { "silent", "it does not answer", false },
	[GATEWAY_ONE_WAY] = { "one-way", "it sends, but answers no request", true },
	[GATEWAY_NO_ROUTE] = { "no-route", "its default route is gone", true },
	[GATEWAY_BFD_DOWN] = { "bfd-down", "its BFD session is down", true },
	[GATEWAY_RETURNING] = { "returning", "it was silent, and may have no routes yet", false },
	[GATEWAY_DRAINED] = { "drained", "it marks its routes with GRACEFUL_SHUTDOWN", false },
	[GATEWAY_GOOD] = { "good", "", false },
};

struct watched_gateway {
	const struct ip_addr *addr;
	bool is_ip6;
	uint32_t at; // its position in the family
	uint64_t healthy_at_ms; // on the loop's clock
};

struct gateway_watch {
	struct gateway_watch_parts parts;
	uv_timer_t timer;
	struct netlink *netlink;
	struct learned_routes learned;
	struct tap_routes tap;
	uint32_t n;
	struct watched_gateway gateways[NODE_GATEWAYS_MAX];
	bool is_unserved[2]; // IPv4, IPv6: there are gateways, and none answers
	bool is_unknown; // in some family, the state of every gateway is unknown
	bool is_alone; // no gateway of either family answers
};

static struct gateway_set *choosing_set(const struct gateway_watch *w)
{
	return w->parts.sets.links != nullptr ? w->parts.sets.links : w->parts.sets.core;
}

static bool is_used(const struct gateway_view *view, const struct watched_gateway *g)
{
	return (view->used >> g->at & 1) != 0;
}

// ---- Troubles ----

static const char *effect_of_silence(const struct gateway_watch *w, bool is_ip6)
{
	if (!w->is_unserved[is_ip6])
		return TROUBLE_OTHER_GATEWAYS;
	if (w->parts.role == ROLE_MUX)
		return "no other does, and VIPs that need one are withdrawn from this mux";
	return "no other does, so packets of DIPs cannot leave this host";
}

static void report_silence(const struct gateway_watch *w, const struct watched_gateway *g, enum gateway_state in_core)
{
	struct node_troubles *troubles = w->parts.troubles;
	char object[NAME_BYTES];
	event_object_format_addr(EVENT_OBJECT_GATEWAY, g->addr, object);
	const struct gateway_view view = gateway_set_view(choosing_set(w), g->is_ip6);
	if (in_core == GATEWAY_SILENT && !gateway_view_is_in_maintenance(&view, g->at))
		node_trouble_begin(troubles, TROUBLE_NO_GATEWAY, object, "does not answer %s; %s",
		                   ip_addr_is_v4(g->addr) ? "ARP requests" : "Neighbor Solicitations",
		                   effect_of_silence(w, g->is_ip6));
	else
		node_trouble_end(troubles, TROUBLE_NO_GATEWAY, object);
}

static void report_avoidance(const struct gateway_watch *w, struct watched_gateway *g)
{
	struct node_troubles *troubles = w->parts.troubles;
	const struct gateway_view view = gateway_set_view(choosing_set(w), g->is_ip6);
	const enum gateway_state state = view.states[g->at];
	const uint64_t now_ms = uv_now(w->timer.loop);
	const bool is_in_maintenance = gateway_view_is_in_maintenance(&view, g->at);
	char name[IP_ADDR_TEXT_BYTES];
	char object[NAME_BYTES];
	trouble_name_gateway(g->is_ip6, node_config_name_gateway(w->parts.node, g->addr, name), object);
	if (is_used(&view, g) || is_in_maintenance || !state_rows[state].is_trouble)
		g->healthy_at_ms = now_ms;
	if (now_ms - g->healthy_at_ms >= GATEWAY_UNUSED_MS)
		node_trouble_begin(troubles, TROUBLE_GATEWAY_UNUSED, object, "%s; %s", state_rows[state].cause,
		                   TROUBLE_OTHER_GATEWAYS);
	else
		node_trouble_end(troubles, TROUBLE_GATEWAY_UNUSED, object);
	if (is_in_maintenance)
		node_trouble_begin(troubles, TROUBLE_GATEWAY_DRAINED, object, "it was drained, and has stopped since; %s",
		                   TROUBLE_OTHER_GATEWAYS);
	else if (state == GATEWAY_DRAINED)
		node_trouble_begin(troubles, TROUBLE_GATEWAY_DRAINED, object, "%s; %s", state_rows[state].cause,
		                   is_used(&view, g) ? "it is still used, since no other gateway is better"
		                                     : TROUBLE_OTHER_GATEWAYS);
	else
		node_trouble_end(troubles, TROUBLE_GATEWAY_DRAINED, object);
}

// ---- Following the worker ----

// Notes which address families have a gateway that answers. Returns true if something has changed.
static bool update_service(struct gateway_watch *w, const struct gateway_view views[2])
{
	bool has_any[2] = { false, false };
	enum gateway_state best[2] = { GATEWAY_UNKNOWN, GATEWAY_UNKNOWN };
	for (const struct watched_gateway *g = w->gateways; g < w->gateways + w->n; g++) {
		has_any[g->is_ip6] = true;
		if (views[g->is_ip6].states[g->at] > best[g->is_ip6])
			best[g->is_ip6] = views[g->is_ip6].states[g->at];
	}
	const bool was_unknown = w->is_unknown;
	bool has_changed = false;
	w->is_unknown = false;
	w->is_alone = best[0] <= GATEWAY_SILENT && best[1] <= GATEWAY_SILENT;
	for (uint32_t family = 0; family < 2; family++) {
		const bool is_unserved = has_any[family] && best[family] <= GATEWAY_SILENT;
		has_changed |= is_unserved != w->is_unserved[family];
		w->is_unserved[family] = is_unserved;
		w->is_unknown |= has_any[family] && best[family] == GATEWAY_UNKNOWN;
	}
	return has_changed || w->is_unknown != was_unknown;
}

static void steer_tap(struct gateway_watch *w, const struct gateway_view *view, bool is_ip6)
{
	for (const struct watched_gateway *g = w->gateways; g < w->gateways + w->n; g++) {
		if (g->is_ip6 == is_ip6 && is_used(view, g)) {
			tap_routes_use(&w->tap, is_ip6, g->addr);
			return;
		}
	}
}

static void on_timer(uv_timer_t *timer)
{
	struct gateway_watch *w = timer->data;
	const struct gateway_set *core = w->parts.sets.core;
	const struct gateway_view views[2] = { gateway_set_view(core, false), gateway_set_view(core, true) };
	gateway_set_put_routes(choosing_set(w), learned_routes_read(&w->learned, w->netlink));
	steer_tap(w, &views[0], false);
	steer_tap(w, &views[1], true);
	const bool has_changed = update_service(w, views);
	for (struct watched_gateway *g = w->gateways; g < w->gateways + w->n; g++) {
		report_silence(w, g, views[g->is_ip6].states[g->at]);
		report_avoidance(w, g);
	}
	if (has_changed && w->parts.on_change != nullptr)
		w->parts.on_change(w->parts.user);
}

void gateway_watch_on_notice(const struct netlink_notice *n, void *watch)
{
	learned_routes_on_notice(&((struct gateway_watch *)watch)->learned, n);
}

// ---- Life ----

static void start_watch(struct gateway_watch *w)
{
	const struct node_config *node = w->parts.node;
	uint32_t n[2] = { 0, 0 };
	for (w->n = 0; w->n < node->n_gateways; w->n++) {
		const bool is_ip6 = !ip_addr_is_v4(&node->gateways[w->n]);
		w->gateways[w->n] =
			(struct watched_gateway){ &node->gateways[w->n], is_ip6, n[is_ip6]++, uv_now(w->timer.loop) };
	}
	(void)update_service(w, (struct gateway_view[2]){ { .used = 0 } });
	learned_routes_init(&w->learned, node, w->parts.bgp, w->parts.routes->table);
	tap_routes_init(&w->tap, w->netlink, node, w->parts.role);
	uv_timer_start(&w->timer, on_timer, 0, GATEWAY_WATCH_MS);
}

int gateway_watch_create(uv_loop_t *loop, const struct gateway_watch_parts *parts, struct gateway_watch **ret_watch,
                         struct error *err)
{
	const bool has_work = parts->node->n_gateways > 0 && !parts->node->uplink_is_shared;
	SCOPED_MEMORY struct gateway_watch *w = memory_array(1, sizeof *w);
	if (w == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	if (has_work)
		TRY(netlink_open(&w->netlink, err));
	w->parts = *parts;
	uv_timer_init(loop, &w->timer);
	w->timer.data = w;
	if (has_work)
		start_watch(w);
	*ret_watch = TAKE(w);
	return 0;
}

static void on_closed(uv_handle_t *handle)
{
	memory_free(handle->data);
}

void gateway_watch_destroy(struct gateway_watch *w)
{
	if (w == nullptr)
		return;
	tap_routes_fini(&w->tap);
	netlink_close(w->netlink);
	uv_close((uv_handle_t *)&w->timer, on_closed);
}

// ---- Queries ----

void gateway_watch_fill(const struct gateway_watch *w, struct node_status *status)
{
	if (w->n == 0 || status->detail == DETAIL_BRIEF || status->vip_page > 1)
		return;
	status->gateways = memory_array(w->n, sizeof *status->gateways);
	for (uint32_t i = 0; status->gateways != nullptr && i < w->n; i++) {
		const struct watched_gateway *g = &w->gateways[i];
		const struct gateway_view view = gateway_set_view(choosing_set(w), g->is_ip6);
		struct gateway_status *s = &status->gateways[status->n_gateways++];
		*s = (struct gateway_status){ .address = *g->addr, .is_used = is_used(&view, g), .is_ip6 = g->is_ip6 };
		text_copy(s->state, sizeof s->state, state_rows[view.states[g->at]].name);
		text_copy(s->cause, sizeof s->cause, state_rows[view.states[g->at]].cause);
		if (node_config_is_unnumbered(w->parts.node))
			s->address = w->parts.node->links[g->at].router;
		if (w->parts.node->n_links > 0)
			text_format(s->link, sizeof s->link, "%s", node_link_name(&w->parts.node->links[g->at]));
	}
}

bool gateway_watch_knows(const struct gateway_watch *w)
{
	return !w->is_unknown;
}

bool gateway_watch_has_one(const struct gateway_watch *w)
{
	return !w->is_alone;
}

static bool serves_dip(const struct gateway_watch *w, const struct store *store, const struct ip_addr *dip)
{
	const struct dip_info *info = store_lookup_dip(store, dip);
	const bool has_via = info != nullptr && !ip_addr_is_unspecified(&info->via);
	return gateway_watch_serves_family(w, has_via ? &info->via : dip);
}

bool gateway_watch_serves_family(const struct gateway_watch *w, const struct ip_addr *addr)
{
	return !w->is_unserved[!ip_addr_is_v4(addr)];
}

bool gateway_watch_serves(const struct gateway_watch *w, const struct store *store, const struct vip_config *vip)
{
	bool is_served = true;
	if (!w->is_unserved[0] && !w->is_unserved[1])
		return true;
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		for (uint32_t k = 0; k < vip->endpoints[i].n_dips; k++)
			is_served = is_served && serves_dip(w, store, &vip->endpoints[i].dips[k].dip);
	for (uint32_t i = 0; i < vip->n_snat_dips; i++)
		is_served = is_served && serves_dip(w, store, &vip->snat_dips[i]);
	return is_served && (!vip_config_has_vm(vip) || serves_dip(w, store, &vip->vm.dip));
}
