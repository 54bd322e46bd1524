#include "common/io/netlink/kernel_repair.h"

#include <linux/bpf.h>
#include <linux/rtnetlink.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/io/os/log.h"
#include "common/io/os/scoped.h"
#include "common/packet/martian.h"

#define PREFIX_METRIC6 256 // IP6_RT_PRIO_ADDRCONF
#define PRESENT_ADDRS_MAX 256

struct repair {
	struct netlink *nl;
	struct link_claim *claim;
	struct netlink_link link;
	uint32_t repaired;
	int code; // of the first failure
	struct error *err; // NULL after the first failure
};

static void note_outcome(struct repair *r, uint32_t repaired, int code)
{
	if (code == 0) {
		r->repaired |= repaired;
	} else if (r->code == 0) {
		r->code = code;
		r->err = nullptr;
	}
}

// ---- the link and its filters ----

static void repair_settings(struct repair *r)
{
	const struct link_claim *c = r->claim;
	if (c->mtu != 0 && r->link.mtu != c->mtu)
		note_outcome(r, REPAIRED_LINK, netlink_set_mtu(r->nl, c->index, c->mtu, r->err));
	if (c->mtu != 0 && memcmp(r->link.mac, c->mac, sizeof c->mac) != 0)
		note_outcome(r, REPAIRED_LINK, netlink_set_mac(r->nl, c->index, c->mac, r->err));
	if ((r->link.flags & c->flag_mask) != c->flags)
		note_outcome(r, REPAIRED_LINK, netlink_set_flags(r->nl, c->index, c->flags, c->flag_mask, r->err));
}

// Linux applies the higher of the values for "all" and for the interface, and 1 means strict.
bool kernel_has_strict_rp_filter(const char *interface)
{
	const long all = netlink_read_sysctl("ipv4", "all", "rp_filter");
	const long own = netlink_read_sysctl("ipv4", interface, "rp_filter");
	return (all > own ? all : own) == 1;
}

void kernel_repair_loosen_rp_filter(const char *tap)
{
	if (!kernel_has_strict_rp_filter(tap))
		return;
	netlink_write_sysctl("ipv4", tap, "rp_filter", "2");
	if (!kernel_has_strict_rp_filter(tap))
		log_info("rp-filter-loosened", "interface=%s", tap);
}

// The id is the first member of union bpf_attr, and the kernel takes the rest as 0.
static int open_program(uint32_t id)
{
	return (int)syscall(SYS_bpf, BPF_PROG_GET_FD_BY_ID, &id, sizeof id);
}

void kernel_repair_keep_xdp(const char *interface)
{
	struct netlink *nl;
	struct netlink_link link;
	if (netlink_open(&nl, nullptr) != 0)
		return;
	if (netlink_get_link(nl, interface, &link, nullptr) == 0)
		kernel_claim_xdp(link.index, link.xdp, open_program(link.xdp.id));
	netlink_close(nl);
}

bool kernel_program_has_name(uint32_t id, const char *name)
{
	struct bpf_prog_info info;
	union bpf_attr attr;
	SCOPED_FD const int fd = open_program(id);
	if (fd < 0)
		return false;
	memset(&info, 0, sizeof info);
	memset(&attr, 0, sizeof attr);
	attr.info.bpf_fd = (uint32_t)fd;
	attr.info.info_len = sizeof info;
	attr.info.info = (uintptr_t)&info;
	(void)syscall(SYS_bpf, BPF_OBJ_GET_INFO_BY_FD, &attr, sizeof attr);
	return strcmp(info.name, name) == 0;
}

// libxdp attaches a new dispatcher, which still runs our program, whenever another one joins or leaves.
static bool is_dispatcher(uint32_t id)
{
	return kernel_program_has_name(id, "xdp_dispatcher");
}

static void repair_filters(struct repair *r)
{
	const struct link_claim *c = r->claim;
	if (c->drops_received && !netlink_has_filter(r->nl, c->index, false))
		note_outcome(r, REPAIRED_FILTERS, netlink_drop_received(r->nl, c->index, true, r->err));
	if (c->egress_fd >= 0 && !netlink_has_filter(r->nl, c->index, true))
		note_outcome(r, REPAIRED_FILTERS, netlink_put_egress_program(r->nl, c->index, c->egress_fd, r->err));
	if (c->xdp_fd < 0 || r->link.xdp.id == c->xdp.id)
		return;
	if (is_dispatcher(c->xdp.id) && is_dispatcher(r->link.xdp.id))
		kernel_repair_keep_xdp(c->name);
	else
		note_outcome(r, REPAIRED_XDP, netlink_put_xdp(r->nl, c->index, c->xdp_fd, c->xdp.is_generic, r->err));
}

// ---- addresses ----

static bool is_among(const struct ip_prefix *addr, const struct ip_prefix *list, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		if (ip_prefix_compare(addr, &list[i]) == 0)
			return true;
	return false;
}

static const struct ip_prefix *find_link_local(const struct ip_prefix *list, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		if (ip6_is_link_local(list[i].addr.bytes))
			return &list[i];
	return nullptr;
}

static void repair_addresses(struct repair *r, const struct ip_prefix *wanted, uint32_t n_wanted)
{
	const uint32_t index = r->claim->index;
	struct ip_prefix present[PRESENT_ADDRS_MAX];
	uint32_t n = PRESENT_ADDRS_MAX;
	const int code = netlink_list_addrs(r->nl, index, present, &n, r->err);
	note_outcome(r, 0, code);
	if (code != 0)
		return;
	// The kernel makes this address only when the link comes up. Neighbor Discovery and BGP need it.
	if (find_link_local(wanted, n_wanted) == nullptr && find_link_local(present, n) != nullptr)
		kernel_claim_addr(index, find_link_local(present, n));
	// The node's IPv4 address is added while the link is down, for BIRD's sake, as in common/dpdk/node_ports.c.
	bool restarts = false;
	for (uint32_t i = 0; i < n_wanted; i++)
		restarts |= ip_addr_is_v4(&wanted[i].addr) && wanted[i].bits < 32 && !is_among(&wanted[i], present, n);
	if (restarts)
		note_outcome(r, 0, netlink_set_up(r->nl, index, false, r->err));
	for (uint32_t i = 0; i < n_wanted; i++)
		if (ip_addr_is_v4(&wanted[i].addr) && !is_among(&wanted[i], present, n))
			note_outcome(r, REPAIRED_ADDRESSES, netlink_add_addr(r->nl, index, &wanted[i], r->err));
	if (restarts)
		note_outcome(r, 0, netlink_set_up(r->nl, index, true, r->err));
	for (uint32_t i = 0; i < n_wanted; i++) {
		if (ip_addr_is_v4(&wanted[i].addr) || (!restarts && is_among(&wanted[i], present, n)))
			continue;
		netlink_write_sysctl("ipv6", r->link.name, "disable_ipv6", "0");
		note_outcome(r, REPAIRED_ADDRESSES, netlink_add_addr(r->nl, index, &wanted[i], r->err));
	}
}

// ---- routes ----

static void repair_route(struct repair *r, const struct netlink_route *route)
{
	bool is_added = false;
	const int code = netlink_ensure_route(r->nl, route, &is_added, r->err);
	note_outcome(r, is_added ? REPAIRED_ROUTES : 0, code);
}

static void repair_policy(struct repair *r, const struct netlink_policy *policy)
{
	bool is_added = false;
	const int code = netlink_ensure_policy(r->nl, policy, &is_added, r->err);
	note_outcome(r, is_added ? REPAIRED_ROUTES : 0, code);
}

// Restores the routes that the kernel creates along with an address. The kernel does not create them again after a
// flush.
static void repair_routes_of_address(struct repair *r, const struct ip_prefix *addr)
{
	const bool is_ip4 = ip_addr_is_v4(&addr->addr);
	const bool is_link_local = ip6_is_link_local(addr->addr.bytes);
	struct netlink_route route = { .dst = { addr->addr, is_ip4 ? 32 : 128 },
		                           .source = is_ip4 ? addr->addr : (struct ip_addr){ { 0 } },
		                           .link_index = r->claim->index,
		                           .table = RT_TABLE_LOCAL,
		                           .protocol = RTPROT_KERNEL,
		                           .type = RTN_LOCAL };
	if (!is_link_local && !netlink_is_local(r->nl, &addr->addr))
		repair_route(r, &route);
	if (addr->bits == route.dst.bits)
		return;
	route.metric = is_ip4 ? 0 : PREFIX_METRIC6;
	if (is_link_local) {
		route.dst = (struct ip_prefix){ .addr.bytes = { 0xff }, .bits = 8 };
		route.type = RTN_MULTICAST;
		repair_route(r, &route);
	}
	route.dst = *addr;
	for (uint32_t i = is_ip4 ? 96u + addr->bits : addr->bits; i < 128; i++)
		route.dst.addr.bytes[i / 8] &= (uint8_t) ~(0x80u >> i % 8);
	route.table = RT_TABLE_MAIN;
	route.type = RTN_UNICAST;
	repair_route(r, &route);
}

static void repair_addresses_and_routes(struct repair *r)
{
	const struct kernel_claims *all = kernel_claims_get();
	struct ip_prefix addrs[CLAIMED_ADDRS_MAX];
	uint32_t n = 0;
	for (uint32_t i = 0; i < CLAIMED_ADDRS_MAX; i++)
		if (all->addrs[i].link_index == r->claim->index)
			addrs[n++] = all->addrs[i].addr;
	if (n > 0)
		repair_addresses(r, addrs, n);
	for (uint32_t i = 0; i < n; i++)
		repair_routes_of_address(r, &addrs[i]);
	for (uint32_t i = 0; i < CLAIMED_ROUTES_MAX; i++)
		if (all->routes[i].link_index == r->claim->index)
			repair_route(r, &all->routes[i]);
	for (uint32_t i = 0; i < 2; i++)
		if (all->policies[i].link_index == r->claim->index)
			repair_policy(r, &all->policies[i]);
}

int kernel_repair_link(struct netlink *nl, struct link_claim *claim, uint32_t *repaired, struct error *err)
{
	struct repair r = { .nl = nl, .claim = claim, .err = err };
	TRY(netlink_get_link_at(nl, claim->index, &r.link, err));
	if (claim->name[0] != '\0' && strcmp(claim->name, r.link.name) != 0)
		return error_set(err, ERR_NOT_FOUND, "it is called %s now", r.link.name);
	text_copy(claim->name, sizeof claim->name, r.link.name);
	repair_settings(&r);
	repair_filters(&r);
	repair_addresses_and_routes(&r);
	*repaired |= r.repaired;
	return r.code;
}
