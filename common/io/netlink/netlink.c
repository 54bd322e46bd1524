#include "common/io/netlink/netlink.h"

#include <errno.h>
#include <linux/filter.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <string.h>
#include <sys/socket.h>

#include "common/base/memory.h"
#include "common/base/text.h"
#include "common/io/os/long_work.h"
#include "common/io/netlink/netlink_request.h"

enum {
	NOTICES_AT_ONCE = 1024,
	SOCKET_BUFFER_BYTES = 4 << 20, // so that a dump of 20,000 routes and the acknowledgements of a batch fit
};

int netlink_open(struct netlink **ret_netlink, struct error *err)
{
	return netlink_open_bus(NETLINK_ROUTE, ret_netlink, err);
}

int netlink_open_bus(int bus, struct netlink **ret_netlink, struct error *err)
{
	struct netlink *nl = memory_array(1, sizeof *nl);
	if (nl == NULL)
		return error_set(err, ERR_NO_MEMORY, "netlink: no memory");
	nl->socket = mnl_socket_open2(bus, SOCK_CLOEXEC);
	if (nl->socket == NULL || mnl_socket_bind(nl->socket, 0, MNL_SOCKET_AUTOPID) < 0) {
		int code = error_set(err, ERR_IO, "netlink: cannot open a socket: %s", strerror(errno));
		netlink_close(nl);
		return code;
	}
	int bytes = SOCKET_BUFFER_BYTES;
	int fd = mnl_socket_get_fd(nl->socket);
	if (setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &bytes, sizeof bytes) != 0)
		(void)setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &bytes, sizeof bytes); // unprivileged: as much as allowed
	nl->port = mnl_socket_get_portid(nl->socket);
	*ret_netlink = nl;
	return 0;
}

void netlink_close(struct netlink *nl)
{
	if (nl == NULL)
		return;
	if (nl->socket != NULL)
		mnl_socket_close(nl->socket);
	memory_free(nl);
}

struct nlmsghdr *netlink_begin_request(struct netlink *nl, void *buf, uint16_t type, uint16_t flags)
{
	struct nlmsghdr *nlh = mnl_nlmsg_put_header(buf);
	nlh->nlmsg_type = type;
	nlh->nlmsg_flags = (uint16_t)(NLM_F_REQUEST | flags);
	nlh->nlmsg_seq = ++nl->seq;
	return nlh;
}

// Sends one request and runs on_message over its answers, up to the acknowledgement or the end of the dump. Returns 0 or
// errno.
static int exchange(struct netlink *nl, const struct nlmsghdr *nlh, mnl_cb_t on_message, void *data)
{
	static _Thread_local char buf[NETLINK_RECEIVE_BYTES];
	if (mnl_socket_sendto(nl->socket, nlh, nlh->nlmsg_len) < 0)
		return errno;
	int more = MNL_CB_OK;
	while (more > MNL_CB_STOP) {
		ssize_t n = mnl_socket_recvfrom(nl->socket, buf, sizeof buf);
		if (n < 0)
			return errno;
		// libmnl would give up on a dump during a change, and leave its rest in the socket. The change has a notification.
		int left = (int)n;
		for (struct nlmsghdr *m = (void *)buf; mnl_nlmsg_ok(m, left); m = mnl_nlmsg_next(m, &left))
			m->nlmsg_flags &= (uint16_t)~NLM_F_DUMP_INTR;
		more = mnl_cb_run(buf, (size_t)n, nlh->nlmsg_seq, nl->port, on_message, data);
		if (more < 0)
			return errno;
	}
	return 0;
}

int netlink_transact(struct netlink *nl, const struct nlmsghdr *nlh, mnl_cb_t on_message, void *data)
{
	long_work_begin();
	const int cause = exchange(nl, nlh, on_message, data);
	long_work_end();
	return cause;
}

int netlink_dump_selected(struct netlink *nl, const struct nlmsghdr *nlh, mnl_cb_t on_message, void *data)
{
	(void)mnl_socket_setsockopt(nl->socket, NETLINK_GET_STRICT_CHK, &(int){ 1 }, sizeof(int));
	const int cause = netlink_transact(nl, nlh, on_message, data);
	(void)mnl_socket_setsockopt(nl->socket, NETLINK_GET_STRICT_CHK, &(int){ 0 }, sizeof(int));
	return cause == ENOENT ? 0 : cause; // a table exists from its first route on
}

int netlink_fail(struct error *err, const char *what, int cause)
{
	return error_set(err, ERR_IO, "%s: %s", what, strerror(cause));
}

// ---- notifications

uint32_t netlink_port(const struct netlink *nl)
{
	return nl->port;
}

int netlink_fd(const struct netlink *nl)
{
	return mnl_socket_get_fd(nl->socket);
}

int netlink_listen(struct netlink *nl, uint32_t ignored_port, struct error *err)
{
	int groups[] = { RTNLGRP_LINK,        RTNLGRP_TC,         RTNLGRP_IPV4_IFADDR,
		             RTNLGRP_IPV6_IFADDR, RTNLGRP_IPV4_ROUTE, RTNLGRP_IPV6_ROUTE,
		             RTNLGRP_IPV4_RULE,   RTNLGRP_IPV6_RULE,  RTNLGRP_IPV4_NETCONF };
	struct sock_filter steps[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct nlmsghdr, nlmsg_pid)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, htobe32(ignored_port), 0, 1),
		BPF_STMT(BPF_RET | BPF_K, 0),
		BPF_STMT(BPF_RET | BPF_K, UINT32_MAX),
	};
	const struct sock_fprog filter = { sizeof steps / sizeof *steps, steps };
	if (ignored_port != 0 && setsockopt(netlink_fd(nl), SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof filter) != 0)
		return netlink_fail(err, "netlink: filtering notifications", errno);
	for (size_t i = 0; i < sizeof groups / sizeof *groups; i++)
		if (mnl_socket_setsockopt(nl->socket, NETLINK_ADD_MEMBERSHIP, &groups[i], sizeof *groups) != 0)
			return netlink_fail(err, "netlink: asking for notifications", errno);
	return 0;
}

static struct netlink_notice read_notice(const struct nlmsghdr *nlh)
{
	const uint16_t type = nlh->nlmsg_type;
	struct netlink_notice n = { .kind = NOTICE_OTHER };
	if (type == RTM_NEWLINK || type == RTM_DELLINK) {
		const struct ifinfomsg *link = mnl_nlmsg_get_payload(nlh);
		n.link_index = (uint32_t)link->ifi_index;
		const bool is_new = link->ifi_change == UINT32_MAX;
		n.is_of_link = type == RTM_NEWLINK;
		n.kind = type == RTM_DELLINK || (!is_new && (link->ifi_flags & IFF_UP) == 0) ? NOTICE_LINK_DOWN : NOTICE_OTHER;
	} else if (type == RTM_NEWADDR || type == RTM_DELADDR) {
		const struct ifaddrmsg *address = mnl_nlmsg_get_payload(nlh);
		n.link_index = address->ifa_index;
		n.is_of_address = address->ifa_scope < RT_SCOPE_LINK;
		n.kind = type == RTM_DELADDR ? NOTICE_ADDR_GONE : NOTICE_OTHER;
	} else if (type == RTM_NEWROUTE || type == RTM_DELROUTE) {
		struct netlink_route route = { 0 };
		(void)mnl_attr_parse(nlh, sizeof(struct rtmsg), netlink_read_route_attr, &route);
		n.link_index = route.link_index;
		n.table = route.table;
		if (type == RTM_DELROUTE || (nlh->nlmsg_flags & NLM_F_REPLACE) != 0)
			n.kind = type == RTM_DELROUTE ? NOTICE_ROUTE_GONE : NOTICE_ROUTE_REPLACED;
	} else if (type == RTM_DELRULE) {
		n.kind = NOTICE_RULE_GONE;
	} else if (type == RTM_NEWNETCONF) {
		n.kind = NOTICE_SYSCTL;
	} else if ((type >= RTM_NEWQDISC && type <= RTM_DELTFILTER) || type == RTM_DELCHAIN) {
		n.link_index = (uint32_t)((const struct tcmsg *)mnl_nlmsg_get_payload(nlh))->tcm_ifindex;
	}
	return n;
}

void netlink_read_notices(struct netlink *nl, void (*on_notice)(const struct netlink_notice *n, void *user), void *user)
{
	_Alignas(struct nlmsghdr) char buf[NETLINK_RECEIVE_BYTES];
	for (uint32_t i = 0; i < NOTICES_AT_ONCE; i++) {
		int left = (int)recv(netlink_fd(nl), buf, sizeof buf, MSG_DONTWAIT);
		if (left < 0 && errno != ENOBUFS)
			break;
		nl->has_overflown = nl->has_overflown || left < 0;
		for (const struct nlmsghdr *nlh = (const void *)buf; mnl_nlmsg_ok(nlh, left);
		     nlh = mnl_nlmsg_next(nlh, &left)) {
			const struct netlink_notice notice = read_notice(nlh);
			on_notice(&notice, user);
		}
	}
	if (!nl->has_overflown)
		return;
	nl->has_overflown = recv(netlink_fd(nl), buf, 1, MSG_DONTWAIT | MSG_PEEK) >= 0 || errno == ENOBUFS;
	on_notice(&(struct netlink_notice){ .kind = NOTICE_OVERFLOW }, user);
}
