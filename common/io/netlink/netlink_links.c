// Reads, changes, creates and removes interfaces.
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/if_tun.h>
#include <linux/rtnetlink.h>
#include <linux/veth.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>

#include "common/base/text.h"
#include "common/io/netlink/kernel_claims.h"
#include "common/io/os/log.h"
#include "common/io/netlink/netlink.h"
#include "common/io/netlink/netlink_request.h"
#include "common/io/os/scoped.h"

static bool is_kind(const struct nlattr *attr, const char *kind)
{
	return mnl_attr_get_type(attr) == IFLA_INFO_KIND && mnl_attr_validate(attr, MNL_TYPE_NUL_STRING) >= 0 &&
	       strcmp(mnl_attr_get_str(attr), kind) == 0;
}

static int on_info_attr(const struct nlattr *attr, void *data)
{
	struct netlink_link *link = data;
	link->is_bridge |= is_kind(attr, "bridge");
	link->is_veth |= is_kind(attr, "veth");
	link->is_tun |= is_kind(attr, "tun");
	return MNL_CB_OK;
}

static int on_xdp_attr(const struct nlattr *attr, void *data)
{
	struct netlink_xdp *xdp = data;
	const uint16_t type = mnl_attr_get_type(attr);
	if ((type == IFLA_XDP_DRV_PROG_ID || type == IFLA_XDP_SKB_PROG_ID) && mnl_attr_validate(attr, MNL_TYPE_U32) >= 0)
		*xdp = (struct netlink_xdp){ mnl_attr_get_u32(attr), type == IFLA_XDP_SKB_PROG_ID };
	return MNL_CB_OK;
}

// Each kernel has its own number of counters.
static void read_counters(const struct nlattr *attr, struct netlink_link *link)
{
	struct rtnl_link_stats64 stats = {};
	const size_t n_bytes = mnl_attr_get_payload_len(attr);
	memcpy(&stats, mnl_attr_get_payload(attr), n_bytes < sizeof stats ? n_bytes : sizeof stats);
	link->rx_packets = stats.rx_packets;
	link->rx_missed = stats.rx_missed_errors + stats.rx_fifo_errors;
	link->rx_dropped = stats.rx_dropped;
	link->rx_errors = stats.rx_errors;
	link->tx_dropped = stats.tx_dropped;
	link->tx_errors = stats.tx_errors;
}

static int on_link_attr(const struct nlattr *attr, void *data)
{
	struct netlink_link *link = data;
	const bool is_u32 = mnl_attr_validate(attr, MNL_TYPE_U32) >= 0;
	if (mnl_attr_get_type(attr) == IFLA_IFNAME && mnl_attr_validate(attr, MNL_TYPE_NUL_STRING) >= 0)
		text_copy(link->name, sizeof link->name, mnl_attr_get_str(attr));
	if (mnl_attr_get_type(attr) == IFLA_XDP)
		return mnl_attr_parse_nested(attr, on_xdp_attr, &link->xdp);
	if (mnl_attr_get_type(attr) == IFLA_MTU && is_u32)
		link->mtu = mnl_attr_get_u32(attr);
	if (mnl_attr_get_type(attr) == IFLA_MAX_MTU && is_u32)
		link->mtu_max = mnl_attr_get_u32(attr);
	if (mnl_attr_get_type(attr) == IFLA_PROMISCUITY && is_u32)
		link->is_promiscuous = mnl_attr_get_u32(attr) != 0;
	if (mnl_attr_get_type(attr) == IFLA_MASTER && is_u32)
		link->master_index = mnl_attr_get_u32(attr);
	if (mnl_attr_get_type(attr) == IFLA_ADDRESS && mnl_attr_get_payload_len(attr) == sizeof link->mac)
		memcpy(link->mac, mnl_attr_get_payload(attr), sizeof link->mac);
	if (mnl_attr_get_type(attr) == IFLA_LINK && is_u32)
		link->peer_index = mnl_attr_get_u32(attr);
	if (mnl_attr_get_type(attr) == IFLA_LINK_NETNSID && is_u32)
		link->peer_netns = (int32_t)mnl_attr_get_u32(attr);
	if (mnl_attr_get_type(attr) == IFLA_STATS64)
		read_counters(attr, link);
	if (mnl_attr_get_type(attr) == IFLA_LINKINFO)
		return mnl_attr_parse_nested(attr, on_info_attr, link);
	return MNL_CB_OK;
}

static int on_link(const struct nlmsghdr *nlh, void *data)
{
	const struct ifinfomsg *info = mnl_nlmsg_get_payload(nlh);
	struct netlink_link *link = data;
	link->index = (uint32_t)info->ifi_index;
	link->peer_netns = -1;
	link->flags = info->ifi_flags;
	link->is_ethernet = info->ifi_type == ARPHRD_ETHER;
	link->is_loopback = (info->ifi_flags & IFF_LOOPBACK) != 0;
	link->is_up = (info->ifi_flags & IFF_UP) != 0;
	link->has_carrier = (info->ifi_flags & IFF_RUNNING) != 0;
	return mnl_attr_parse(nlh, sizeof *info, on_link_attr, link);
}

int netlink_get_link(struct netlink *nl, const char *name, struct netlink_link *ret_link, struct error *err)
{
	char buf[NETLINK_REQUEST_BYTES];
	if (strlen(name) >= IFNAMSIZ)
		return error_set(err, ERR_INVALID, "\"%.60s\" is too long for the name of an interface", name);
	struct nlmsghdr *nlh = netlink_begin_request(nl, buf, RTM_GETLINK, NLM_F_ACK);
	struct ifinfomsg *info = mnl_nlmsg_put_extra_header(nlh, sizeof *info);
	info->ifi_family = AF_UNSPEC;
	mnl_attr_put_strz(nlh, IFLA_IFNAME, name);
	struct netlink_link link = {};
	int cause = netlink_transact(nl, nlh, on_link, &link);
	if (cause == ENODEV)
		return error_set(err, ERR_NOT_FOUND, "there is no interface \"%s\"", name);
	if (cause != 0)
		return netlink_fail(err, name, cause);
	*ret_link = link;
	return 0;
}

uint32_t netlink_get_peer_mtu(struct netlink *nl, const struct netlink_link *link)
{
	char buf[NETLINK_REQUEST_BYTES];
	struct netlink_link peer = {};
	struct nlmsghdr *nlh = netlink_begin_request(nl, buf, RTM_GETLINK, NLM_F_ACK);
	struct ifinfomsg *info = mnl_nlmsg_put_extra_header(nlh, sizeof *info);
	info->ifi_index = (int)link->peer_index;
	if (link->peer_netns >= 0)
		mnl_attr_put_u32(nlh, IFLA_TARGET_NETNSID, (uint32_t)link->peer_netns);
	return link->peer_index != 0 && netlink_transact(nl, nlh, on_link, &peer) == 0 ? peer.mtu : UINT32_MAX;
}

int netlink_get_link_at(struct netlink *nl, uint32_t link_index, struct netlink_link *ret_link, struct error *err)
{
	char buf[NETLINK_REQUEST_BYTES];
	struct nlmsghdr *nlh = netlink_begin_request(nl, buf, RTM_GETLINK, NLM_F_ACK);
	struct ifinfomsg *info = mnl_nlmsg_put_extra_header(nlh, sizeof *info);
	info->ifi_index = (int)link_index;
	*ret_link = (struct netlink_link){};
	const int cause = netlink_transact(nl, nlh, on_link, ret_link);
	if (cause == ENODEV)
		return error_set(err, ERR_NOT_FOUND, "the interface is gone");
	return cause == 0 ? 0 : netlink_fail(err, "reading the interface", cause);
}

static struct nlmsghdr *begin_link_change(struct netlink *nl, char *buf, uint32_t link_index, unsigned flags,
                                          unsigned flag_mask)
{
	struct nlmsghdr *nlh = netlink_begin_request(nl, buf, RTM_NEWLINK, NLM_F_ACK);
	struct ifinfomsg *info = mnl_nlmsg_put_extra_header(nlh, sizeof *info);
	info->ifi_family = AF_UNSPEC;
	info->ifi_index = (int)link_index;
	info->ifi_flags = flags;
	info->ifi_change = flag_mask;
	return nlh;
}

int netlink_set_up(struct netlink *nl, uint32_t link_index, bool up, struct error *err)
{
	char buf[NETLINK_REQUEST_BYTES];
	int cause = netlink_transact(nl, begin_link_change(nl, buf, link_index, up ? IFF_UP : 0, IFF_UP), nullptr, nullptr);
	return cause == 0 ? 0 : netlink_fail(err, up ? "setting the interface up" : "setting the interface down", cause);
}

int netlink_set_arp(struct netlink *nl, uint32_t link_index, bool arp, struct error *err)
{
	char buf[NETLINK_REQUEST_BYTES];
	int cause =
		netlink_transact(nl, begin_link_change(nl, buf, link_index, arp ? 0 : IFF_NOARP, IFF_NOARP), nullptr, nullptr);
	if (cause == 0)
		kernel_claim_flag(link_index, IFF_NOARP, !arp);
	return cause == 0 ? 0 : netlink_fail(err, "setting the interface's ARP", cause);
}

int netlink_set_all_multicast(struct netlink *nl, uint32_t link_index, struct error *err)
{
	char buf[NETLINK_REQUEST_BYTES];
	struct nlmsghdr *nlh = begin_link_change(nl, buf, link_index, IFF_ALLMULTI, IFF_ALLMULTI);
	int cause = netlink_transact(nl, nlh, nullptr, nullptr);
	if (cause == 0)
		kernel_claim_flag(link_index, IFF_ALLMULTI, true);
	return cause == 0 ? 0 : netlink_fail(err, "enabling all multicast on the interface", cause);
}

int netlink_set_mtu(struct netlink *nl, uint32_t link_index, uint32_t mtu, struct error *err)
{
	char buf[NETLINK_REQUEST_BYTES];
	struct nlmsghdr *nlh = begin_link_change(nl, buf, link_index, 0, 0);
	mnl_attr_put_u32(nlh, IFLA_MTU, mtu);
	int cause = netlink_transact(nl, nlh, nullptr, nullptr);
	return cause == 0 ? 0 : netlink_fail(err, "setting the interface's MTU", cause);
}

int netlink_set_flags(struct netlink *nl, uint32_t link_index, uint32_t flags, uint32_t mask, struct error *err)
{
	char buf[NETLINK_REQUEST_BYTES];
	const int cause = netlink_transact(nl, begin_link_change(nl, buf, link_index, flags, mask), nullptr, nullptr);
	return cause == 0 ? 0 : netlink_fail(err, "setting the interface's flags", cause);
}

int netlink_set_mac(struct netlink *nl, uint32_t link_index, const uint8_t mac[6], struct error *err)
{
	char buf[NETLINK_REQUEST_BYTES];
	struct nlmsghdr *nlh = begin_link_change(nl, buf, link_index, 0, 0);
	mnl_attr_put(nlh, IFLA_ADDRESS, ETH_ALEN, mac);
	const int cause = netlink_transact(nl, nlh, nullptr, nullptr);
	return cause == 0 ? 0 : netlink_fail(err, "setting the interface's MAC address", cause);
}

int netlink_put_xdp(struct netlink *nl, uint32_t link_index, int program_fd, bool is_generic, struct error *err)
{
	char buf[NETLINK_REQUEST_BYTES];
	struct nlmsghdr *nlh = begin_link_change(nl, buf, link_index, 0, 0);
	struct nlattr *xdp = mnl_attr_nest_start(nlh, IFLA_XDP);
	mnl_attr_put_u32(nlh, IFLA_XDP_FD, (uint32_t)program_fd);
	mnl_attr_put_u32(nlh, IFLA_XDP_FLAGS, is_generic ? XDP_FLAGS_SKB_MODE : XDP_FLAGS_DRV_MODE);
	mnl_attr_nest_end(nlh, xdp);
	const int cause = netlink_transact(nl, nlh, nullptr, nullptr);
	return cause == 0 ? 0 : netlink_fail(err, "attaching the XDP program", cause);
}

int netlink_add_veth(struct netlink *nl, const char *name, const char *peer, struct error *err)
{
	char buf[NETLINK_REQUEST_BYTES];
	struct nlmsghdr *nlh = begin_link_change(nl, buf, 0, 0, 0);
	nlh->nlmsg_flags |= NLM_F_CREATE | NLM_F_EXCL;
	mnl_attr_put_strz(nlh, IFLA_IFNAME, name);
	struct nlattr *info = mnl_attr_nest_start(nlh, IFLA_LINKINFO);
	mnl_attr_put_strz(nlh, IFLA_INFO_KIND, "veth");
	struct nlattr *data = mnl_attr_nest_start(nlh, IFLA_INFO_DATA);
	struct nlattr *other = mnl_attr_nest_start(nlh, VETH_INFO_PEER);
	(void)mnl_nlmsg_put_extra_header(nlh, sizeof(struct ifinfomsg));
	mnl_attr_put_strz(nlh, IFLA_IFNAME, peer);
	mnl_attr_nest_end(nlh, other);
	mnl_attr_nest_end(nlh, data);
	mnl_attr_nest_end(nlh, info);
	const int cause = netlink_transact(nl, nlh, nullptr, nullptr);
	if (cause == EEXIST)
		return error_set(err, ERR_CONFLICT, "another interface is called %s or %s", name, peer);
	return cause == 0 ? 0 : netlink_fail(err, "making a veth pair", cause);
}

int netlink_remove_link(struct netlink *nl, uint32_t link_index, struct error *err)
{
	char buf[NETLINK_REQUEST_BYTES];
	struct nlmsghdr *nlh = begin_link_change(nl, buf, link_index, 0, 0);
	nlh->nlmsg_type = RTM_DELLINK;
	const int cause = netlink_transact(nl, nlh, nullptr, nullptr);
	return cause == 0 || cause == ENODEV ? 0 : netlink_fail(err, "deleting an interface", cause);
}

static void format_sysctl_path(const char *family, const char *interface, const char *name, char path[PATH_MAX])
{
	const char *root = getenv("ANANTA_SYSCTL_NET");
	snprintf(path, PATH_MAX, "%s/%s/conf/%s/%s", root != nullptr ? root : "/proc/sys/net", family, interface, name);
}

long netlink_read_sysctl(const char *family, const char *interface, const char *name)
{
	char path[PATH_MAX];
	char text[24] = "";
	format_sysctl_path(family, interface, name, path);
	SCOPED_PTR(fclose) FILE *f = fopen(path, "re");
	if (f == nullptr || fgets(text, sizeof text, f) == nullptr)
		return 0;
	return strtol(text, nullptr, 10);
}

void netlink_write_sysctl(const char *family, const char *interface, const char *name, const char *value)
{
	char path[PATH_MAX];
	format_sysctl_path(family, interface, name, path);
	FILE *f = fopen(path, "we");
	if (f == nullptr)
		return; // no such family in this kernel, or not ours to set: the port works without
	const bool is_buffered = fputs(value, f) >= 0;
	if (fclose(f) != 0 || !is_buffered) // the kernel sees the value only when the stream is flushed
		log_warn("sysctl-refused", "path=%s value=%s", path, value);
}

int netlink_create_tun(struct netlink *nl, const char *name, int *ret_fd, uint32_t *ret_link_index, struct error *err)
{
	struct ifreq request = { .ifr_flags = IFF_TUN | IFF_NO_PI };
	struct netlink_link link = {};
	if (strlen(name) >= sizeof request.ifr_name)
		return error_set(err, ERR_INVALID, "\"%.60s\" is too long for the name of an interface", name);
	memcpy(request.ifr_name, name, strlen(name) + 1);
	SCOPED_FD int fd = open("/dev/net/tun", O_RDWR | O_CLOEXEC | O_NONBLOCK);
	if (fd < 0)
		return netlink_fail(err, "/dev/net/tun", errno);
	if (ioctl(fd, TUNSETIFF, &request) != 0)
		return error_set(err, ERR_IO, "cannot create the tun device \"%s\": %s", name, strerror(errno));
	TRY(netlink_get_link(nl, name, &link, err));
	TRY(netlink_set_up(nl, link.index, true, err));
	*ret_fd = fd_take(&fd);
	*ret_link_index = link.index;
	return 0;
}
