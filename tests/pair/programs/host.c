// A node's dealings with its kernel that no event touches: netlink, repairs, the watchdog and the paging of memory.
#include <sys/mman.h>

#include "common/bgp/routes.h"
#include "common/dpdk/card/card_numa.h"
#include "common/dpdk/uplink/failover_watch.h"
#include "common/io/node/kernel_watch.h"
#include "common/io/os/pages.h"
#include "common/io/os/system_calls.h"
#include "common/io/node/uplink/node_groups.h"
#include "common/io/node/watchdog_process.h"
#include "common/bpf/loader/hop_watch.h"
#include "tests/pair/programs/replace.h"

SUCCEED(system_calls_check, struct error *err);
SKIP(card_numa_place, const char *root, const struct node_config *node, uint32_t n_workers);
SUCCEED(watchdog_process_create, const struct watchdog_program *program, const char *name, uint32_t limit_ms,
        struct watchdog_process **ret, struct error *err);
SUCCEED(failover_watch_create, uv_loop_t *loop, const struct uplink_parts *parts, struct failover_watch **ret,
        struct error *err);
SUCCEED(hop_watch_create, uv_loop_t *loop, struct filter_set *s, const char *uplink, struct hop_watch **ret,
        struct error *err);
SUCCEED(kernel_watch_create, uv_loop_t *loop, const struct kernel_watch_parts *parts, struct kernel_watch **ret,
        struct error *err);

REPLACE(kernel_watch_repairs, uint64_t, const struct kernel_watch *w)
{
	return 0;
}

REPLACE(node_groups_join, bool, struct node_groups *g, uint32_t slot, const struct ip_addr *vip)
{
	return true;
}

// ---- Netlink ----

SUCCEED(netlink_create_tun, struct netlink *nl, const char *name, int *ret_fd, uint32_t *ret_index, struct error *err);
SUCCEED(netlink_add_addr, struct netlink *nl, uint32_t index, const struct ip_prefix *addr, struct error *err);
SUCCEED(netlink_add_route, struct netlink *nl, const struct netlink_route *route, struct error *err);
SUCCEED(netlink_change_routes, struct netlink *nl, const struct netlink_route *add, uint32_t n_add,
        const struct netlink_route *remove, uint32_t n_remove, struct error *err);

REPLACE(netlink_get_link, int, struct netlink *nl, const char *name, struct netlink_link *ret_link, struct error *err)
{
	*ret_link = (struct netlink_link){ .is_up = true };
	return 0;
}

REPLACE(netlink_list_routes, int, struct netlink *nl, uint32_t table, uint8_t protocol,
        struct netlink_route **ret_routes, uint32_t *ret_n, struct error *err)
{
	*ret_routes = NULL;
	*ret_n = 0;
	return 0;
}

// ---- Memory stays untouched until it is used, which keeps a fork cheap ----

SUCCEED(pages_populate, void *at, size_t bytes);
SKIP(pages_trim, void *at, size_t bytes);

REPLACE(pages_create, void *, size_t bytes)
{
	return pages_reserve(bytes);
}

REPLACE(memset, void *, void *at, int value, size_t n)
{
	const size_t chunk = 64 << 10; // a multiple of any page size
	if (value != 0 || n < 4 * chunk)
		return __real_memset(at, value, n);
	const size_t n_head = -(uintptr_t)at % chunk;
	const size_t n_tail = (n - n_head) % chunk;
	madvise((char *)at + n_head, n - n_head - n_tail, MADV_DONTNEED);
	__real_memset((char *)at + n - n_tail, 0, n_tail);
	return __real_memset(at, 0, n_head);
}
