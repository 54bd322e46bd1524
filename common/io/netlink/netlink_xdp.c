#include "common/io/netlink/netlink_xdp.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/genetlink.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <string.h>

#include "common/base/scope.h"
#include "common/io/netlink/netlink_attrs.h"
#include "common/io/netlink/netlink_request.h"
#include "common/io/os/long_work.h"
#include "common/packet/mtu.h"

SCOPED_PTR_DEFINE(struct netlink *, netlink_close)

enum { RESTORED_LINKS_MAX = 256 };

// From linux/netdev.h, which older headers lack.
enum { NETDEV_GET = 1, NETDEV_IFINDEX = 1, NETDEV_XDP_FEATURES = 3, NETDEV_NDO_XMIT = 4 };

// Copies one attribute of an answer. The caller's zeros stay if there is none.
struct wanted_attr {
	unsigned header_bytes;
	uint16_t type;
	void *value;
	size_t max_bytes;
};

static int copy_attr(const struct nlattr *attr, void *data)
{
	const struct wanted_attr *w = data;
	const size_t n = mnl_attr_get_payload_len(attr);
	if (mnl_attr_get_type(attr) == w->type)
		memcpy(w->value, mnl_attr_get_payload(attr), n < w->max_bytes ? n : w->max_bytes);
	return MNL_CB_OK;
}

static int on_answer(const struct nlmsghdr *nlh, void *data)
{
	const struct wanted_attr *w = data;
	return mnl_attr_parse(nlh, w->header_bytes, copy_attr, data);
}

static struct nlmsghdr *begin_link_request(struct netlink *nl, void *buf, uint16_t type, uint32_t link_index)
{
	struct nlmsghdr *nlh = netlink_begin_request(nl, buf, type, NLM_F_ACK);
	struct ifinfomsg *info = mnl_nlmsg_put_extra_header(nlh, sizeof *info);
	info->ifi_index = (int)link_index;
	return nlh;
}

// ---- Attaching ----

// Works like netlink_transact, and also copies the kernel's message about a failure.
static int transact_with_message(struct netlink *nl, const struct nlmsghdr *request, struct wanted_attr *message)
{
	alignas(struct nlmsghdr) char buf[NETLINK_REQUEST_BYTES];
	(void)mnl_socket_setsockopt(nl->socket, NETLINK_EXT_ACK, &(int){ 1 }, sizeof(int));
	(void)mnl_socket_setsockopt(nl->socket, NETLINK_CAP_ACK, &(int){ 1 }, sizeof(int));
	if (mnl_socket_sendto(nl->socket, request, request->nlmsg_len) < 0)
		return errno;
	if (mnl_socket_recvfrom(nl->socket, buf, sizeof buf) < 0)
		return errno;
	const struct nlmsghdr *answer = (const void *)buf;
	const struct nlmsgerr *outcome = mnl_nlmsg_get_payload(answer);
	(void)on_answer(answer, message);
	return -outcome->error;
}

int netlink_attach_xdp(uint32_t link_index, int program_fd, bool replaces, struct error *err)
{
	char buf[NETLINK_REQUEST_BYTES];
	char text[128] = "";
	struct wanted_attr message = { sizeof(struct nlmsgerr), NLMSGERR_ATTR_MSG, text, sizeof text - 1 };
	SCOPED_PTR(netlink_close) struct netlink *nl = nullptr;
	TRY(netlink_open(&nl, err));
	struct nlmsghdr *nlh = begin_link_request(nl, buf, RTM_SETLINK, link_index);
	struct nlattr *xdp = mnl_attr_nest_start(nlh, IFLA_XDP);
	mnl_attr_put_u32(nlh, IFLA_XDP_FD, (uint32_t)program_fd);
	mnl_attr_put_u32(nlh, IFLA_XDP_FLAGS, XDP_FLAGS_DRV_MODE | (replaces ? 0 : XDP_FLAGS_UPDATE_IF_NOEXIST));
	mnl_attr_nest_end(nlh, xdp);
	long_work_begin();
	const int cause = transact_with_message(nl, nlh, &message);
	long_work_end();
	if (cause == 0)
		return 0;
	return error_set(err, ERR_IO, "%s", text[0] != '\0' ? text : strerror(cause));
}

// Detaches the link's program at a lower MTU, and then restores the MTUs. Linux lowers the MTUs of VLANs along with
// their link's, but never raises them.
static int detach_at_lower_mtu(struct netlink *nl, const struct netlink_link *link, struct error *err)
{
	struct netlink_link others[RESTORED_LINKS_MAX];
	uint32_t n = 0;
	struct if_nameindex *all = if_nameindex();
	for (const struct if_nameindex *l = all; l != nullptr && l->if_index != 0 && n < RESTORED_LINKS_MAX; l++)
		if (netlink_get_link_at(nl, l->if_index, &others[n], nullptr) == 0 && others[n].peer_index != 0)
			n += others[n].mtu > MTU_XDP_MAX && !others[n].is_veth;
	if (all != nullptr)
		if_freenameindex(all);
	if (netlink_set_mtu(nl, link->index, MTU_XDP_MAX, err) != 0)
		return ERR_IO;
	const int code = netlink_put_xdp(nl, link->index, -1, false, err);
	if (netlink_set_mtu(nl, link->index, link->mtu, err) != 0)
		return ERR_IO;
	for (uint32_t i = 0; i < n; i++)
		(void)!netlink_set_mtu(nl, others[i].index, others[i].mtu, nullptr);
	return code;
}

int netlink_detach_xdp(struct netlink *nl, uint32_t link_index, struct error *err)
{
	struct netlink_link link;
	if (netlink_get_link_at(nl, link_index, &link, nullptr) != 0 || link.mtu <= MTU_XDP_MAX)
		return netlink_put_xdp(nl, link_index, -1, false, err);
	return netlink_put_xdp(nl, link_index, -1, false, nullptr) == 0 ? 0 : detach_at_lower_mtu(nl, &link, err);
}

// ---- Facts about a link ----

static struct nlmsghdr *begin_generic_request(struct netlink *nl, void *buf, uint16_t family, uint8_t command)
{
	struct nlmsghdr *nlh = netlink_begin_request(nl, buf, family, NLM_F_ACK);
	struct genlmsghdr *header = mnl_nlmsg_put_extra_header(nlh, sizeof *header);
	*header = (struct genlmsghdr){ .cmd = command, .version = 1 };
	return nlh;
}

bool netlink_sends_xdp(uint32_t link_index)
{
	char buf[NETLINK_REQUEST_BYTES];
	uint16_t family = 0;
	uint64_t features = 0;
	SCOPED_PTR(netlink_close) struct netlink *nl = nullptr;
	if (netlink_open_bus(NETLINK_GENERIC, &nl, nullptr) != 0)
		return false;
	struct wanted_attr wanted = { GENL_HDRLEN, CTRL_ATTR_FAMILY_ID, &family, sizeof family };
	struct nlmsghdr *nlh = begin_generic_request(nl, buf, GENL_ID_CTRL, CTRL_CMD_GETFAMILY);
	mnl_attr_put_strz(nlh, CTRL_ATTR_FAMILY_NAME, "netdev");
	if (netlink_transact(nl, nlh, on_answer, &wanted) != 0)
		return false;
	wanted = (struct wanted_attr){ GENL_HDRLEN, NETDEV_XDP_FEATURES, &features, sizeof features };
	nlh = begin_generic_request(nl, buf, family, NETDEV_GET);
	mnl_attr_put_u32(nlh, NETDEV_IFINDEX, link_index);
	(void)netlink_transact(nl, nlh, on_answer, &wanted);
	return (features & NETDEV_NDO_XMIT) != 0;
}

struct vlan_search {
	uint32_t link_index;
	uint16_t ether_type;
	bool is_found;
};

// A kernel without VLANs ignores the kind in the request, and then does not flag its answers as filtered.
static int on_vlan(const struct nlmsghdr *nlh, void *data)
{
	struct vlan_search *search = data;
	const struct netlink_attrs link = netlink_attrs_of_link(nlh);
	if ((nlh->nlmsg_flags & NLM_F_DUMP_FILTERED) == 0 || netlink_attrs_number(link, IFLA_LINK) != search->link_index)
		return MNL_CB_OK;
	const struct netlink_attrs vlan = netlink_attrs_find(netlink_attrs_find(link, IFLA_LINKINFO), IFLA_INFO_DATA);
	search->is_found |= netlink_attrs_number(vlan, IFLA_VLAN_PROTOCOL) == htons(search->ether_type);
	return MNL_CB_OK;
}

bool netlink_has_vlans(struct netlink *nl, uint32_t link_index, uint16_t ether_type)
{
	char buf[NETLINK_REQUEST_BYTES];
	struct vlan_search search = { .link_index = link_index, .ether_type = ether_type };
	struct nlmsghdr *nlh = netlink_begin_request(nl, buf, RTM_GETLINK, NLM_F_DUMP);
	(void)mnl_nlmsg_put_extra_header(nlh, sizeof(struct ifinfomsg));
	struct nlattr *info = mnl_attr_nest_start(nlh, IFLA_LINKINFO);
	mnl_attr_put_strz(nlh, IFLA_INFO_KIND, "vlan");
	mnl_attr_nest_end(nlh, info);
	(void)netlink_transact(nl, nlh, on_vlan, &search);
	return search.is_found;
}

// ---- Aliases ----

void netlink_get_alias(struct netlink *nl, uint32_t link_index, char ret_alias[NETLINK_ALIAS_BYTES])
{
	char buf[NETLINK_REQUEST_BYTES];
	struct wanted_attr alias = { sizeof(struct ifinfomsg), IFLA_IFALIAS, ret_alias, NETLINK_ALIAS_BYTES - 1 };
	memset(ret_alias, 0, NETLINK_ALIAS_BYTES);
	(void)netlink_transact(nl, begin_link_request(nl, buf, RTM_GETLINK, link_index), on_answer, &alias);
}

int netlink_set_alias(struct netlink *nl, uint32_t link_index, const char *alias, struct error *err)
{
	char buf[NETLINK_REQUEST_BYTES];
	struct nlmsghdr *nlh = begin_link_request(nl, buf, RTM_SETLINK, link_index);
	mnl_attr_put(nlh, IFLA_IFALIAS, strlen(alias), alias);
	const int cause = netlink_transact(nl, nlh, nullptr, nullptr);
	return cause == 0 ? 0 : netlink_fail(err, "setting an interface's alias", cause);
}
