#include "common/io/netlink/netlink_listeners.h"

#include <netinet/in.h>
#include <netinet/tcp.h>

#include <linux/inet_diag.h>
#include <linux/sock_diag.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/netlink/netlink.h"
#include "common/io/netlink/netlink_request.h"

SCOPED_PTR_DEFINE(struct netlink *, netlink_close)

// Dumps the sockets of both address families. `states` has a bit for each TCP state that is wanted. Returns an errno.
static int dump_sockets(struct netlink *nl, uint8_t protocol, uint32_t states, mnl_cb_t on_item, void *user)
{
	int cause = 0;
	for (int is_ip6 = 0; cause == 0 && is_ip6 < 2; is_ip6++) {
		alignas(struct nlmsghdr) char buf[NETLINK_REQUEST_BYTES];
		struct nlmsghdr *nlh = netlink_begin_request(nl, buf, SOCK_DIAG_BY_FAMILY, NLM_F_DUMP);
		struct inet_diag_req_v2 *request = mnl_nlmsg_put_extra_header(nlh, sizeof *request);
		request->sdiag_family = is_ip6 ? AF_INET6 : AF_INET;
		request->sdiag_protocol = protocol;
		request->idiag_states = states;
		cause = netlink_transact(nl, nlh, on_item, user);
	}
	return cause;
}

static struct ip_addr read_addr(const struct inet_diag_msg *m, const __be32 words[4])
{
	struct ip_addr addr = ip_addr_from_v4(words[0]);
	if (m->idiag_family == AF_INET6)
		memcpy(addr.bytes, words, sizeof addr.bytes);
	return addr;
}

// ---- Listeners ----

struct listing {
	struct listeners *all;
	uint32_t capacity;
	bool is_out_of_memory;
	uint8_t protocol;
};

// Adds a listener unless a recent entry covers it. The workers of one service often have a socket each, and the kernel
// lists these in a row.
static void add_listener(struct listing *l, struct ip_addr addr, uint16_t port)
{
	const struct listener socket = { addr, port, l->protocol };
	struct listener *items = memory_grow(l->all->items, l->all->n, &l->capacity, sizeof socket);
	if (items == nullptr) {
		l->is_out_of_memory = true;
		return;
	}
	l->all->items = items;
	const uint32_t n_recent = l->all->n < 2 ? l->all->n : 2;
	const struct listeners recent = { n_recent, items + l->all->n - n_recent };
	if (!listeners_accept(&recent, &socket))
		items[l->all->n++] = socket;
}

static int read_v6_only(const struct nlattr *attr, void *is_v6_only)
{
	if (mnl_attr_get_type(attr) == INET_DIAG_SKV6ONLY)
		*(bool *)is_v6_only = mnl_attr_get_u8(attr) != 0;
	return MNL_CB_OK;
}

static int on_socket(const struct nlmsghdr *nlh, void *listing)
{
	const struct inet_diag_msg *m = mnl_nlmsg_get_payload(nlh);
	const uint16_t port = be16_to(m->id.idiag_sport);
	const struct ip_addr addr = read_addr(m, m->id.idiag_src);
	bool is_v6_only = false;
	(void)mnl_attr_parse(nlh, sizeof *m, read_v6_only, &is_v6_only);
	add_listener(listing, addr, port);
	if (!is_v6_only && ip_addr_equal(&addr, &(struct ip_addr){ { 0 } }))
		add_listener(listing, ip_addr_from_v4(0), port);
	return MNL_CB_OK;
}

int netlink_list_listeners(struct listeners *ret_listeners, struct error *err)
{
	SCOPED_PTR(netlink_close) struct netlink *nl = nullptr;
	struct listing listing = { .all = ret_listeners, .protocol = IPPROTO_TCP };
	*ret_listeners = (struct listeners){};
	TRY(netlink_open_bus(NETLINK_SOCK_DIAG, &nl, err));
	int cause = dump_sockets(nl, IPPROTO_TCP, 1u << TCP_LISTEN, on_socket, &listing);
	listing.protocol = IPPROTO_UDP;
	if (cause == 0)
		cause = dump_sockets(nl, IPPROTO_UDP, 1u << TCP_CLOSE, on_socket, &listing);
	if (listing.is_out_of_memory)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	return cause == 0 ? 0 : netlink_fail(err, "listing the listening sockets", cause);
}

struct port_users {
	uint16_t port;
	uint32_t n[2]; // by is_ip6
	bool has_wildcard[2];
};

static int on_port_user(const struct nlmsghdr *nlh, void *users)
{
	struct port_users *u = users;
	const struct inet_diag_msg *m = mnl_nlmsg_get_payload(nlh);
	const bool is_ip6 = m->idiag_family == AF_INET6;
	const __be32 *addr = m->id.idiag_src;
	if (be16_to(m->id.idiag_sport) == u->port) {
		u->n[is_ip6]++;
		u->has_wildcard[is_ip6] |= (addr[0] | addr[1] | addr[2] | addr[3]) == 0;
	}
	return MNL_CB_OK;
}

bool netlink_is_udp_port_shared(uint16_t port, bool is_ip6)
{
	struct port_users users = { .port = port };
	SCOPED_PTR(netlink_close) struct netlink *nl = nullptr;
	if (netlink_open_bus(NETLINK_SOCK_DIAG, &nl, nullptr) != 0)
		return false;
	(void)dump_sockets(nl, IPPROTO_UDP, 1u << TCP_CLOSE, on_port_user, &users);
	return users.n[is_ip6] > 1 && users.has_wildcard[is_ip6];
}

// ---- Connections ----

struct connection_listing {
	struct tcp_sockets *all;
	bool is_out_of_memory;
};

static int on_connection(const struct nlmsghdr *nlh, void *listing)
{
	struct connection_listing *l = listing;
	const struct inet_diag_msg *m = mnl_nlmsg_get_payload(nlh);
	struct tcp_socket *items = memory_grow(l->all->items, l->all->n, &l->all->capacity, sizeof *items);
	if (items == nullptr) {
		l->is_out_of_memory = true;
		return MNL_CB_OK;
	}
	l->all->items = items;
	items[l->all->n++] = (struct tcp_socket){ .local = read_addr(m, m->id.idiag_src),
		                                      .remote = read_addr(m, m->id.idiag_dst),
		                                      .local_port = m->id.idiag_sport,
		                                      .remote_port = m->id.idiag_dport };
	return MNL_CB_OK;
}

int netlink_list_unacknowledged(struct tcp_sockets *ret_sockets, struct error *err)
{
	const uint32_t states = 1u << TCP_SYN_RECV | 1u << TCP_FIN_WAIT1 | 1u << TCP_CLOSING | 1u << TCP_LAST_ACK;
	struct connection_listing listing = { .all = ret_sockets };
	SCOPED_PTR(netlink_close) struct netlink *nl = nullptr;
	*ret_sockets = (struct tcp_sockets){};
	TRY(netlink_open_bus(NETLINK_SOCK_DIAG, &nl, err));
	const int cause = dump_sockets(nl, IPPROTO_TCP, states, on_connection, &listing);
	if (listing.is_out_of_memory)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	return cause == 0 ? 0 : netlink_fail(err, "listing the connections", cause);
}
