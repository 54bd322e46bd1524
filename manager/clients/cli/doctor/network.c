#include "manager/clients/cli/doctor/network.h"

#include <dirent.h>
#include <errno.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <linux/rtnetlink.h>

#include "common/base/memory.h"
#include "common/base/text.h"
#include "common/io/os/scoped.h"
#include "common/model/shared_names.h"
#include "manager/clients/cli/shell/socket_addr.h"

// ---- netlink, by hand because anantactl is linked without libmnl ----

static const struct rtattr *find_attribute(const struct nlmsghdr *m, size_t header_bytes, unsigned type)
{
	int left = (int)NLMSG_PAYLOAD(m, header_bytes);
	for (const struct rtattr *a = (const void *)((const char *)m + NLMSG_SPACE(header_bytes)); RTA_OK(a, left);
	     a = RTA_NEXT(a, left))
		if (a->rta_type == type)
			return a;
	return nullptr;
}

static uint32_t number_of(const struct rtattr *a)
{
	return a != nullptr ? load32(RTA_DATA(a)) : 0;
}

static struct ip_addr addr_of(const struct rtattr *a)
{
	struct ip_addr addr = {};
	if (a != nullptr && RTA_PAYLOAD(a) == sizeof(be32))
		addr = ip_addr_from_v4(number_of(a));
	else if (a != nullptr && RTA_PAYLOAD(a) == sizeof addr.bytes)
		memcpy(addr.bytes, RTA_DATA(a), sizeof addr.bytes);
	return addr;
}

static bool take_address(int fd, const struct nlmsghdr *m, struct machine_network *n)
{
	const struct ifaddrmsg *h = NLMSG_DATA(m);
	const struct rtattr *local = find_attribute(m, sizeof *h, IFA_LOCAL);
	// In IPv4, the bit of IFA_F_TEMPORARY marks a secondary address.
	const unsigned fleeting = IFA_F_DEPRECATED | IFA_F_DADFAILED | (h->ifa_family == AF_INET6 ? IFA_F_TEMPORARY : 0);
	struct machine_address a = {
		.prefix = { addr_of(local != nullptr ? local : find_attribute(m, sizeof *h, IFA_ADDRESS)), h->ifa_prefixlen },
		.is_fleeting = (h->ifa_flags & fleeting) != 0,
		.is_leased = (h->ifa_flags & IFA_F_PERMANENT) == 0,
	};
	struct ifreq link = {};
	if (h->ifa_scope >= RT_SCOPE_LINK || !ip_addr_is_usable(&a.prefix.addr) ||
	    if_indextoname(h->ifa_index, link.ifr_name) == nullptr)
		return true;
	memcpy(a.interface, link.ifr_name, sizeof a.interface);
	const int flags = ioctl(fd, SIOCGIFFLAGS, &link) == 0 ? link.ifr_flags : 0;
	a.is_up = (flags & IFF_UP) != 0;
	a.is_ethernet =
		(flags & IFF_NOARP) == 0 && ioctl(fd, SIOCGIFHWADDR, &link) == 0 && link.ifr_hwaddr.sa_family == ARPHRD_ETHER;
	char master[64];
	text_format(master, sizeof master, "/sys/class/net/%s/master", a.interface);
	a.is_port = access(master, F_OK) == 0;
	struct machine_address *all = memory_grow(n->addresses, n->n_addresses, &n->capacity, sizeof a);
	if (all == nullptr)
		return false;
	n->addresses = all;
	all[n->n_addresses++] = a;
	return true;
}

static void take_route(const struct nlmsghdr *m, struct machine_network *n)
{
	const struct rtmsg *h = NLMSG_DATA(m);
	if (h->rtm_dst_len != 0 || h->rtm_table != RT_TABLE_MAIN || h->rtm_type != RTN_UNICAST ||
	    (h->rtm_family != AF_INET && h->rtm_family != AF_INET6))
		return;
	struct default_route *best = &n->routes[h->rtm_family == AF_INET6];
	struct default_route route = { .gateway = addr_of(find_attribute(m, sizeof *h, RTA_GATEWAY)),
		                           .metric = number_of(find_attribute(m, sizeof *h, RTA_PRIORITY)) };
	const struct rtattr *hops = find_attribute(m, sizeof *h, RTA_MULTIPATH);
	const uint32_t index = hops != nullptr ? (uint32_t)((const struct rtnexthop *)RTA_DATA(hops))->rtnh_ifindex
	                                       : number_of(find_attribute(m, sizeof *h, RTA_OIF));
	if (if_indextoname(index, route.interface) == nullptr || shared_is_internal_interface(route.interface))
		return;
	if (best->interface[0] == '\0' || route.metric < best->metric)
		*best = route;
}

// Reads all of the kernel's addresses or routes into `n`. Returns 0 or errno.
static int dump_netlink(int fd, uint16_t type, struct machine_network *n)
{
	struct nlmsghdr buf[32768 / sizeof(struct nlmsghdr)] = { { .nlmsg_len = NLMSG_LENGTH(sizeof(struct rtmsg)),
		                                                       .nlmsg_type = type,
		                                                       .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP } };
	if (send(fd, buf, buf->nlmsg_len, 0) < 0)
		return errno;
	for (ssize_t left; (left = recv(fd, buf, sizeof buf, 0)) > 0;) {
		for (const struct nlmsghdr *m = buf; NLMSG_OK(m, left); m = NLMSG_NEXT(m, left)) {
			if (m->nlmsg_type == NLMSG_DONE || m->nlmsg_type == NLMSG_ERROR)
				return -*(const int *)NLMSG_DATA(m);
			if (m->nlmsg_type == RTM_NEWROUTE)
				take_route(m, n);
			else if (m->nlmsg_type == RTM_NEWADDR && !take_address(fd, m, n))
				return ENOMEM;
		}
	}
	return errno;
}

int network_read(struct machine_network *n, struct error *err)
{
	SCOPED_FD const int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
	if (fd < 0)
		return error_set(err, ERR_IO, "cannot open a netlink socket: %s", strerror(errno));
	int cause = dump_netlink(fd, RTM_GETADDR, n);
	if (cause == 0)
		cause = dump_netlink(fd, RTM_GETROUTE, n);
	return cause == 0 ? 0 : error_set(err, ERR_IO, "cannot read the addresses and routes: %s", strerror(cause));
}

static void find_upper(const char *interface, struct machine_link *link)
{
	static const char mark[] = "upper_";
	char path[64];
	text_format(path, sizeof path, "/sys/class/net/%s", interface);
	SCOPED_PTR(closedir) DIR *dir = opendir(path);
	if (dir == nullptr)
		return;
	for (const struct dirent *e; (e = readdir(dir)) != nullptr;)
		if (strncmp(e->d_name, mark, strlen(mark)) == 0)
			text_copy(link->upper, sizeof link->upper, e->d_name + strlen(mark));
}

struct machine_link network_read_link(const char *interface)
{
	struct machine_link link = {};
	struct {
		struct nlmsghdr header;
		struct ifinfomsg info;
		char attributes[32768];
	} m = {
		.header = { .nlmsg_len = NLMSG_LENGTH(sizeof m.info), .nlmsg_type = RTM_GETLINK, .nlmsg_flags = NLM_F_REQUEST },
		.info.ifi_index = (int)if_nametoindex(interface)
	};
	SCOPED_FD const int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
	if (fd < 0)
		return link;
	const ssize_t n = send(fd, &m, m.header.nlmsg_len, 0) > 0 ? recv(fd, &m, sizeof m, 0) : 0;
	if (!NLMSG_OK(&m.header, n) || m.header.nlmsg_type != RTM_NEWLINK)
		return link;
	link.is_ethernet = m.info.ifi_type == ARPHRD_ETHER;
	link.mtu_max = number_of(find_attribute(&m.header, sizeof m.info, IFLA_MAX_MTU));
	find_upper(interface, &link);
	return link;
}

// ---- sockets ----

bool network_find_source(const struct ip_addr *to, struct ip_addr *ret_source)
{
	union socket_addr a = socket_addr_of(to, DISCARD_PORT);
	socklen_t size = sizeof a;
	SCOPED_FD const int fd = socket(a.any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return false;
	if (connect(fd, &a.any, size) != 0)
		return false;
	if (getsockname(fd, &a.any, &size) != 0)
		return false;
	if (ip_addr_is_v4(to))
		*ret_source = ip_addr_from_v4(a.v4.sin_addr.s_addr);
	else
		memcpy(ret_source->bytes, &a.v6.sin6_addr, sizeof ret_source->bytes);
	return true;
}

static bool is_taken_at(const struct ip_addr *addr, uint16_t port, bool is_udp)
{
	const union socket_addr a = socket_addr_of(addr, port);
	const int ignores_time_wait = !is_udp;
	SCOPED_FD const int fd = socket(a.any.sa_family, (is_udp ? SOCK_DGRAM : SOCK_STREAM) | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return false;
	(void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &ignores_time_wait, sizeof ignores_time_wait);
	return bind(fd, &a.any, sizeof a) != 0 && errno == EADDRINUSE;
}

bool network_is_port_taken(uint16_t port, bool is_udp)
{
	const struct ip_addr any[] = { ip_addr_from_v4(0), { { 0 } } };
	return is_taken_at(&any[0], port, is_udp) || is_taken_at(&any[1], port, is_udp);
}
