#include "common/dpdk/node_ports.h"

#include "common/base/text.h"
#include "common/dpdk/ethtool.h"
#include "common/dpdk/port_io.h"
#include "common/io/netlink/bond.h"
#include "common/io/netlink/kernel_repair.h"

// Behind any other default route: a machine that is reached over a port for its management stays within reach.
#define DEFAULT_ROUTE_METRIC 4096

static int add_address(struct netlink *nl, const struct node_config *node, uint32_t link_index, bool is_ip6,
                       struct error *err)
{
	const struct ip_prefix *address = node_config_address(node, is_ip6);
	if (address == NULL)
		return 0;
	int code = netlink_add_addr(nl, link_index, address, err);
	for (uint32_t i = 0; code == 0 && i < node->n_links; i++)
		if (node->links[i].addresses[is_ip6].bits != 0)
			code = netlink_add_addr(nl, link_index, &node->links[i].addresses[is_ip6], err);
	return code;
}

// The kernel's own link-local address may be a random one, and is unusable during its first second.
static int add_link_local(struct netlink *nl, const struct netlink_link *tap, struct error *err)
{
	struct ip_prefix address = { .bits = 64 };
	nd_link_local((const struct mac *)tap->mac, address.addr.bytes);
	return netlink_add_addr(nl, tap->index, &address, err);
}

// Where the node has an address and a gateway of the family.
static int add_default_route(struct netlink *nl, const struct node_config *node, uint32_t link_index, bool is_ip6,
                             struct error *err)
{
	const struct ip_addr *gateway = node_config_gateway(node, is_ip6);
	if (node_config_address(node, is_ip6) == NULL || gateway == NULL)
		return 0;
	struct netlink_route route = {
		.dst = { .addr = is_ip6 ? (struct ip_addr){ { 0 } } : ip_addr_from_v4(0) },
		.gateway = *gateway,
		.has_gateway = true,
		.link_index = link_index,
		.table = NETLINK_TABLE_MAIN,
		.metric = DEFAULT_ROUTE_METRIC,
		.protocol = NETLINK_PROTOCOL_STATIC,
	};
	if (node->n_links > 0) // the kernel would choose the first link's address, which fails with that link
		route.source = node_config_address(node, is_ip6)->addr;
	return netlink_add_route(nl, &route, err);
}

static int add_addresses_and_routes(struct netlink *nl, const struct node_config *node, struct error *err)
{
	struct netlink_link link;
	int code = netlink_get_link(nl, node->tap, &link, err);
	// Linux announces an IPv4 address before it can be bound, and BIRD tries the socket of a BFD session once. It waits for the link.
	if (code == 0)
		code = netlink_set_up(nl, link.index, false, err);
	if (code == 0)
		code = add_address(nl, node, link.index, false, err);
	if (code == 0)
		code = netlink_set_up(nl, link.index, true, err);
	if (code == 0 && node_config_is_unnumbered(node))
		code = add_link_local(nl, &link, err);
	if (code == 0)
		code = add_address(nl, node, link.index, true, err);
	if (code == 0)
		code = add_default_route(nl, node, link.index, false, err);
	return code != 0 ? code : add_default_route(nl, node, link.index, true, err);
}

// Sets the tap's sysctls, for both kinds of uplink. Addresses and routes are the configuration's: a router's
// advertisements bring none (RFC 4861 section 6.2.1).
static void write_tap_sysctls(const struct node_config *node)
{
	if (node->uplink_is_shared) { // the machine keeps its addresses, so this tap gets none, not even a link-local one
		netlink_write_sysctl("ipv6", node->tap, "disable_ipv6", "1");
		netlink_write_sysctl("ipv4", node->tap, "arp_ignore", "1");
	}
	if (node->uplink_is_shared || node_config_is_unnumbered(node))
		netlink_write_sysctl("ipv6", node->tap, "addr_gen_mode", "1");
	netlink_write_sysctl("ipv6", node->tap, "accept_ra", "0");
	netlink_write_sysctl("ipv6", node->tap, "disable_ipv6", "0");
	kernel_repair_loosen_rp_filter(node->tap);
}

static int set_up_tap(const struct node_config *node, struct error *err)
{
	struct netlink *nl;
	int code = netlink_open(&nl, err);
	if (code != 0)
		return code;
	write_tap_sysctls(node);
	if (node->uplink_is_shared)
		code = netlink_set_arp(nl, if_nametoindex(node->tap), true, err); // which claims it for kernel_watch.h
	else
		code = add_addresses_and_routes(nl, node, err);
	netlink_close(nl);
	return code == 0 ? 0 : error_prefix(err, "%s: ", node->tap);
}

// ---- The uplink ----

// Where one link is opened into.
struct link_place {
	struct dpdk_port *port;
	struct frame_port **frames;
};

static struct link_place place_of_uplink(struct node_ports *p)
{
	return (struct link_place){ &p->uplink, &p->uplink_frames };
}

static struct link_place place_of_link(struct node_ports *p, uint32_t i)
{
	return (struct link_place){ &p->link_ports[i], &p->link_frames[i] };
}

// What the rest of the program asks a port of DPDK for.
static void describe_frames(struct dpdk_port *port, const struct frame_port *f, const struct dpdk_port_config *config)
{
	*port = (struct dpdk_port){ .driver = config->driver, .id = UINT16_MAX, .mac = f->mac, .pool = f->pool };
	port->mtu = config->mtu != 0 ? (uint16_t)config->mtu : f->mtu < MTU_STANDARD_MAX ? f->mtu : MTU_STANDARD_MAX;
	for (const struct frame_port *queue = f; queue != NULL; queue = queue->next_queue)
		port->fds[port->n_queues++] = queue->fd;
	port->n_fds = port->n_queues;
	(void)text_copy(port->name, sizeof port->name, config->interface);
	(void)text_copy(port->interface, sizeof port->interface, config->interface);
}

static int create_buffers(struct node_ports *p, uint16_t n_queues, struct rte_mempool *pool, struct error *err)
{
	for (uint16_t i = 0; i < n_queues; i++) {
		if (p->uplink_buffers[i] == NULL)
			p->uplink_buffers[i] = packet_buffers_create(pool);
		if (p->uplink_buffers[i] == NULL)
			return error_set(err, ERR_NO_MEMORY, "out of memory for a port");
	}
	return 0;
}

// Leaves what it has opened in *first, also on failure.
static int open_sockets(struct node_ports *p, struct netlink *nl, const char *name, uint16_t n_queues,
                        struct frame_port **first, struct error *err)
{
	struct frame_port **next = first;
	for (uint16_t i = 0; i < n_queues; i++, next = &(*next)->next_queue) {
		int code = packet_port_open_uplink(p->uplink_buffers[i], nl, name, next, err);
		if (code == 0 && n_queues > 1)
			code = packet_fanout_join((*next)->fd, (*first)->fd, err);
		if (code != 0)
			return code;
	}
	return 0;
}

static int open_frames(struct node_ports *p, struct link_place at, const struct dpdk_port_config *config,
                       struct rte_mempool *pool, struct error *err)
{
	struct netlink *nl;
	char name[32]; // with the VLAN (packet_vlan.h)
	int code = create_buffers(p, config->n_queues, pool, err);
	if (code == 0)
		code = dpdk_port_raise_mtu(config->interface, config->mtu, err);
	if (code == 0)
		code = netlink_open(&nl, err);
	if (code != 0)
		return code;
	(void)text_format(name, sizeof name, config->vlan != 0 ? "%s.%u" : "%s", config->interface, config->vlan);
	code = open_sockets(p, nl, name, config->n_queues, at.frames, err);
	netlink_close(nl);
	if (*at.frames != NULL)
		describe_frames(at.port, *at.frames, config);
	return code;
}

static void close_link(struct link_place at)
{
	struct netlink *nl;
	struct error err;
	dpdk_port_close(at.port);
	for (struct frame_port *queue = *at.frames, *next; queue != NULL; queue = next) {
		next = queue->next_queue;
		frame_port_close(queue);
	}
	if (*at.frames != NULL && netlink_open(&nl, &err) == 0) {
		packet_port_give_back(nl, at.port->interface);
		netlink_close(nl);
	}
	*at.frames = NULL;
}

// Leaves the driver that was used in `config`.
static int open_link(struct node_ports *p, struct link_place at, struct dpdk_port_config *config,
                     const struct dpdk_eal *eal, struct error *err)
{
	struct bond bond;
	int code;
	bond_read(config->interface, &bond);
	do {
		code = bond_check(&bond, config->interface, config->driver == DPDK_AF_XDP, err);
		if (code == 0 && config->driver == DPDK_AF_PACKET && eal->frame_pool != NULL)
			return open_frames(p, at, config, eal->frame_pool, err);
		if (code == 0)
			code = dpdk_port_open(at.port, config, err);
	} while (code != 0 && dpdk_port_fall_back(config, err));
	for (uint32_t i = 0; code == 0 && i < bond.n_members; i++) // they merge packets before the bond sees them
		ethtool_stop_merging(bond.members[i].name);
	return code;
}

// ---- Two routed links ----

_Static_assert(NODE_LINKS == PAIR_LINKS, "the links are a pair");

static struct link_subnet subnet_of(const struct node_link *link, bool is_ip6)
{
	const size_t skip = is_ip6 ? 0 : IP6_ADDR_BYTES - sizeof(be32);
	struct link_subnet s = { .bits = link->addresses[is_ip6].bits };
	memcpy(s.address, link->addresses[is_ip6].addr.bytes + skip, IP6_ADDR_BYTES - skip);
	memcpy(s.gateway, link->gateways[is_ip6].bytes + skip, IP6_ADDR_BYTES - skip);
	return s;
}

static void describe_unnumbered(struct link_config *config, const struct node_link *link, const struct mac *tap_mac)
{
	config->is_unnumbered = true;
	config->subnets[true].bits = 64;
	nd_link_local(tap_mac, config->subnets[true].address);
	memcpy(config->router, link->router.bytes, sizeof config->router);
}

static int join_links(struct node_ports *p, const struct node_config *node, struct error *err)
{
	struct link_ports_config config = { .n_links = node->n_links, .tap = &p->tap };
	for (uint32_t i = 0; i < node->n_links; i++) {
		config.ports[i] = &p->link_ports[i];
		config.frames[i] = p->link_frames[i];
		config.links[i].mac = p->link_ports[i].mac;
		for (int is_ip6 = 0; is_ip6 < 2; is_ip6++)
			config.links[i].subnets[is_ip6] = subnet_of(&node->links[i], is_ip6);
		config.links[i].mtu = (uint16_t)node->mtu;
		if (node->links[i].is_unnumbered)
			describe_unnumbered(&config.links[i], &node->links[i], &p->link_ports[0].mac);
	}
	const int code = link_ports_create(&config, &p->links, err);
	if (code != 0)
		return code;
	port_io_links = p->links;
	p->uplink = p->link_ports[0];
	p->uplink.id = PORT_IO_LINKS;
	p->uplink_frames = link_ports_frames(p->links);
	return 0;
}

static bool are_alike(const struct dpdk_port *a, const struct dpdk_port *b)
{
	return a->driver == b->driver && a->n_queues == b->n_queues;
}

// Both need the same driver and as many queues. If the second link falls back to another driver or has fewer, the first is opened again.
static int open_links(struct node_ports *p, const struct node_config *node, struct dpdk_port_config *config,
                      const struct dpdk_eal *eal, struct error *err)
{
	const struct dpdk_port *last = &p->link_ports[node->n_links - 1];
	int code = 0;
	for (uint32_t n = 0; code == 0 && (n < node->n_links || !are_alike(&p->link_ports[0], last)); n++) {
		const uint32_t i = n % NODE_LINKS;
		config->interface = node->links[i].interface;
		config->device = node->links[i].device;
		close_link(place_of_link(p, i));
		code = open_link(p, place_of_link(p, i), config, eal, err);
		config->n_queues = p->link_ports[i].n_queues;
	}
	return code != 0 ? code : join_links(p, node, err);
}

// ---- All ports ----

static int open_uplink(struct node_ports *p, const struct node_config *node, uint16_t n_queues,
                       const struct dpdk_eal *eal, struct error *err)
{
	struct dpdk_port_config config;
	const int code = dpdk_port_config_of_uplink(node, n_queues, eal->pool, &config, err);
	if (code != 0)
		return code;
	if (node->shared_port != NULL)
		config.interface = node->shared_port;
	config.sends_other_pools = eal->frame_pool != NULL;
	config.accepts_fewer_queues = eal->frame_pool != NULL;
	config.wants_offloads = eal->frame_pool != NULL && eal->wanted_mb == 0 && node->uplink_offloads;
	return node->n_links > 0 ? open_links(p, node, &config, eal, err)
	                         : open_link(p, place_of_uplink(p), &config, eal, err);
}

int node_ports_open(struct node_ports *p, const struct node_config *node, uint16_t n_queues, const struct dpdk_eal *eal,
                    struct error *err)
{
	*p = (struct node_ports){ .uplink_frames = NULL };
	int code = open_uplink(p, node, n_queues, eal, err);
	if (code != 0) {
		node_ports_close(p);
		return error_prefix(err, "uplink: ");
	}
	if (node->shared_port != NULL)
		memcpy(p->uplink.mac.bytes, node->shared_mac, sizeof node->shared_mac);
	for (struct frame_port *queue = p->uplink_frames; node->shared_port != NULL && queue != NULL;
	     queue = queue->next_queue)
		packet_port_cut_datagrams(queue, node->shared_mtu);
	struct dpdk_port_config tap = { .driver = DPDK_TAP,
		                            .interface = node->tap,
		                            .mac = &p->uplink.mac,
		                            .mtu = node->mtu,
		                            .n_queues = 1,
		                            .pool = eal->pool,
		                            .sends_other_pools = eal->frame_pool != NULL };
	code = dpdk_port_open(&p->tap, &tap, err);
	if (code == 0)
		code = set_up_tap(node, err);
	if (code != 0) {
		node_ports_close(p);
		return error_prefix(err, "tap: ");
	}
	return 0;
}

void node_ports_close(struct node_ports *p)
{
	dpdk_port_close(&p->tap);
	if (p->links == NULL)
		close_link(place_of_uplink(p));
	link_ports_destroy(p->links);
	for (uint32_t i = 0; i < NODE_LINKS; i++)
		close_link(place_of_link(p, i));
	for (uint32_t i = 0; i < DPDK_WORKERS_MAX; i++)
		packet_buffers_destroy(p->uplink_buffers[i]);
	*p = (struct node_ports){ .uplink_frames = NULL };
}

static int take_tunnels(struct frame_port *first, struct netlink *nl, struct error *err)
{
	int code = 0;
	for (struct frame_port *queue = first; code == 0 && queue != NULL; queue = queue->next_queue)
		code = packet_port_take_tunnels(queue, nl, err);
	return code;
}

int node_ports_take_tunnels(struct node_ports *p, struct netlink *nl, struct error *err)
{
	int code = 0;
	if (p->links == NULL)
		return take_tunnels(p->uplink_frames, nl, err);
	for (uint32_t i = 0; code == 0 && i < NODE_LINKS; i++)
		code = take_tunnels(p->link_frames[i], nl, err);
	for (struct frame_port *queue = p->uplink_frames; queue != NULL; queue = queue->next_queue)
		queue->takes_tunnels = code == 0;
	return code;
}

int node_ports_steer(struct node_ports *p, const struct fanout_routes *routes, struct error *err)
{
	const int code = packet_fanout_steer(p->uplink_frames->fd, routes, err);
	return code != 0 || p->link_frames[1] == NULL ? code : packet_fanout_steer(p->link_frames[1]->fd, routes, err);
}
