// Looks up the attributes of a link's netlink message, also nested ones. Threads: any.
#pragma once

#include <libmnl/libmnl.h>
#include <linux/rtnetlink.h>
#include <string.h>

// A list of attributes, or the payload of one.
struct netlink_attrs {
	const void *start;
	size_t n_bytes;
};

static inline struct netlink_attrs netlink_attrs_of_link(const struct nlmsghdr *nlh)
{
	return (struct netlink_attrs){ mnl_nlmsg_get_payload_offset(nlh, sizeof(struct ifinfomsg)),
		                           mnl_nlmsg_get_payload_len(nlh) - sizeof(struct ifinfomsg) };
}

// Returns the attribute's payload, which is empty if it is missing.
static inline struct netlink_attrs netlink_attrs_find(struct netlink_attrs in, uint16_t type)
{
	const struct nlattr *attr;
	if (in.n_bytes == 0)
		return in;
	mnl_attr_for_each_payload(in.start, in.n_bytes)
	{
		if (mnl_attr_get_type(attr) == type)
			return (struct netlink_attrs){ mnl_attr_get_payload(attr), mnl_attr_get_payload_len(attr) };
	}
	return (struct netlink_attrs){ "", 0 };
}

// Reads a little-endian number of up to four bytes. Returns 0 if the attribute is missing.
static inline uint32_t netlink_attrs_number(struct netlink_attrs in, uint16_t type)
{
	const struct netlink_attrs found = netlink_attrs_find(in, type);
	uint32_t value = 0;
	memcpy(&value, found.start, found.n_bytes < sizeof value ? found.n_bytes : sizeof value);
	return value;
}
