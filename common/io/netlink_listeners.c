#include "common/io/netlink_listeners.h"

#include <netinet/in.h>
#include <netinet/tcp.h>

#include <linux/inet_diag.h>
#include <linux/sock_diag.h>

#include "common/base/memory.h"
#include "common/io/netlink.h"
#include "common/io/netlink_request.h"

struct listing {
	struct listeners *all;
	uint32_t capacity;
	bool is_out_of_memory;
	uint8_t protocol;
};

// The workers of one service often have a socket each, and these come in a row.
static void add_listener(struct listing *l, struct ip_addr addr, uint16_t port)
{
	const struct listener socket = { addr, port, l->protocol };
	struct listener *items = memory_grow(l->all->items, l->all->n, &l->capacity, sizeof socket);
	if (items == NULL) {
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
	struct ip_addr addr = ip_addr_from_v4(m->id.idiag_src[0]);
	bool is_v6_only = false;
	if (m->idiag_family == AF_INET6)
		memcpy(addr.bytes, m->id.idiag_src, sizeof addr.bytes);
	(void)mnl_attr_parse(nlh, sizeof *m, read_v6_only, &is_v6_only);
	add_listener(listing, addr, port);
	if (!is_v6_only && ip_addr_equal(&addr, &(struct ip_addr){ { 0 } }))
		add_listener(listing, ip_addr_from_v4(0), port);
	return MNL_CB_OK;
}

int netlink_list_listeners(struct listeners *ret_listeners, struct error *err)
{
	struct netlink *nl;
	int cause = 0;
	struct listing listing = { .all = ret_listeners };
	*ret_listeners = (struct listeners){ 0 };
	if (netlink_open_bus(NETLINK_SOCK_DIAG, &nl, err) != 0)
		return err->code;
	for (int i = 0; cause == 0 && i < 4; i++) {
		_Alignas(struct nlmsghdr) char buf[NETLINK_REQUEST_BYTES];
		const bool is_tcp = i < 2;
		listing.protocol = is_tcp ? IPPROTO_TCP : IPPROTO_UDP;
		struct nlmsghdr *nlh = netlink_begin_request(nl, buf, SOCK_DIAG_BY_FAMILY, NLM_F_DUMP);
		struct inet_diag_req_v2 *request = mnl_nlmsg_put_extra_header(nlh, sizeof *request);
		request->sdiag_family = i % 2 == 0 ? AF_INET : AF_INET6;
		request->sdiag_protocol = listing.protocol;
		request->idiag_states = 1u << (is_tcp ? TCP_LISTEN : TCP_CLOSE);
		cause = netlink_transact(nl, nlh, on_socket, &listing);
	}
	netlink_close(nl);
	if (listing.is_out_of_memory)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	return cause == 0 ? 0 : netlink_fail(err, "listing the listening sockets", cause);
}
