#include "common/dpdk/uplink/own_groups.h"

#include <errno.h>
#include <net/if.h>
#include <netpacket/packet.h>
#include <rte_ethdev.h>
#include <sys/socket.h>

#include "common/io/os/log.h"
#include "common/model/uplink/uplink_status.h"

enum { GROUPS_MAX = 3 + NODE_LINKS };

// The solicited-node group of an address that ends in these three bytes (RFC 4291 section 2.7.1, RFC 2464 section 7).
static struct rte_ether_addr group_of(const uint8_t *end)
{
	return (struct rte_ether_addr){ { 0x33, 0x33, 0xff, end[0], end[1], end[2] } };
}

static uint32_t list_groups(const struct mac *tap_mac, const struct node_config *node, struct rte_ether_addr *groups)
{
	uint32_t n = 0;
	groups[n++] = (struct rte_ether_addr){ { 0x33, 0x33, 0, 0, 0, 1 } }; // all nodes
	groups[n++] = group_of(tap_mac->bytes + MAC_BYTES - 3); // the link-local address ends as the MAC address does
	if (node_config_is_unnumbered(node)) // no other address is on the link
		return n;
	groups[n++] = group_of(node_config_address(node, true)->addr.bytes + sizeof(struct ip_addr) - 3);
	for (uint32_t i = 0; i < node->n_links; i++)
		groups[n++] = group_of(node->links[i].addresses[true].addr.bytes + sizeof(struct ip_addr) - 3);
	return n;
}

// Other NICs get no list, since some drivers would then stop receiving all multicast.
static void join_on_device(const struct dpdk_port *port, struct rte_ether_addr *groups, uint32_t n)
{
	struct rte_eth_dev_info info;
	if (rte_eth_dev_info_get(port->id, &info) != 0)
		return;
	if (!uplink_is_virtual_function(info.driver_name) && rte_eth_allmulticast_get(port->id) == 1)
		return;
	const int cause = rte_eth_dev_set_mc_addr_list(port->id, groups, n);
	if (cause != 0 && cause != -ENOTSUP)
		log_warn("port-groups", "port=%s text=\"the NIC refuses IPv6's groups: `ip link set PF vf N trust on`\"",
		         port->name);
}

static void add_membership(int fd, const struct dpdk_port *port, unsigned short type, const void *mac)
{
	struct packet_mreq request = { .mr_ifindex = (int)if_nametoindex(port->interface),
		                           .mr_type = type,
		                           .mr_alen = MAC_BYTES };
	memcpy(request.mr_address, mac, MAC_BYTES);
	if (setsockopt(fd, SOL_PACKET, PACKET_ADD_MEMBERSHIP, &request, sizeof request) != 0)
		log_warn("system-call-failed", "text=\"PACKET_ADD_MEMBERSHIP on %s: %s\"", port->interface, strerror(errno));
}

static void add_mac_on_device(const struct dpdk_port *port, const struct mac *mac)
{
	struct rte_ether_addr addr;
	memcpy(&addr, mac, sizeof addr);
	if (rte_eth_dev_mac_addr_add(port->id, &addr, 0) != 0)
		(void)rte_eth_promiscuous_enable(port->id);
}

int own_groups_join(const struct dpdk_port *port, const struct node_config *node, const struct mac *tap_mac)
{
	struct rte_ether_addr groups[GROUPS_MAX];
	const bool uses_ip6 = node_config_address(node, true) != nullptr || node_config_is_unnumbered(node);
	if (node->uplink_is_shared || !uses_ip6)
		return -1;
	if (tap_mac == nullptr)
		tap_mac = &port->mac;
	// FRR may derive the MAC for IPv4 packets from the link-local address, which is the tap's on both links.
	const bool needs_tap_mac = node_config_is_unnumbered(node) && memcmp(tap_mac, &port->mac, MAC_BYTES) != 0;
	const uint32_t n = list_groups(tap_mac, node, groups);
	if (port->driver == DPDK_DEVICE) {
		join_on_device(port, groups, n);
		if (needs_tap_mac)
			add_mac_on_device(port, tap_mac);
		return -1;
	}
	const int fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0);
	for (uint32_t i = 0; fd >= 0 && i < n; i++)
		add_membership(fd, port, PACKET_MR_MULTICAST, &groups[i]);
	if (fd >= 0 && needs_tap_mac)
		add_membership(fd, port, PACKET_MR_UNICAST, tap_mac);
	return fd;
}
