// Internal interface of the netlink files: one request and its answers.
#pragma once

#include <libmnl/libmnl.h>

#include "common/base/error.h"

enum {
	NETLINK_RECEIVE_BYTES = 32768,
	NETLINK_REQUEST_BYTES = 512, // the largest single request, with room to spare
};

struct netlink {
	struct mnl_socket *socket;
	uint32_t port;
	uint32_t seq;
	bool has_overflown; // the kernel says so once, and goes on dropping until the socket is empty
};

// Opens a netlink socket as netlink_open does, but on `bus` instead of NETLINK_ROUTE.
NODISCARD int netlink_open_bus(int bus, struct netlink **ret_netlink, struct error *err);

struct nlmsghdr *netlink_begin_request(struct netlink *nl, void *buf, uint16_t type, uint16_t flags);

// Sends the request, and calls on_message for each answer. Returns 0 or errno.
int netlink_transact(struct netlink *nl, const struct nlmsghdr *nlh, mnl_cb_t on_message, void *data);

// Runs a dump request as netlink_transact does, with strict checking, so that the kernel dumps only the table or
// interface that the request names. Returns 0 or errno.
int netlink_dump_selected(struct netlink *nl, const struct nlmsghdr *nlh, mnl_cb_t on_message, void *data);

// Sets err to "WHAT: " and the text of the errno in cause. Returns ERR_IO.
int netlink_fail(struct error *err, const char *what, int cause);

// Stores one route attribute in the struct netlink_route at `data`. This is a callback for mnl_attr_parse.
int netlink_read_route_attr(const struct nlattr *attr, void *data);
