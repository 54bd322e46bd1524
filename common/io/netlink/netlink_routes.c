// Changes and lists addresses and routes.
#include <errno.h>
#include <linux/rtnetlink.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/io/netlink/kernel_claims.h"
#include "common/io/os/long_work.h"
#include "common/io/netlink/netlink.h"
#include "common/io/netlink/netlink_request.h"
#include "common/model/value_text.h"

#define BATCH_BYTES 16384 // of route requests in one system call; their acknowledgements fit the socket

// ---- addresses and routes

static uint8_t family_of(const struct ip_addr *a)
{
	return ip_addr_is_v4(a) ? AF_INET : AF_INET6;
}

static void put_addr(struct nlmsghdr *nlh, uint16_t type, const struct ip_addr *a)
{
	if (ip_addr_is_v4(a))
		mnl_attr_put_u32(nlh, type, ip_addr_to_v4(a));
	else
		mnl_attr_put(nlh, type, sizeof a->bytes, a->bytes);
}

int netlink_change_addr(struct netlink *nl, uint32_t link_index, const struct ip_prefix *addr, bool adds,
                        struct error *err)
{
	char buf[NETLINK_REQUEST_BYTES];
	const uint16_t flags = adds ? NLM_F_ACK | NLM_F_CREATE | NLM_F_REPLACE : NLM_F_ACK;
	struct nlmsghdr *nlh = netlink_begin_request(nl, buf, adds ? RTM_NEWADDR : RTM_DELADDR, flags);
	struct ifaddrmsg *info = mnl_nlmsg_put_extra_header(nlh, sizeof *info);
	info->ifa_family = family_of(&addr->addr);
	info->ifa_prefixlen = addr->bits;
	info->ifa_scope = RT_SCOPE_UNIVERSE;
	info->ifa_index = link_index;
	if (info->ifa_family == AF_INET6)
		info->ifa_flags = IFA_F_NODAD;
	put_addr(nlh, IFA_LOCAL, &addr->addr);
	put_addr(nlh, IFA_ADDRESS, &addr->addr);
	int cause = netlink_transact(nl, nlh, nullptr, nullptr);
	if (cause != 0)
		return error_set(err, ERR_IO, "cannot %s the address %s: %s", adds ? "add" : "remove",
		                 IP_ADDR_TEXT(&addr->addr), strerror(cause));
	return 0;
}

int netlink_add_addr(struct netlink *nl, uint32_t link_index, const struct ip_prefix *addr, struct error *err)
{
	TRY(netlink_change_addr(nl, link_index, addr, true, err));
	kernel_claim_addr(link_index, addr);
	return 0;
}

static struct nlmsghdr *put_route(struct netlink *nl, void *buf, const struct netlink_route *route, bool is_removal)
{
	uint16_t flags = is_removal ? NLM_F_ACK : NLM_F_ACK | NLM_F_CREATE | NLM_F_REPLACE;
	struct nlmsghdr *nlh = netlink_begin_request(nl, buf, is_removal ? RTM_DELROUTE : RTM_NEWROUTE, flags);
	struct rtmsg *info = mnl_nlmsg_put_extra_header(nlh, sizeof *info);
	info->rtm_family = family_of(&route->dst.addr);
	info->rtm_dst_len = route->dst.bits;
	info->rtm_table = route->table < 256 ? (uint8_t)route->table : RT_TABLE_UNSPEC;
	info->rtm_protocol = route->protocol;
	info->rtm_scope = route->has_gateway ? RT_SCOPE_UNIVERSE : RT_SCOPE_LINK;
	info->rtm_type = route->type != 0 ? route->type : RTN_UNICAST;
	if (route->type == RTN_LOCAL)
		info->rtm_scope = RT_SCOPE_HOST;
	if (is_removal)
		info->rtm_scope = RT_SCOPE_NOWHERE; // any
	if (route->dst.bits > 0)
		put_addr(nlh, RTA_DST, &route->dst.addr);
	info->rtm_src_len = route->src.bits;
	if (route->src.bits > 0)
		put_addr(nlh, RTA_SRC, &route->src.addr);
	if (route->has_gateway)
		put_addr(nlh, RTA_GATEWAY, &route->gateway);
	if (!ip_addr_is_unspecified(&route->source))
		put_addr(nlh, RTA_PREFSRC, &route->source);
	mnl_attr_put_u32(nlh, RTA_OIF, route->link_index);
	mnl_attr_put_u32(nlh, RTA_TABLE, route->table);
	if (route->metric != 0)
		mnl_attr_put_u32(nlh, RTA_PRIORITY, route->metric);
	if (route->window != 0) {
		struct nlattr *metrics = mnl_attr_nest_start(nlh, RTA_METRICS);
		mnl_attr_put_u32(nlh, RTAX_WINDOW, route->window);
		mnl_attr_nest_end(nlh, metrics);
	}
	return nlh;
}

static bool is_done_already(int cause, bool is_removal)
{
	return is_removal ? cause == ESRCH || cause == ENODEV : cause == EEXIST;
}

static int fail_route(const struct netlink_route *route, bool is_removal, int cause, struct error *err)
{
	char gateway[IP_ADDR_TEXT_BYTES] = "";
	if (route->has_gateway)
		(void)ip_addr_format(&route->gateway, gateway);
	return error_set(err, ERR_IO, "cannot %s the route %s/%u%s%s in table %u: %s", is_removal ? "remove" : "add",
	                 IP_ADDR_TEXT(&route->dst.addr), route->dst.bits, route->has_gateway ? " by " : "", gateway,
	                 route->table, strerror(cause));
}

int netlink_add_route(struct netlink *nl, const struct netlink_route *route, struct error *err)
{
	TRY(netlink_change_routes(nl, route, 1, nullptr, 0, err));
	kernel_claim_route(route);
	return 0;
}

int netlink_ensure_route(struct netlink *nl, const struct netlink_route *route, bool *ret_is_added, struct error *err)
{
	char buf[NETLINK_REQUEST_BYTES];
	struct nlmsghdr *nlh = put_route(nl, buf, route, false);
	nlh->nlmsg_flags =
		NLM_F_REQUEST | NLM_F_ACK | NLM_F_CREATE | (route->protocol == RTPROT_KERNEL ? NLM_F_APPEND : NLM_F_EXCL);
	const int cause = netlink_transact(nl, nlh, nullptr, nullptr);
	*ret_is_added = cause == 0;
	return cause == 0 || cause == EEXIST ? 0 : fail_route(route, false, cause, err);
}

// Reads the acknowledgements of requests first_seq to first_seq + n - 1, which belong to `routes` in that order.
static int read_acks(struct netlink *nl, const struct netlink_route *routes, uint32_t n, bool is_removal,
                     uint32_t first_seq, struct error *err)
{
	static thread_local char buf[NETLINK_RECEIVE_BYTES];
	int code = 0;
	for (uint32_t n_acks = 0; n_acks < n;) {
		ssize_t got = mnl_socket_recvfrom(nl->socket, buf, sizeof buf);
		if (got < 0)
			return netlink_fail(err, "netlink", errno);
		int left = (int)got;
		for (const struct nlmsghdr *nlh = (const void *)buf; mnl_nlmsg_ok(nlh, left);
		     nlh = mnl_nlmsg_next(nlh, &left)) {
			uint32_t i = nlh->nlmsg_seq - first_seq;
			if (nlh->nlmsg_type != NLMSG_ERROR || i >= n)
				continue;
			const struct nlmsgerr *ack = mnl_nlmsg_get_payload(nlh);
			n_acks++;
			if (ack->error != 0 && !is_done_already(-ack->error, is_removal) && code == 0)
				code = fail_route(&routes[i], is_removal, -ack->error, err);
		}
	}
	return code;
}

// Sends as many routes as fit into one batch, and sets *ret_n to their number.
static int send_batch(struct netlink *nl, const struct netlink_route *routes, uint32_t n, bool is_removal,
                      uint32_t *ret_n, struct error *err)
{
	static thread_local char buf[BATCH_BYTES];
	size_t used = 0;
	uint32_t taken = 0;
	uint32_t first_seq = nl->seq + 1;
	while (taken < n && used + NETLINK_REQUEST_BYTES <= sizeof buf) {
		struct nlmsghdr *nlh = put_route(nl, buf + used, &routes[taken++], is_removal);
		used += MNL_ALIGN(nlh->nlmsg_len);
	}
	*ret_n = taken;
	if (mnl_socket_sendto(nl->socket, buf, used) < 0)
		return netlink_fail(err, "netlink", errno);
	return read_acks(nl, routes, taken, is_removal, first_seq, err);
}

static int change_all(struct netlink *nl, const struct netlink_route *routes, uint32_t n, bool is_removal,
                      struct error *err)
{
	int first_code = 0;
	for (uint32_t i = 0; i < n;) {
		uint32_t taken = 0;
		long_work_begin();
		int code = send_batch(nl, routes + i, n - i, is_removal, &taken, first_code == 0 ? err : nullptr);
		long_work_end();
		if (first_code == 0)
			first_code = code;
		i += taken;
	}
	return first_code;
}

int netlink_change_routes(struct netlink *nl, const struct netlink_route *add, uint32_t n_add,
                          const struct netlink_route *remove, uint32_t n_remove, struct error *err)
{
	int removed = change_all(nl, remove, n_remove, true, err);
	int added = change_all(nl, add, n_add, false, removed == 0 ? err : nullptr);
	return removed != 0 ? removed : added;
}

// ---- listing

struct listing {
	uint8_t family; // a kernel without this family answers with all others
	uint32_t table;
	uint8_t protocol;
	uint32_t n;
	uint32_t capacity;
	struct netlink_route *routes;
	bool out_of_memory;
};

static bool read_addr(const struct nlattr *attr, struct ip_addr *ret_addr)
{
	if (mnl_attr_get_payload_len(attr) == 4)
		*ret_addr = ip_addr_from_v4(mnl_attr_get_u32(attr));
	else if (mnl_attr_get_payload_len(attr) == sizeof ret_addr->bytes)
		memcpy(ret_addr->bytes, mnl_attr_get_payload(attr), sizeof ret_addr->bytes);
	else
		return false;
	return true;
}

static int read_window(const struct nlattr *attr, void *window)
{
	if (mnl_attr_get_type(attr) == RTAX_WINDOW && mnl_attr_validate(attr, MNL_TYPE_U32) >= 0)
		*(uint32_t *)window = mnl_attr_get_u32(attr);
	return MNL_CB_OK;
}

int netlink_read_route_attr(const struct nlattr *attr, void *data)
{
	struct netlink_route *route = data;
	switch (mnl_attr_get_type(attr)) {
	case RTA_DST: (void)read_addr(attr, &route->dst.addr); break;
	case RTA_GATEWAY: route->has_gateway = read_addr(attr, &route->gateway); break;
	case RTA_METRICS: (void)mnl_attr_parse_nested(attr, read_window, &route->window); break;
	case RTA_OIF:
		if (mnl_attr_validate(attr, MNL_TYPE_U32) >= 0)
			route->link_index = mnl_attr_get_u32(attr);
		break;
	case RTA_TABLE:
		if (mnl_attr_validate(attr, MNL_TYPE_U32) >= 0)
			route->table = mnl_attr_get_u32(attr);
		break;
	default: break;
	}
	return MNL_CB_OK;
}

static bool is_listed(const struct listing *l, const struct netlink_route *route)
{
	return (l->table == NETLINK_TABLE_ANY || route->table == l->table) &&
	       (l->protocol == NETLINK_PROTOCOL_ANY || route->protocol == l->protocol);
}

static void append_route(struct listing *l, const struct netlink_route *route)
{
	struct netlink_route *routes = memory_grow(l->routes, l->n, &l->capacity, sizeof *routes);
	l->out_of_memory |= routes == nullptr;
	if (routes == nullptr)
		return;
	l->routes = routes;
	l->routes[l->n++] = *route;
}

static int on_multipath_attr(const struct nlattr *attr, void *data)
{
	if (mnl_attr_get_type(attr) == RTA_MULTIPATH)
		*(const struct nlattr **)data = attr;
	return MNL_CB_OK;
}

static void append_next_hops(struct listing *l, const struct nlmsghdr *nlh, const struct netlink_route *route)
{
	const struct nlattr *hops = nullptr;
	(void)mnl_attr_parse(nlh, sizeof(struct rtmsg), on_multipath_attr, &hops);
	if (hops == nullptr) {
		append_route(l, route);
		return;
	}
	int left = mnl_attr_get_payload_len(hops);
	for (const struct rtnexthop *hop = mnl_attr_get_payload(hops); left >= (int)sizeof *hop && RTNH_OK(hop, left);
	     left -= RTNH_ALIGN(hop->rtnh_len), hop = RTNH_NEXT(hop)) {
		struct netlink_route one = *route;
		one.link_index = (uint32_t)hop->rtnh_ifindex;
		(void)mnl_attr_parse_payload(hop + 1, hop->rtnh_len - sizeof *hop, netlink_read_route_attr, &one);
		append_route(l, &one);
	}
}

static int on_route(const struct nlmsghdr *nlh, void *data)
{
	struct listing *l = data;
	const struct rtmsg *info = mnl_nlmsg_get_payload(nlh);
	struct netlink_route route = { .table = info->rtm_table, .protocol = info->rtm_protocol, .type = info->rtm_type };
	route.dst.addr = info->rtm_family == AF_INET ? ip_addr_from_v4(0) : (struct ip_addr){};
	route.dst.bits = info->rtm_dst_len;
	if (info->rtm_family != l->family || mnl_attr_parse(nlh, sizeof *info, netlink_read_route_attr, &route) < 0)
		return MNL_CB_OK;
	if (!is_listed(l, &route) || l->out_of_memory)
		return MNL_CB_OK;
	if (l->table != NETLINK_TABLE_ANY)
		append_route(l, &route);
	else if (info->rtm_type == RTN_UNICAST)
		append_next_hops(l, nlh, &route);
	return MNL_CB_OK;
}

static int list_family(struct netlink *nl, uint8_t family, struct listing *l)
{
	char buf[NETLINK_REQUEST_BYTES];
	struct nlmsghdr *nlh = netlink_begin_request(nl, buf, RTM_GETROUTE, NLM_F_DUMP);
	struct rtmsg *info = mnl_nlmsg_put_extra_header(nlh, sizeof *info);
	info->rtm_family = family;
	l->family = family;
	mnl_attr_put_u32(nlh, RTA_TABLE, l->table);
	return netlink_dump_selected(nl, nlh, on_route, l);
}

int netlink_list_routes(struct netlink *nl, uint32_t table, uint8_t protocol, struct netlink_route **ret_routes,
                        uint32_t *ret_n, struct error *err)
{
	struct listing l = { .table = table, .protocol = protocol };
	int cause = list_family(nl, AF_INET, &l);
	if (cause == 0)
		cause = list_family(nl, AF_INET6, &l);
	SCOPED_MEMORY struct netlink_route *routes = l.routes;
	if (cause != 0)
		return netlink_fail(err, "listing routes", cause);
	if (l.out_of_memory)
		return error_set(err, ERR_NO_MEMORY, "listing routes: no memory");
	*ret_routes = TAKE(routes);
	*ret_n = l.n;
	return 0;
}

static int on_route_found(const struct nlmsghdr *nlh, void *data)
{
	const struct rtmsg *info = mnl_nlmsg_get_payload(nlh);
	((struct netlink_route *)data)->type = info->rtm_type;
	return mnl_attr_parse(nlh, sizeof *info, netlink_read_route_attr, data);
}

struct netlink_route netlink_find_route(struct netlink *nl, const struct ip_addr *from, const struct ip_addr *to)
{
	char buf[NETLINK_REQUEST_BYTES];
	struct netlink_route route = {};
	struct nlmsghdr *nlh = netlink_begin_request(nl, buf, RTM_GETROUTE, NLM_F_ACK);
	struct rtmsg *info = mnl_nlmsg_put_extra_header(nlh, sizeof *info);
	info->rtm_family = family_of(to);
	put_addr(nlh, RTA_DST, to);
	if (from != nullptr)
		put_addr(nlh, RTA_SRC, from);
	return netlink_transact(nl, nlh, on_route_found, &route) == 0 ? route : (struct netlink_route){};
}

bool netlink_is_local(struct netlink *nl, const struct ip_addr *addr)
{
	return netlink_find_route(nl, nullptr, addr).type == RTN_LOCAL;
}

// ---- addresses that are there

struct own_addr {
	uint32_t link_index;
	struct ip_addr addr; // the first that others can use; unspecified: none yet
};

// Reads an interface's own address. If the address has a peer (`ip addr add A peer B`), IFA_ADDRESS is that peer.
// Otherwise it equals IFA_LOCAL, which IPv6 then omits.
static int on_addr_attr(const struct nlattr *attr, void *data)
{
	struct ip_addr *addr = data;
	if (mnl_attr_get_type(attr) == IFA_LOCAL ||
	    (mnl_attr_get_type(attr) == IFA_ADDRESS && ip_addr_is_unspecified(addr)))
		(void)read_addr(attr, addr);
	return MNL_CB_OK;
}

static bool is_reached_by(const struct ip_addr *addr)
{
	const bool is_link_local4 = ip_addr_is_v4(addr) && addr->bytes[12] == 169 && addr->bytes[13] == 254; // RFC 3927
	return ip_addr_is_usable(addr) && !is_link_local4;
}

static int on_addr(const struct nlmsghdr *nlh, void *data)
{
	struct own_addr *own = data;
	const struct ifaddrmsg *info = mnl_nlmsg_get_payload(nlh);
	struct ip_addr addr = {};
	const bool is_advertised = info->ifa_family == AF_INET6 && (info->ifa_flags & IFA_F_PERMANENT) == 0;
	if (info->ifa_index == own->link_index && ip_addr_is_unspecified(&own->addr) && !is_advertised &&
	    mnl_attr_parse(nlh, sizeof *info, on_addr_attr, &addr) >= 0 && is_reached_by(&addr))
		own->addr = addr;
	return MNL_CB_OK;
}

int netlink_find_addr(struct netlink *nl, uint32_t link_index, struct ip_addr *ret_addr, struct error *err)
{
	char buf[NETLINK_REQUEST_BYTES];
	struct own_addr own = { .link_index = link_index };
	struct nlmsghdr *nlh = netlink_begin_request(nl, buf, RTM_GETADDR, NLM_F_DUMP);
	struct ifaddrmsg *info = mnl_nlmsg_put_extra_header(nlh, sizeof *info);
	info->ifa_family = AF_UNSPEC;
	int cause = netlink_transact(nl, nlh, on_addr, &own);
	if (cause != 0)
		return netlink_fail(err, "listing addresses", cause);
	*ret_addr = own.addr;
	return 0;
}

struct addr_listing {
	uint32_t link_index;
	uint32_t n;
	uint32_t room;
	struct ip_prefix *addrs;
};

static int on_listed_addr(const struct nlmsghdr *nlh, void *data)
{
	struct addr_listing *l = data;
	const struct ifaddrmsg *info = mnl_nlmsg_get_payload(nlh);
	struct ip_prefix addr = { .bits = info->ifa_prefixlen };
	if (info->ifa_index != l->link_index || mnl_attr_parse(nlh, sizeof *info, on_addr_attr, &addr.addr) < 0)
		return MNL_CB_OK;
	if (l->n < l->room)
		l->addrs[l->n] = addr;
	l->n++;
	return MNL_CB_OK;
}

int netlink_list_addrs(struct netlink *nl, uint32_t link_index, struct ip_prefix *addrs, uint32_t *n, struct error *err)
{
	char buf[NETLINK_REQUEST_BYTES];
	struct addr_listing l = { .link_index = link_index, .room = *n, .addrs = addrs };
	struct nlmsghdr *nlh = netlink_begin_request(nl, buf, RTM_GETADDR, NLM_F_DUMP);
	struct ifaddrmsg *info = mnl_nlmsg_put_extra_header(nlh, sizeof *info);
	info->ifa_index = link_index;
	const int cause = netlink_dump_selected(nl, nlh, on_listed_addr, &l);
	if (cause != 0)
		return netlink_fail(err, "listing addresses", cause);
	if (l.n > l.room)
		return error_set(err, ERR_LIMIT, "it has more than %u addresses", l.room);
	*n = l.n;
	return 0;
}

struct machine_addrs {
	struct netlink_addr *items;
	uint32_t n;
	uint32_t capacity;
	bool is_incomplete;
};

static int on_machine_addr(const struct nlmsghdr *nlh, void *data)
{
	struct machine_addrs *l = data;
	const struct ifaddrmsg *info = mnl_nlmsg_get_payload(nlh);
	struct netlink_addr one = { .link_index = info->ifa_index };
	if ((info->ifa_flags & IFA_F_TENTATIVE) != 0 || mnl_attr_parse(nlh, sizeof *info, on_addr_attr, &one.addr) < 0 ||
	    !is_reached_by(&one.addr))
		return MNL_CB_OK;
	struct netlink_addr *grown = memory_grow(l->items, l->n, &l->capacity, sizeof one);
	l->is_incomplete |= grown == nullptr;
	if (grown != nullptr) {
		l->items = grown;
		l->items[l->n++] = one;
	}
	return MNL_CB_OK;
}

int netlink_list_machine_addrs(struct netlink *nl, struct netlink_addr **ret_addrs, uint32_t *ret_n, struct error *err)
{
	char buf[NETLINK_REQUEST_BYTES];
	struct machine_addrs l = {};
	struct nlmsghdr *nlh = netlink_begin_request(nl, buf, RTM_GETADDR, NLM_F_DUMP);
	mnl_nlmsg_put_extra_header(nlh, sizeof(struct ifaddrmsg));
	const int cause = netlink_dump_selected(nl, nlh, on_machine_addr, &l);
	SCOPED_MEMORY struct netlink_addr *addrs = l.items;
	if (cause != 0)
		return netlink_fail(err, "listing addresses", cause);
	if (l.is_incomplete)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	*ret_addrs = TAKE(addrs);
	*ret_n = l.n;
	return 0;
}
