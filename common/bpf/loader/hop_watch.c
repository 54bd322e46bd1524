#include "common/bpf/loader/hop_watch.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <stdcountof.h>

#include "common/base/check.h"
#include "common/base/hash.h"
#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/netlink/netlink.h"

enum { KNOWN_NEIGHBORS = 16384, READS_AT_ONCE = 256 };

struct hop_watch {
	struct filter_set *filter_set;
	struct netlink *notices;
	uint32_t uplink;
	uv_poll_t poll;
	uint32_t neighbors[KNOWN_NEIGHBORS]; // the hash of both addresses, at a place that the IP address chooses
};

// Hashes of a neighbor's addresses. A neighbor that does not answer has no MAC address.
struct neighbor_digest {
	uint64_t ip;
	uint64_t mac;
};

static int digest_neighbor(const struct nlattr *attr, void *user)
{
	struct neighbor_digest *d = user;
	const uint64_t hash = hash_bytes(mnl_attr_get_payload(attr), mnl_attr_get_payload_len(attr), 0);
	if (mnl_attr_get_type(attr) == NDA_DST)
		d->ip = hash;
	if (mnl_attr_get_type(attr) == NDA_LLADDR)
		d->mac = hash;
	return MNL_CB_OK;
}

// Most notifications say only that a neighbor has become stale, or reachable again.
static bool has_neighbor_changed(struct hop_watch *w, const struct nlmsghdr *nlh)
{
	const struct ndmsg *neighbor = mnl_nlmsg_get_payload(nlh);
	struct neighbor_digest d = {};
	if ((uint32_t)neighbor->ndm_ifindex != w->uplink || neighbor->ndm_family == AF_BRIDGE)
		return false;
	(void)mnl_attr_parse(nlh, sizeof *neighbor, digest_neighbor, &d);
	uint32_t *known = &w->neighbors[hash_reduce(d.ip, KNOWN_NEIGHBORS)];
	const uint32_t before = *known;
	*known = (uint32_t)(d.ip ^ d.mac) + nlh->nlmsg_type;
	return *known != before;
}

static int read_table(const struct nlattr *attr, void *table)
{
	if (mnl_attr_get_type(attr) == RTA_TABLE)
		*(uint32_t *)table = mnl_attr_get_u32(attr);
	return MNL_CB_OK;
}

static bool may_change_hops(struct hop_watch *w, const struct nlmsghdr *nlh)
{
	uint32_t table = 0;
	switch (nlh->nlmsg_type) {
	case RTM_NEWNEIGH:
	case RTM_DELNEIGH: return has_neighbor_changed(w, nlh);
	case RTM_NEWLINK:
	case RTM_DELLINK: return (uint32_t)((const struct ifinfomsg *)mnl_nlmsg_get_payload(nlh))->ifi_index == w->uplink;
	case RTM_NEWROUTE:
	case RTM_DELROUTE:
		(void)mnl_attr_parse(nlh, sizeof(struct rtmsg), read_table, &table);
		return table != SHARED_MUX_TABLE;
	default: return true;
	}
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
	struct hop_watch *w = poll->data;
	alignas(struct nlmsghdr) char buf[16384];
	bool is_changed = false;
	for (int i = 0; i < READS_AT_ONCE; i++) {
		int left = (int)recv(netlink_fd(w->notices), buf, sizeof buf, MSG_DONTWAIT);
		if (left < 0 && errno != ENOBUFS)
			break;
		if (left < 0) { // notifications were lost
			memset(w->neighbors, 0, sizeof w->neighbors);
			is_changed = true;
		}
		for (const struct nlmsghdr *nlh = (const void *)buf; mnl_nlmsg_ok(nlh, left); nlh = mnl_nlmsg_next(nlh, &left))
			is_changed |= may_change_hops(w, nlh);
	}
	if (is_changed)
		filter_set_renew_hops(w->filter_set);
	if (status < 0) // an overflow is an error of the socket, after which libuv no longer polls it
		uv_poll_start(poll, UV_READABLE, on_readable);
}

static int subscribe_to_changes(struct hop_watch *w, struct error *err)
{
	static const int groups[] = { RTNLGRP_LINK,       RTNLGRP_NEIGH,     RTNLGRP_NEXTHOP,  RTNLGRP_IPV4_ROUTE,
		                          RTNLGRP_IPV6_ROUTE, RTNLGRP_IPV4_RULE, RTNLGRP_IPV6_RULE };
	TRY(netlink_open(&w->notices, err));
	for (size_t i = 0; i < countof(groups); i++)
		if (setsockopt(netlink_fd(w->notices), SOL_NETLINK, NETLINK_ADD_MEMBERSHIP, &groups[i], sizeof *groups) != 0)
			return error_set(err, ERR_IO, "cannot watch routes and neighbors: %s", strerror(errno));
	return 0;
}

static void release_watch(uv_handle_t *poll)
{
	struct hop_watch *w = poll->data;
	netlink_close(w->notices);
	memory_free(w);
}

int hop_watch_create(uv_loop_t *loop, struct filter_set *filter_set, const char *uplink, struct hop_watch **ret_watch,
                     struct error *err)
{
	*ret_watch = nullptr;
	if (filter_set == nullptr)
		return 0;
	struct hop_watch *w = memory_array(1, sizeof *w);
	if (w == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	w->filter_set = filter_set;
	w->uplink = if_nametoindex(uplink);
	w->poll.data = w;
	if (subscribe_to_changes(w, err) != 0) {
		release_watch((uv_handle_t *)&w->poll);
		return err->code;
	}
	CHECK(uv_poll_init(loop, &w->poll, netlink_fd(w->notices)) == 0); // a socket can be polled
	uv_poll_start(&w->poll, UV_READABLE, on_readable);
	*ret_watch = w;
	return 0;
}

void hop_watch_destroy(struct hop_watch *w)
{
	if (w != nullptr)
		uv_close((uv_handle_t *)&w->poll, release_watch);
}
