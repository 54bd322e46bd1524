#include "common/dpdk/port.h"

#include <errno.h>
#include <net/if.h>
#include <rte_bus_vdev.h>
#include <rte_dev.h>
#include <rte_eal.h>
#include <rte_errno.h>
#include <rte_ethdev.h>
#include <stdio.h>
#include <string.h>

#include "common/base/check.h"
#include "common/dpdk/eal.h"
#include "common/dpdk/ethtool.h"
#include "common/dpdk/port_fds.h"
#include "common/dpdk/port_io.h"
#include "common/dpdk/vlan_port.h"
#include "common/dpdk/xsk.h"
#include "common/io/netlink/kernel_repair.h"
#include "common/io/os/log.h"
#include "common/io/netlink/netlink.h"

enum {
	XDP_DESCRIPTORS = 2048,
	TAP_DESCRIPTORS = 128,
	ARGS_BYTES = 320,
};

int dpdk_driver_parse(const char *name, enum dpdk_driver *ret_driver, struct error *err)
{
	if (strcmp(name, "af_xdp") == 0)
		*ret_driver = DPDK_AF_XDP;
	else if (strcmp(name, "af_packet") == 0)
		*ret_driver = DPDK_AF_PACKET;
	else
		return error_set(err, ERR_INVALID, "must be \"af_xdp\" or \"af_packet\", got \"%.40s\"", name);
	return 0;
}

int dpdk_port_config_of_uplink(const struct node_config *node, uint16_t n_queues, struct rte_mempool *pool,
                               struct dpdk_port_config *ret_config, struct error *err)
{
	*ret_config = (struct dpdk_port_config){
		.driver = DPDK_DEVICE,
		.interface = node->uplink_interface,
		.device = node->uplink_device,
		.mtu = node->mtu,
		.n_queues = n_queues,
		.vlan = node->uplink_vlan,
		.pool = pool,
		.wants_zero_copy = node->uplink_zero_copy,
		.may_fall_back = node->uplink_is_auto,
	};
	if (node->uplink_device[0] != '\0')
		return 0;
	if (dpdk_driver_parse(node->uplink_driver, &ret_config->driver, err) != 0)
		return error_prefix(err, "uplink.driver: ");
	return 0;
}

// ---- the kernel's side of the interface

// With AF_PACKET the kernel sees each packet too, and would answer ARP and TCP for the address on the tap a second time.
static int silence_kernel(struct netlink *nl, const struct dpdk_port_config *config, uint32_t link_index,
                          struct error *err)
{
	netlink_write_sysctl("ipv6", config->interface, "disable_ipv6", "1");
	if (config->driver != DPDK_AF_PACKET)
		return 0;
	ethtool_stop_merging(config->interface);
	netlink_write_sysctl("ipv4", config->interface, "rp_filter", "1");
	return netlink_set_arp(nl, link_index, false, err);
}

static int get_link(const char *interface, struct netlink_link *ret_link, struct error *err)
{
	struct netlink *nl;
	int code = netlink_open(&nl, err);
	if (code != 0)
		return code;
	code = netlink_get_link(nl, interface, ret_link, err);
	netlink_close(nl);
	return code;
}

static int set_mtu(const char *interface, uint32_t mtu, struct error *err)
{
	struct netlink *nl;
	int code = netlink_open(&nl, err);
	if (code != 0)
		return code;
	code = netlink_set_mtu(nl, if_nametoindex(interface), mtu, err);
	netlink_close(nl);
	return code == 0 ? 0 : error_prefix(err, "%s does not take an MTU of %u: ", interface, mtu);
}

int dpdk_port_raise_mtu(const char *interface, uint32_t mtu, struct error *err)
{
	struct netlink_link link;
	const int code = get_link(interface, &link, err);
	if (code != 0 || mtu <= link.mtu)
		return code;
	if (link.mtu_max != 0 && mtu > link.mtu_max)
		return error_set(err, ERR_INVALID, "mtu: %s takes an MTU of at most %u, got %u", interface, link.mtu_max, mtu);
	return set_mtu(interface, mtu, err);
}

// DPDK's AF_PACKET truncates what a buffer does not hold. The sender of a packet beyond `mtu` would then get no ICMP error.
uint16_t dpdk_port_buffer_bytes(const struct node_config *node, bool has_frame_pool)
{
	struct netlink_link link;
	const bool follows_link = !has_frame_pool && strcmp(node->uplink_driver, "af_packet") == 0 &&
	                          get_link(node->uplink_interface, &link, NULL) == 0 && link.mtu > node->mtu;
	return mtu_class_of(follows_link ? link.mtu : node->mtu).buffer_bytes;
}

static int prepare_xdp(struct dpdk_port *port, const struct dpdk_port_config *config, uint32_t link_mtu,
                       struct error *err)
{
	if (!ethtool_keep_tags(port->interface) && config->vlan != 0 && config->may_fall_back)
		return error_set(err, ERR_IO, "%s hides the tags of VLANs", port->interface);
	struct ethtool_facts facts;
	ethtool_read(port->interface, &facts);
	if (config->accepts_fewer_queues)
		port->n_queues = (uint16_t)RTE_MIN((uint32_t)port->n_queues, facts.n_combined_max > 1 ? facts.n_queues : 1);
	const int code = ethtool_reduce_queues(port->interface, port->n_queues, err);
	if (code != 0 || link_mtu <= MTU_XDP_MAX)
		return code;
	const uint32_t mtu = mtu_class_of(port->mtu).mtu_max;
	log_warn(
		"port-mtu-lowered",
		"interface=%s before=%u now=%u text=\"AF_XDP loses longer packets; the drivers auto and af_packet take them\"",
		port->interface, link_mtu, mtu);
	port->link_mtu_before = link_mtu;
	return set_mtu(port->interface, mtu, err);
}

static void restore_mtu(struct dpdk_port *port)
{
	struct error err;
	if (port->link_mtu_before != 0)
		(void)set_mtu(port->interface, port->link_mtu_before, &err); // the interface may be gone
	port->link_mtu_before = 0;
}

static int prepare_link(struct netlink *nl, struct dpdk_port *port, const struct dpdk_port_config *config,
                        struct error *err)
{
	struct netlink_link link;
	int code = netlink_get_link(nl, config->interface, &link, err);
	if (code == 0)
		code = silence_kernel(nl, config, link.index, err);
	if (code == 0) // Neighbor Discovery is sent to groups (RFC 4861), and the kernel on this side is in none
		code = netlink_set_all_multicast(nl, link.index, err);
	if (code == 0 && !link.is_up)
		code = netlink_set_up(nl, link.index, true, err);
	if (code == 0 && config->driver == DPDK_AF_XDP)
		code = xsk_wait_free(link.index, err);
	if (code != 0)
		return error_prefix(err, "%s: ", config->interface);
	if (config->mtu == 0)
		port->mtu = (uint16_t)(link.mtu < MTU_STANDARD_MAX ? link.mtu : MTU_STANDARD_MAX);
	return config->driver == DPDK_AF_XDP ? prepare_xdp(port, config, link.mtu, err) : 0;
}

static int prepare_interface(struct dpdk_port *port, const struct dpdk_port_config *config, struct error *err)
{
	struct netlink *nl;
	int code = dpdk_port_raise_mtu(config->interface, config->mtu, err);
	if (code == ERR_NOT_FOUND)
		return error_prefix(err, "%s: ", config->interface);
	if (code == 0)
		code = netlink_open(&nl, err);
	if (code != 0)
		return code;
	code = prepare_link(nl, port, config, err);
	netlink_close(nl);
	return code;
}

// ---- the DPDK device

static void build_device_args(const struct dpdk_port_config *config, uint16_t n_queues, char *args)
{
	switch (config->driver) {
	case DPDK_AF_XDP:
		// Without force_copy, Linux chooses zero copy where it can. xsk_end_busy_polling explains the budget.
		snprintf(args, ARGS_BYTES, "net_af_xdp_%s,iface=%s,start_queue=0,queue_count=%u,%s", config->interface,
		         config->interface, n_queues, config->wants_zero_copy ? "busy_budget=1" : "busy_budget=0,force_copy=1");
		return;
	case DPDK_AF_PACKET:
		// A slot of the ring is as long as a buffer. The driver expects no gap between blocks, and 32 slots fill whole pages.
		snprintf(args, ARGS_BYTES,
		         "net_af_packet_%s,iface=%s,qpairs=%u,blocksz=%u,framesz=%u,framecnt=1024,qdisc_bypass=1",
		         config->interface, config->interface, n_queues, 32 * dpdk_pool_data_bytes(config->pool),
		         dpdk_pool_data_bytes(config->pool));
		return;
	case DPDK_TAP:
		if (config->mac == NULL) {
			snprintf(args, ARGS_BYTES, "net_tap_%s,iface=%s", config->interface, config->interface);
			return;
		}
		const uint8_t *m = config->mac->bytes;
		snprintf(args, ARGS_BYTES, "net_tap_%s,iface=%s,mac=%02x:%02x:%02x:%02x:%02x:%02x", config->interface,
		         config->interface, m[0], m[1], m[2], m[3], m[4], m[5]);
		return;
	case DPDK_DEVICE: snprintf(args, ARGS_BYTES, "%s", config->device); return;
	}
}

static int probe(struct dpdk_port *port, const struct dpdk_port_config *config, struct error *err)
{
	char args[ARGS_BYTES];
	build_device_args(config, port->n_queues, args);
	// The device's name is what stands before the first comma.
	size_t n = strcspn(args, ",");
	if (n >= DPDK_PORT_NAME_BYTES)
		n = DPDK_PORT_NAME_BYTES - 1;
	memcpy(port->name, args, n);
	port->name[n] = '\0';
	if (rte_eth_dev_get_port_by_name(port->name, &port->id) == 0)
		return config->driver == DPDK_DEVICE // EAL has probed the card that --allow names
		           ? 0
		           : error_set(err, ERR_CONFLICT, "port %s is open already", port->name);
	int cause = rte_dev_probe(args);
	if (cause == 0 && rte_eth_dev_get_port_by_name(port->name, &port->id) == 0)
		return 0;
	(void)error_set(err, ERR_IO, "cannot make DPDK port \"%s\": %s", args,
	                cause != 0 ? rte_strerror(-cause) : "it is not an Ethernet device");
	if (config->driver == DPDK_AF_XDP && port->n_queues > 1)
		return error_prefix(err, "%s may have fewer than %u combined queues (ethtool -l): ", config->interface,
		                    port->n_queues);
	if (config->driver == DPDK_DEVICE && strchr(port->name, ':') != NULL && !rte_eal_has_hugepages())
		return error_prefix(err, "without an IOMMU a NIC needs hugepages, which \"eal\" must ask for (see --probe): ");
	return ERR_IO;
}

// That there are as many queues as workers, and who spreads packets over them.
static int check_queues(struct dpdk_port *port, const struct dpdk_port_config *config, struct error *err)
{
	struct rte_eth_dev_info info;
	if (port->n_queues == 1 || rte_eth_dev_info_get(port->id, &info) != 0)
		return 0;
	const uint16_t n = info.max_rx_queues < info.max_tx_queues ? info.max_rx_queues : info.max_tx_queues;
	// The queues of memif's peer and of a bond's members are not known yet.
	const bool is_known = strcmp(info.driver_name, "net_memif") != 0 && strcmp(info.driver_name, "net_bonding") != 0;
	if (config->accepts_fewer_queues)
		port->n_queues = is_known ? RTE_MIN(n, port->n_queues) : 1;
	if (n < port->n_queues)
		return error_set(err, ERR_INVALID, "port %s has %u queues, and %u workers need one each: set \"workers\" to %u",
		                 port->name, n, port->n_queues, n);
	if (config->driver == DPDK_DEVICE && port->n_queues > 1 && info.flow_type_rss_offloads == 0)
		log_warn("port-no-rss",
		         "port=%s queues=%u text=\"the port has no RSS, so one worker gets all packets unless the sender "
		         "spreads them\"",
		         port->name, port->n_queues);
	return 0;
}

static uint16_t descriptors(enum dpdk_driver driver)
{
	switch (driver) {
	case DPDK_AF_XDP: return XDP_DESCRIPTORS;
	case DPDK_TAP: return TAP_DESCRIPTORS;
	case DPDK_AF_PACKET:
	case DPDK_DEVICE: break;
	}
	return DPDK_DEVICE_DESCRIPTORS;
}

static uint32_t device_mtu_max(const struct rte_eth_dev_info *info)
{
	const uint32_t by_frame = info->max_rx_pktlen - RTE_ETHER_HDR_LEN - RTE_ETHER_CRC_LEN;
	return info->max_mtu < by_frame ? info->max_mtu : by_frame;
}

static int configure(struct dpdk_port *port, const struct dpdk_port_config *config)
{
	struct rte_eth_dev_info info;
	struct rte_eth_conf conf = { 0 };
	int cause = rte_eth_dev_info_get(port->id, &info);
	if (cause != 0)
		return cause;
	if (config->driver == DPDK_DEVICE && config->mtu != 0) {
		// Some drivers name a limit that they do not have (net_memif: 1518 bytes, and carries 2048).
		if (config->mtu <= device_mtu_max(&info))
			conf.rxmode.mtu = config->mtu;
		else
			log_warn("port-mtu", "port=%s mtu=%u text=\"the driver supports frames of only %u bytes\"", port->name,
			         config->mtu, info.max_rx_pktlen);
	}
	if (!config->sends_other_pools) // every buffer is of the one pool and of one reference
		conf.txmode.offloads = info.tx_offload_capa & RTE_ETH_TX_OFFLOAD_MBUF_FAST_FREE;
	conf.rxmode.offloads |= port_ios[port->id].offload.plan.rx;
	conf.txmode.offloads |= port_ios[port->id].offload.plan.tx;
	if (config->vlan != 0)
		vlan_port_choose_offloads(&info, &conf);
	if (port->n_queues > 1 && info.flow_type_rss_offloads != 0) {
		conf.rxmode.mq_mode = RTE_ETH_MQ_RX_RSS;
		conf.rx_adv_conf.rss_conf.rss_hf =
			(RTE_ETH_RSS_IP | RTE_ETH_RSS_TCP | RTE_ETH_RSS_UDP) & info.flow_type_rss_offloads;
	}
	return rte_eth_dev_configure(port->id, port->n_queues, port->n_queues, &conf);
}

static int setup_queues(struct dpdk_port *port, const struct dpdk_port_config *config)
{
	uint16_t n_rx = descriptors(config->driver);
	uint16_t n_tx = n_rx;
	const unsigned socket = (unsigned)config->pool->socket_id; // the NUMA node of the buffers
	struct rte_eth_dev_info info;
	int cause = rte_eth_dev_info_get(port->id, &info);
	if (cause != 0)
		return cause;
	// Otherwise one full queue fills the buffer that Intel's NICs share, and the other queues lose packets, too.
	info.default_rxconf.rx_drop_en |= port->n_queues > 1;
	cause = rte_eth_dev_adjust_nb_rx_tx_desc(port->id, &n_rx, &n_tx);
	for (uint16_t q = 0; q < port->n_queues && cause == 0; q++) {
		cause = rte_eth_rx_queue_setup(port->id, q, n_rx, socket, &info.default_rxconf, config->pool);
		if (cause == 0)
			cause = rte_eth_tx_queue_setup(port->id, q, n_tx, socket, NULL);
	}
	return cause;
}

static int take_jumbo_frames(struct dpdk_port *port, struct error *err)
{
	struct rte_eth_dev_info info;
	if (port->driver == DPDK_TAP)
		return set_mtu(port->interface, port->mtu, err) != 0 ? err->code : jumbo_widen_tap(&port->jumbo, port->id, err);
	if (port->driver != DPDK_DEVICE)
		return 0;
	const bool is_card = strchr(port->name, ':') != NULL; // virtual devices may take more than they say
	if (is_card && rte_eth_dev_info_get(port->id, &info) == 0 && port->mtu > device_mtu_max(&info))
		return error_set(err, ERR_INVALID, "mtu: %s takes an MTU of at most %u, got %u", port->name,
		                 device_mtu_max(&info), port->mtu);
	return jumbo_join_received(&port->jumbo, port->id, port->n_queues, err);
}

static int start(struct dpdk_port *port, const struct dpdk_port_config *config, struct error *err)
{
	const char *what = "configure";
	int cause = configure(port, config);
	if (cause == 0) {
		what = "set up the queues of";
		cause = setup_queues(port, config);
	}
	if (cause == 0 && port->mtu > MTU_STANDARD_MAX && take_jumbo_frames(port, err) != 0)
		return err->code;
	if (cause == 0 && config->vlan != 0 &&
	    vlan_port_start(port->id, port->n_queues, config->vlan, &port->vlan, err) != 0)
		return err->code;
	if (cause == 0 && offload_start(&port_ios[port->id].offload, port->id, port->n_queues, err) != 0)
		return err->code;
	if (cause == 0) {
		what = "start";
		cause = rte_eth_dev_start(port->id);
	}
	if (cause != 0)
		return error_set(err, ERR_IO, "cannot %s DPDK port %s: %s", what, port->name, rte_strerror(-cause));
	if (config->vlan != 0) // cards have a list of VLANs, too, and this one is not in it
		(void)rte_eth_promiscuous_enable(port->id);
	if (config->driver == DPDK_DEVICE)
		(void)rte_eth_allmulticast_enable(port->id); // those that filter nothing do not know it
	struct rte_ether_addr mac;
	(void)rte_eth_macaddr_get(port->id, &mac);
	memcpy(port->mac.bytes, mac.addr_bytes, sizeof port->mac.bytes);
	return 0;
}

static void remove_callbacks(struct dpdk_port *port)
{
	vlan_port_stop(port->vlan);
	port->vlan = NULL;
	jumbo_remove(&port->jumbo, port->id);
	offload_stop(&port_ios[port->id].offload, port->id);
}

// A NIC that refuses the offloads that it has advertised runs without them.
static int start_with_offloads(struct dpdk_port *port, const struct dpdk_port_config *config, struct error *err)
{
	struct offload_plan *plan = &port_ios[port->id].offload.plan;
	struct rte_eth_dev_info info;
	struct error refusal = { 0 };
	if (rte_eth_dev_info_get(port->id, &info) == 0)
		*plan = offload_choose(&info, port->mtu);
	if (start(port, config, &refusal) != 0) {
		remove_callbacks(port);
		*plan = (struct offload_plan){ .driver = NULL };
		if (start(port, config, err) != 0)
			return err->code;
		log_warn("uplink-offloads-refused", "port=%s text=\"%s\"", port->name, refusal.text);
	}
	offload_log(plan, port->name);
	return 0;
}

int dpdk_port_reset(struct dpdk_port *port, struct error *err)
{
	struct rte_ether_addr mac;
	memcpy(mac.addr_bytes, port->mac.bytes, sizeof mac.addr_bytes);
	remove_callbacks(port);
	int cause = rte_eth_dev_reset(port->id);
	if (cause == -ENOTSUP)
		cause = rte_eth_dev_stop(port->id);
	if (cause != 0)
		return error_set(err, ERR_IO, "cannot reset DPDK port %s: %s", port->name, rte_strerror(-cause));
	const int code = start(port, &port->config, err);
	if (code != 0 || memcmp(mac.addr_bytes, port->mac.bytes, sizeof mac.addr_bytes) == 0)
		return code;
	// A virtual function without an assigned address gets a random one, but the tap and the neighbours know the old one.
	memcpy(port->mac.bytes, mac.addr_bytes, sizeof mac.addr_bytes);
	if (rte_eth_dev_default_mac_addr_set(port->id, &mac) != 0)
		return error_set(err, ERR_IO, "DPDK port %s has another MAC address now: restart the program", port->name);
	return 0;
}

static void remove_device(struct dpdk_port *port)
{
	struct rte_eth_dev_info info;
	remove_callbacks(port);
	port_io_fini(port->id);
	if (rte_eth_dev_info_get(port->id, &info) != 0)
		return;
	(void)rte_eth_dev_stop(port->id);
	(void)rte_eth_dev_close(port->id);
	if (rte_dev_remove(info.device) != 0)
		log_warn("port-not-removed", "port=%s text=\"%s\"", port->name, rte_strerror(rte_errno));
}

static int open_device(struct dpdk_port *port, const struct dpdk_port_config *config, struct error *err)
{
	struct port_fds_mark mark;
	port_fds_mark(&mark);
	xsk_forget_refusal();
	int code = probe(port, config, err);
	if (code != 0)
		return code;
	code = check_queues(port, config, err);
	if (code == 0)
		code = config->wants_offloads ? start_with_offloads(port, config, err) : start(port, config, err);
	if (code != 0) {
		remove_device(port);
		return config->driver == DPDK_AF_XDP
		           ? ethtool_explain_xdp(config->interface, port->n_queues, xsk_refusal(), err)
		           : code;
	}
	port_fds_find(&mark, port);
	port->config = *config;
	code = port_io_init(port, config->vlan, err);
	if (code == 0 && config->wants_zero_copy)
		code = xsk_end_busy_polling(port, err);
	if (code == 0)
		code = xsk_state_create(port, &port->xsk, err);
	if (code != 0) {
		remove_device(port);
		port_fds_close_bpf(port);
		return code;
	}
	if (config->driver == DPDK_AF_XDP)
		kernel_repair_keep_xdp(port->interface);
	if (config->wants_zero_copy && !xsk_is_zero_copy(port))
		log_warn("port-copies", "interface=%s text=\"its driver has no zero copy, so remove uplink.zero_copy\"",
		         port->interface);
	port->is_open = true;
	return 0;
}

int dpdk_port_open(struct dpdk_port *port, const struct dpdk_port_config *config, struct error *err)
{
	*port = (struct dpdk_port){ .n_queues = config->n_queues == 0 ? 1 : config->n_queues,
		                        .pool = config->pool,
		                        .driver = config->driver };
	port->mtu = (uint16_t)config->mtu;
	if (config->driver == DPDK_AF_XDP && config->mtu > MTU_XDP_MAX)
		return error_set(err, ERR_INVALID,
		                 "mtu: AF_XDP takes an MTU of at most %u, got %u; set \"driver\" to \"auto\" or \"af_packet\"",
		                 MTU_XDP_MAX, config->mtu);
	CHECK(mtu_class_of(config->mtu).buffer_bytes <= dpdk_pool_data_bytes(config->pool));
	if (config->driver != DPDK_DEVICE)
		snprintf(port->interface, sizeof port->interface, "%s", config->interface);
	int code =
		config->driver == DPDK_AF_XDP || config->driver == DPDK_AF_PACKET ? prepare_interface(port, config, err) : 0;
	if (code == 0)
		code = open_device(port, config, err);
	if (code != 0)
		restore_mtu(port);
	return code;
}

bool dpdk_port_fall_back(struct dpdk_port_config *config, const struct error *err)
{
	if (!config->may_fall_back || config->driver != DPDK_AF_XDP)
		return false;
	if (err->code == ERR_CONFLICT && xsk_wait_free(if_nametoindex(config->interface), NULL) == ERR_CONFLICT)
		return false; // the program that holds the queue gets the packets before AF_PACKET does
	struct error said = *err;
	for (char *quote = said.text; (quote = strchr(quote, '"')) != NULL;)
		*quote = '\'';
	log_warn("uplink-driver", "interface=%s driver=af_packet text=\"AF_XDP did not start: %s\"", config->interface,
	         said.text);
	config->driver = DPDK_AF_PACKET;
	return true;
}

// Takes back what the AF_XDP driver would forget: packets received and not yet read, sent and not yet returned.
static void drain_xsk(struct dpdk_port *port)
{
	struct rte_mbuf *packets[64];
	for (uint16_t q = 0; q < port->n_queues; q++) {
		uint32_t n_drained = 0;
		uint16_t n;
		while (n_drained < XDP_DESCRIPTORS && (n = rte_eth_rx_burst(port->id, q, packets, 64)) > 0) {
			rte_pktmbuf_free_bulk(packets, n);
			n_drained += n;
		}
		(void)rte_eth_tx_burst(port->id, q, packets, 0); // reads the completion ring
	}
}

void dpdk_port_close(struct dpdk_port *port)
{
	if (!port->is_open)
		return;
	kernel_claims_release(if_nametoindex(port->interface));
	struct port_fds_mark mark;
	port_fds_mark(&mark);
	if (port->xsk != NULL)
		drain_xsk(port);
	remove_device(port);
	port_fds_find(&mark, port);
	port_fds_close_bpf(port);
	(void)xsk_state_destroy(port->xsk);
	port->xsk = NULL;
	restore_mtu(port);
	port->is_open = false;
	port->n_fds = 0;
}
