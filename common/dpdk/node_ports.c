#include "common/dpdk/node_ports.h"

#include "common/base/text.h"
#include "common/io/netlink.h"

// Behind any other default route: a machine that is reached over a port for its management stays within reach.
#define DEFAULT_ROUTE_METRIC 4096

static int add_address(struct netlink *nl, const struct node_config *node, uint32_t link_index, bool is_ip6,
                       struct error *err)
{
	const struct ip_prefix *address = node_config_address(node, is_ip6);
	return address != NULL ? netlink_add_addr(nl, link_index, address, err) : 0;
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
	return netlink_add_route(nl, &route, err);
}

// Addresses and routes are the configuration's: a router's advertisements bring none (RFC 4861 section 6.2.1).
static int add_addresses_and_routes(struct netlink *nl, const struct node_config *node, struct error *err)
{
	struct netlink_link link;
	dpdk_port_write_sysctl("ipv6", node->tap, "disable_ipv6", "0");
	dpdk_port_write_sysctl("ipv6", node->tap, "accept_ra", "0");
	int code = netlink_get_link(nl, node->tap, &link, err);
	// Linux announces an IPv4 address before it can be bound, and BIRD tries the socket of a BFD session once. It waits for the link.
	if (code == 0)
		code = netlink_set_up(nl, link.index, false, err);
	if (code == 0)
		code = add_address(nl, node, link.index, false, err);
	if (code == 0)
		code = netlink_set_up(nl, link.index, true, err);
	if (code == 0)
		code = add_address(nl, node, link.index, true, err);
	if (code == 0)
		code = add_default_route(nl, node, link.index, false, err);
	return code != 0 ? code : add_default_route(nl, node, link.index, true, err);
}

static int set_up_tap(const struct node_config *node, struct error *err)
{
	struct netlink *nl;
	int code = netlink_open(&nl, err);
	if (code != 0)
		return code;
	code = add_addresses_and_routes(nl, node, err);
	netlink_close(nl);
	return code == 0 ? 0 : error_prefix(err, "%s: ", node->tap);
}

// ---- The uplink ----

// What the rest of the program asks a port of DPDK for.
static void describe_frames(struct node_ports *p, const struct dpdk_port_config *config)
{
	const struct frame_port *f = p->uplink_frames;
	p->uplink =
		(struct dpdk_port){ .driver = config->driver, .id = UINT16_MAX, .n_queues = 1, .mac = f->mac, .pool = f->pool };
	p->uplink.mtu = config->mtu != 0 ? (uint16_t)config->mtu : f->mtu < MTU_STANDARD_MAX ? f->mtu : MTU_STANDARD_MAX;
	p->uplink.n_fds = 1;
	p->uplink.fds[0] = f->fd;
	(void)text_copy(p->uplink.name, sizeof p->uplink.name, config->interface);
	(void)text_copy(p->uplink.interface, sizeof p->uplink.interface, config->interface);
}

static int open_frames(struct node_ports *p, const struct dpdk_port_config *config, struct netlink *nl,
                       struct error *err)
{
	char name[32]; // with the VLAN (packet_vlan.h)
	const int code = dpdk_port_raise_mtu(config->interface, config->mtu, err);
	(void)text_format(name, sizeof name, config->vlan != 0 ? "%s.%u" : "%s", config->interface, config->vlan);
	return code != 0 ? code : packet_port_open(p->uplink_buffers, nl, name, &p->uplink_frames, err);
}

static int open_uplink_frames(struct node_ports *p, const struct dpdk_port_config *config, struct rte_mempool *pool,
                              struct error *err)
{
	struct netlink *nl;
	p->uplink_buffers = packet_buffers_create(pool);
	if (p->uplink_buffers == NULL)
		return error_set(err, ERR_NO_MEMORY, "no memory for a port");
	int code = netlink_open(&nl, err);
	if (code != 0)
		return code;
	code = open_frames(p, config, nl, err);
	netlink_close(nl);
	if (code == 0)
		describe_frames(p, config);
	return code;
}

static void close_uplink_frames(struct node_ports *p)
{
	struct netlink *nl;
	struct error err;
	frame_port_close(p->uplink_frames);
	packet_buffers_destroy(p->uplink_buffers);
	if (p->uplink_frames != NULL && netlink_open(&nl, &err) == 0) {
		packet_port_give_back(nl, p->uplink.interface);
		netlink_close(nl);
	}
	p->uplink_frames = NULL;
	p->uplink_buffers = NULL;
}

static int open_uplink(struct node_ports *p, const struct node_config *node, uint16_t n_queues,
                       const struct dpdk_eal *eal, struct error *err)
{
	struct dpdk_port_config config;
	int code = dpdk_port_config_of_uplink(node, n_queues, eal->pool, &config, err);
	if (code != 0)
		return code;
	config.sends_other_pools = eal->frame_pool != NULL;
	do {
		if (config.driver == DPDK_AF_PACKET && eal->frame_pool != NULL)
			return open_uplink_frames(p, &config, eal->frame_pool, err);
		code = dpdk_port_open(&p->uplink, &config, err);
	} while (code != 0 && dpdk_port_fall_back(&config, err));
	return code;
}

int node_ports_open(struct node_ports *p, const struct node_config *node, uint16_t n_queues, const struct dpdk_eal *eal,
                    struct error *err)
{
	*p = (struct node_ports){ .uplink_frames = NULL };
	int code = open_uplink(p, node, n_queues, eal, err);
	if (code != 0) {
		close_uplink_frames(p);
		return error_prefix(err, "uplink: ");
	}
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
	dpdk_port_close(&p->uplink);
	close_uplink_frames(p);
}
