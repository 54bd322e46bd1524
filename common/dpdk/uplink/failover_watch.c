#include "common/dpdk/uplink/failover_watch.h"

#include <netpacket/packet.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/dpdk/node_ports.h"
#include "common/dpdk/uplink/uplink_watch.h"
#include "common/io/netlink/bond.h"
#include "common/io/netlink/netlink.h"
#include "common/io/os/long_work.h"
#include "common/model/conditions/conditions.h"

SCOPED_PTR_DEFINE(struct failover_watch *, failover_watch_destroy)

enum { TARGET_METRIC = 4096 };

struct failover_watch {
	struct uplink_parts parts;
	struct uplink_watch *port_watches[NODE_LINKS];
	struct uplink_check *check;
	uv_timer_t timer;
	struct netlink *netlink; // NULL without a bond
	int packet_fd; // with a bond; it stays open, since closing one takes the kernel many milliseconds
	struct bond bond; // as of the last look
};

static void report_problem(struct failover_watch *w, const char *kind, const char *name, const char *problem)
{
	char object[NAME_BYTES];
	text_format(object, sizeof object, "%s %.*s", kind, (int)strcspn(name, ","), name);
	if (problem != nullptr)
		node_trouble_begin(w->parts.troubles, TROUBLE_UPLINK_DEGRADED, object, "%s", problem);
	else
		node_trouble_end(w->parts.troubles, TROUBLE_UPLINK_DEGRADED, object);
}

// ---- Routed links ----

static bool is_lost(const struct failover_watch *w, uint32_t link, bool is_ip6)
{
	const struct gateway_view view = gateway_set_view(link_ports_gateways(w->parts.ports->links), is_ip6);
	return view.states[link] == GATEWAY_SILENT && !gateway_view_is_in_maintenance(&view, link);
}

static void look_at_links(uv_timer_t *timer)
{
	struct failover_watch *w = timer->data;
	for (uint32_t i = 0; i < w->parts.node->n_links; i++) {
		const struct node_link *link = &w->parts.node->links[i];
		const bool is_ip6 = !is_lost(w, i, false);
		char gateway[IP_ADDR_TEXT_BYTES];
		char problem[EVENT_CAUSE_BYTES];
		text_format(problem, sizeof problem, "gets no answer from its gateway %s",
		            node_config_name_gateway(w->parts.node, &link->gateways[is_ip6], gateway));
		report_problem(w, "link", node_link_name(link), is_lost(w, i, is_ip6) ? problem : nullptr);
	}
}

static int watch_links(struct failover_watch *w, struct error *err)
{
	struct node_ports *p = w->parts.ports;
	for (uint32_t i = 0; i < w->parts.node->n_links; i++) {
		const struct uplink_watch_parts port = {
			.port = &p->link_ports[i],
			.frames = p->link_frames[i],
			.node = w->parts.node,
			.rcu = w->parts.rcu,
			.tap_mac = &p->uplink.mac,
		};
		TRY(uplink_watch_create(w->timer.loop, port, w->parts.troubles, &w->port_watches[i], err));
	}
	uv_timer_start(&w->timer, look_at_links, FAILOVER_WATCH_MS, FAILOVER_WATCH_MS);
	return 0;
}

// ---- Bonds ----

// Adds or removes the routes for the targets of the bond's ARP monitor. The monitor skips a target whose route of link
// scope names another interface, as the tap's subnet does. So each target gets a route of link scope through the bond.
// All other lookups take a better route through the tap, whose gateway hides that route from the monitor. Adding a
// route that exists changes nothing.
static void route_targets(struct failover_watch *w, bool is_wanted)
{
	const struct node_config *node = w->parts.node;
	struct netlink_link tap;
	struct netlink_link uplink;
	struct error err;
	if (w->bond.n_targets == 0 || netlink_get_link(w->netlink, node->tap, &tap, &err) != 0 ||
	    netlink_get_link(w->netlink, node->uplink_interface, &uplink, &err) != 0)
		return;
	for (uint32_t i = 0; i < w->bond.n_targets; i++) {
		const struct ip_addr target = ip_addr_from_v4(w->bond.targets[i]);
		const struct netlink_route by_bond = { .dst = { target, 32 },
			                                   .link_index = uplink.index,
			                                   .table = NETLINK_TABLE_MAIN,
			                                   .metric = TARGET_METRIC + 1,
			                                   .protocol = NETLINK_PROTOCOL_STATIC };
		struct netlink_route routes[] = { by_bond, by_bond };
		routes[0].link_index = tap.index;
		routes[0].metric = TARGET_METRIC;
		routes[0].gateway = target;
		routes[0].has_gateway = true;
		if (ip_prefix_contains(&node->address, &target))
			(void)!netlink_change_routes(w->netlink, routes, is_wanted ? 2 : 0, routes, is_wanted ? 0 : 2, &err);
	}
}

// Sends a gratuitous ARP, from which switches learn the new port. The frame leaves through the tap, so that it gets the
// uplink's VLAN tag.
static void send_gratuitous_arp(struct failover_watch *w)
{
	const struct ip_prefix *address = node_config_address(w->parts.node, false);
	const be32 own = address != nullptr ? ip_addr_to_v4(&address->addr) : 0;
	uint8_t frame[ARP_FRAME_BYTES];
	struct netlink_link tap;
	struct error err;
	struct mac mac;
	if (netlink_get_link(w->netlink, w->parts.node->tap, &tap, &err) != 0)
		return;
	const struct sockaddr_ll to = { .sll_family = AF_PACKET, .sll_ifindex = (int)tap.index };
	memcpy(&mac, tap.mac, sizeof mac);
	arp_write_request(frame, &mac, own, own, nullptr);
	(void)sendto(w->packet_fd, frame, sizeof frame, MSG_DONTWAIT, (const struct sockaddr *)&to, sizeof to);
}

static const struct bond_member *find_member(const struct bond *b, const char *name)
{
	for (uint32_t i = 0; i < b->n_members; i++)
		if (strcmp(b->members[i].name, name) == 0)
			return &b->members[i];
	return nullptr;
}

static void look_at_bond(struct failover_watch *w)
{
	struct bond now;
	bond_read(w->parts.node->uplink_interface, &now);
	if (now.relation != BOND_BELOW)
		return;
	if (now.active_index != w->bond.active_index || now.aggregator != w->bond.aggregator)
		send_gratuitous_arp(w);
	if (memcmp(now.targets, w->bond.targets, sizeof now.targets) != 0)
		route_targets(w, false);
	report_problem(w, "bond", now.name, bond_problem(&now));
	for (uint32_t i = 0; i < w->bond.n_members; i++) { // a new member is evaluated from its second look on
		const struct bond_member *m = find_member(&now, w->bond.members[i].name);
		report_problem(w, "link", w->bond.members[i].name, m != nullptr ? bond_member_problem(&now, m) : nullptr);
	}
	w->bond = now;
	route_targets(w, true);
}

static void on_bond_timer(uv_timer_t *timer)
{
	struct failover_watch *w = timer->data;
	long_work_begin();
	look_at_bond(w);
	long_work_end();
}

static int watch_uplink(struct failover_watch *w, struct error *err)
{
	struct node_ports *p = w->parts.ports;
	const struct uplink_watch_parts port = {
		.port = &p->uplink, .frames = p->uplink_frames, .node = w->parts.node, .rcu = w->parts.rcu
	};
	bond_read(w->parts.node->uplink_interface, &w->bond);
	if (w->bond.relation == BOND_BELOW && !w->parts.node->uplink_is_shared) { // the machine looks after its own bond
		TRY(netlink_open(&w->netlink, err));
		w->packet_fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0);
		route_targets(w, true);
		uv_timer_start(&w->timer, on_bond_timer, FAILOVER_WATCH_MS, FAILOVER_WATCH_MS);
	}
	return uplink_watch_create(w->timer.loop, port, w->parts.troubles, &w->port_watches[0], err);
}

// ---- Both ----

int failover_watch_create(uv_loop_t *loop, const struct uplink_parts *parts, struct failover_watch **ret_watch,
                          struct error *err)
{
	SCOPED_PTR(failover_watch_destroy) struct failover_watch *w = memory_array(1, sizeof *w);
	if (w == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	w->parts = *parts;
	uv_timer_init(loop, &w->timer);
	w->timer.data = w;
	TRY(parts->ports->links != nullptr ? watch_links(w, err) : watch_uplink(w, err));
	TRY(uplink_check_create(loop, parts, &w->check, err));
	*ret_watch = TAKE(w);
	return 0;
}

static void on_closed(uv_handle_t *handle)
{
	memory_free(handle->data);
}

void failover_watch_destroy(struct failover_watch *w)
{
	if (w == nullptr)
		return;
	if (w->netlink != nullptr) {
		route_targets(w, false);
		close(w->packet_fd);
		netlink_close(w->netlink);
	}
	uplink_check_destroy(w->check);
	for (uint32_t i = 0; i < NODE_LINKS; i++)
		uplink_watch_destroy(w->port_watches[i]);
	uv_close((uv_handle_t *)&w->timer, on_closed);
}
