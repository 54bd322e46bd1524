// Sums up what several nodes report about one router, so that its fault is one finding. The nodes' own findings stay in
// the list as its effects.
#include <string.h>

#include "common/base/scope.h"
#include "common/model/event_object.h"
#include "common/model/value_text.h"
#include "manager/clients/api/status/evaluate.h"

// Returns true if the node reports that the gateway with this address does not answer.
static bool is_silent_gateway(const struct node_status *node, const struct ip_addr *addr)
{
	char object[NAME_BYTES];
	event_object_format_addr(EVENT_OBJECT_GATEWAY, addr, object);
	return trouble_lookup(node->troubles, node->n_troubles, TROUBLE_NO_GATEWAY, object) != nullptr;
}

// Names the router that no longer answers the node. On a segment that is its lowest silent gateway. On routed links a
// router has another address for each node, so the name of the BGP peer stands for it. Returns false if there is no
// such router, or if a session is down for another reason, too.
static bool name_lost_router(const struct node_status *node, char ret_object[NAME_BYTES])
{
	char text[IP_ADDR_TEXT_BYTES];
	struct ip_addr lowest = {};
	const char *name = "";
	uint32_t n_links = 0; // lost ones, which no session has been matched with yet
	for (const struct trouble *t = node->troubles; t < node->troubles + node->n_troubles; t++) {
		const struct event_object o = event_object_of_trouble(t);
		n_links += trouble_is(t, TROUBLE_UPLINK_DEGRADED);
		if (o.kind == EVENT_OBJECT_GATEWAY &&
		    (ip_addr_is_unspecified(&lowest) || ip_addr_compare(&o.addr, &lowest) < 0))
			lowest = o.addr;
	}
	for (const struct bgp_session *s = node->sessions; s < node->sessions + node->n_sessions; s++) {
		if (s->is_up || is_silent_gateway(node, &s->router))
			continue;
		if (n_links-- == 0)
			return false;
		name = s->name;
	}
	if (!ip_addr_is_unspecified(&lowest))
		name = ip_addr_format(&lowest, text);
	text_format(ret_object, NAME_BYTES, "router %s", name);
	return name[0] != '\0';
}

// Returns the node's lowest session that is down, if another one is up and at most one of each family is down. The
// fault is then that router's, and the node has others. Otherwise returns NULL.
static const struct bgp_session *find_lone_down_session(const struct node_status *node)
{
	const struct bgp_session *down[2] = {};
	bool has_other = false;
	for (const struct bgp_session *s = node->sessions; s < node->sessions + node->n_sessions; s++) {
		has_other |= s->is_up;
		if (s->is_up)
			continue;
		if (down[!ip_addr_is_v4(&s->router)] != nullptr)
			return nullptr;
		down[!ip_addr_is_v4(&s->router)] = s;
	}
	if (!has_other)
		return nullptr;
	return down[0] != nullptr ? down[0] : down[1];
}

// Names the router that the node has lost, or that still answers ARP but has no BGP session. A link-local address does
// not tell routers apart.
static bool name_faulty_router(const struct node_status *node, char ret_object[NAME_BYTES])
{
	if (name_lost_router(node, ret_object))
		return true;
	for (const struct trouble *t = node->troubles; t < node->troubles + node->n_troubles; t++)
		if (trouble_is(t, TROUBLE_NO_GATEWAY) || trouble_is(t, TROUBLE_UPLINK_DEGRADED))
			return false;
	const struct bgp_session *s = find_lone_down_session(node);
	if (s == nullptr || ip_addr_is_link_local6(&s->router))
		return false;
	text_format(ret_object, NAME_BYTES, "router %s", IP_ADDR_TEXT(&s->router));
	return trouble_lookup(node->troubles, node->n_troubles, TROUBLE_BGP_DOWN, ret_object) != nullptr;
}

void evaluate_name_router(const struct node_status *node, const struct trouble *t, char ret_object[NAME_BYTES])
{
	const bool follows_from_loss = trouble_is(t, TROUBLE_NO_GATEWAY) || trouble_is(t, TROUBLE_UPLINK_DEGRADED) ||
	                               trouble_is(t, TROUBLE_BGP_DOWN) || trouble_is(t, TROUBLE_BFD_DOWN) ||
	                               trouble_is(t, TROUBLE_GATEWAY_UNUSED);
	if (!follows_from_loss || !name_faulty_router(node, ret_object))
		ret_object[0] = '\0';
}

const struct trouble *evaluate_find_too_big(const struct node_status *mux)
{
	for (uint32_t i = 0; i < mux->n_troubles; i++)
		if (trouble_is(&mux->troubles[i], TROUBLE_PACKETS_TOO_BIG))
			return &mux->troubles[i];
	return nullptr;
}

// Counts the node for a router in `counts`, and returns that router's new count.
static json_int_t count_node(json_t *counts, const char *router)
{
	const json_int_t n = json_integer_value(json_object_get(counts, router)) + 1;
	json_object_set_new(counts, router, json_integer(n));
	return n;
}

// Adds a finding for each router that the mux is the first to quote.
static int add_too_big(const struct node_status *mux, json_t *quoted, struct findings *f)
{
	char command[96];
	text_format(command, sizeof command, "mux show %s", mux->name);
	for (const struct trouble *t = mux->troubles; t < mux->troubles + mux->n_troubles; t++) {
		if (!trouble_is(t, TROUBLE_PACKETS_TOO_BIG) || count_node(quoted, t->object) > 1)
			continue;
		TRY(findings_add(f, FAULT_PACKETS_TOO_BIG, t->since_ms, t->object, command, "%s", t->cause));
		TRY(findings_explain(f, t->object, 0));
	}
	return 0;
}

// Adds a finding for each router that several nodes have lost. A single node may just have lost its own link, so it
// keeps its own findings.
static int add_lost_routers(const struct node_list *nodes, json_t *counts, struct findings *f)
{
	char router[NAME_BYTES];
	char command[96];
	for (const struct node_status *node = nodes->items; node < nodes->items + nodes->n; node++) {
		const json_int_t n = name_faulty_router(node, router) ? json_integer_value(json_object_get(counts, router)) : 0;
		if (n < 2)
			continue;
		json_object_del(counts, router);
		const char *kind = node->role == ROLE_MUX ? "mux" : "host";
		text_format(command, sizeof command, "%s show %s", kind, node->name);
		if (name_lost_router(node, (char[NAME_BYTES]){}))
			TRY(findings_add(f, FAULT_ROUTER_DOWN, 0, router, command,
			                 "%lld nodes get no answer from it, such as %s %s", n, kind, node->name));
		else
			TRY(findings_add(f, FAULT_BGP_DOWN, 0, router, command,
			                 "%lld nodes have no BGP session with it, such as %s %s: %s", n, kind, node->name,
			                 trouble_lookup(node->troubles, node->n_troubles, TROUBLE_BGP_DOWN, router)->cause));
		TRY(findings_explain(f, router, 0));
	}
	return 0;
}

// Adds to the set `drained` the routers of the node's sessions that it knows to be drained.
static void list_drained_routers(const struct node_status *node, json_t *drained)
{
	char router[NAME_BYTES];
	for (const struct bgp_session *s = node->sessions; s < node->sessions + node->n_sessions; s++) {
		if (s->is_up || ip_addr_is_link_local6(&s->router) ||
		    !trouble_has_drained(node->troubles, node->n_troubles, IP_ADDR_TEXT(&s->router)))
			continue;
		text_format(router, sizeof router, "router %s", IP_ADDR_TEXT(&s->router));
		json_object_set_new(drained, router, json_true());
	}
}

// A node that has restarted since a drain does not know of it, and neither does one on a shared uplink. This removes
// their findings about the router, unless the node has no other router left.
static void excuse_drained_routers(const struct node_list *nodes, json_t *lost, struct findings *f)
{
	json_auto_t *drained = json_object();
	for (uint32_t i = 0; i < nodes->n; i++)
		list_drained_routers(&nodes->items[i], drained);
	uint32_t n_kept = 0;
	for (const struct finding *item = f->items; item < f->items + f->n; item++) {
		if (json_object_get(drained, item->culprit) != nullptr) {
			const char *mux = finding_name_of(item, "mux");
			const struct node_status *node = mux != nullptr
			                                     ? node_list_lookup(nodes, ROLE_MUX, mux)
			                                     : node_list_lookup(nodes, ROLE_AGENT, finding_name_of(item, "host"));
			json_object_del(lost, item->culprit);
			if (node != nullptr && find_lone_down_session(node) != nullptr)
				continue;
		}
		memmove(&f->items[n_kept++], item, sizeof *item);
	}
	f->n = n_kept;
}

int evaluate_routers(const struct status_facts *facts, struct findings *f)
{
	const struct node_list *nodes = facts->nodes;
	char router[NAME_BYTES];
	json_auto_t *quoted = json_object();
	json_auto_t *lost = json_object();
	for (const struct node_status *node = nodes->items; node < nodes->items + nodes->n; node++) {
		if (name_faulty_router(node, router))
			(void)count_node(lost, router);
		TRY(add_too_big(node, quoted, f));
	}
	excuse_drained_routers(nodes, lost, f);
	return add_lost_routers(nodes, lost, f);
}
