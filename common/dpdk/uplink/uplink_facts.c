#include "common/dpdk/uplink/uplink_facts.h"

#include "common/dpdk/ethtool.h"
#include "common/dpdk/port_io.h"
#include "common/dpdk/xsk.h"
#include "common/io/os/long_work.h"

static enum uplink_mode mode_of(const struct dpdk_port *port, const struct node_config *node)
{
	if (node->uplink_is_shared)
		return UPLINK_SHARED;
	if (port->driver == DPDK_AF_XDP)
		return xsk_is_zero_copy(port) ? UPLINK_AF_XDP_ZERO_COPY : UPLINK_AF_XDP_COPY;
	return port->driver == DPDK_DEVICE ? UPLINK_DPDK : UPLINK_AF_PACKET;
}

void uplink_facts_init(const struct dpdk_port *port, const struct node_config *node, struct uplink_status *ret_status)
{
	struct uplink_status u = { .mode = mode_of(port, node), .mtu = node->mtu };
	if (u.mode == UPLINK_DPDK) {
		struct rte_eth_dev_info info;
		text_copy(u.name, sizeof u.name, port->name);
		if (rte_eth_dev_info_get(port->id, &info) == 0)
			text_copy(u.driver, sizeof u.driver, info.driver_name);
	} else {
		struct ethtool_facts facts;
		text_copy(u.name, sizeof u.name, node->shared_port != nullptr ? node->uplink_interface : port->interface);
		ethtool_read(u.name, &facts);
		text_copy(u.driver, sizeof u.driver, facts.driver);
	}
	*ret_status = u;
}

// A port that is being reset must not be asked.
static void update_device(uint16_t port, struct uplink_status *u)
{
	struct rte_eth_link link = {};
	if (port_io_is_paused(port))
		return;
	const int cause = rte_eth_link_get_nowait(port, &link);
	u->has_link = cause == -ENOTSUP || link.link_status == RTE_ETH_LINK_UP;
	u->speed_mbps = u->has_link && link.link_speed != RTE_ETH_SPEED_NUM_UNKNOWN ? link.link_speed : 0;
}

static void update_speed(struct uplink_status *u)
{
	u->speed_mbps = u->has_link ? ethtool_read_speed(u->name) : 0;
}

static void update_interface(struct netlink *nl, struct uplink_status *u)
{
	struct netlink_link link;
	const bool exists = netlink_get_link(nl, u->name, &link, nullptr) == 0;
	const bool had_link = u->has_link;
	u->has_link = exists && link.has_carrier;
	if (u->has_link != had_link)
		update_speed(u);
	if (!exists)
		return;
	u->rx_missed = link.rx_missed;
	u->rx_dropped = link.rx_dropped;
	u->rx_errors = link.rx_errors;
	u->tx_errors = link.tx_errors + link.tx_dropped;
}

void uplink_facts_update_link(const struct dpdk_port *port, struct netlink *nl, struct uplink_status *status)
{
	long_work_begin(); // many NICs answer by their firmware
	if (status->mode == UPLINK_DPDK)
		update_device(port->id, status);
	else
		update_interface(nl, status);
	long_work_end();
}

void uplink_facts_update_details(const struct dpdk_port *port, struct uplink_status *status)
{
	if (status->mode != UPLINK_DPDK) {
		long_work_begin();
		update_speed(status);
		long_work_end();
		return;
	}
	const struct port_io_counters counters = port_io_read_counters(port->id, nullptr);
	status->rx_missed = counters.rx_missed;
	status->rx_errors = counters.rx_errors;
	status->tx_errors = counters.tx_refused;
}
