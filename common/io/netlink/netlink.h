// What muxes and agents ask of the kernel's network configuration, by rtnetlink (rtnetlink(7)): links, addresses, routes.
//
// One request at a time on a socket of its own; each waits for the kernel's acknowledgement (long_work.h). Routes can be
// sent in batches. Adding what is there and removing what is not are no errors.
// Addresses, single routes, filters, ARP and multicast that are set here are recorded in kernel_claims.h, to be restored.
// Threads: one at a time in the process. Acts in the network namespace of the thread that called netlink_open.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/error.h"
#include "common/io/netlink/netlink_objects.h"

#define NETLINK_PROTOCOL_ANY 0 // for listing
#define NETLINK_TABLE_ANY 0 // likewise
#define NETLINK_PROTOCOL_STATIC 4 // linux/rtnetlink.h: RTPROT_STATIC, RT_TABLE_MAIN
#define NETLINK_TABLE_MAIN 254
#define NETLINK_PROTOCOL_NETWORKS 204 // of the on-link routes for networks.prefixes
#define NETLINK_PROTOCOL_ANANTA 200 // rtm_protocol of VIP routes; see rt_protos

struct netlink;

NODISCARD int netlink_open(struct netlink **ret_netlink, struct error *err);
void netlink_close(struct netlink *nl); // NULL is fine

// ERR_NOT_FOUND when there is no such interface.
NODISCARD int netlink_get_link(struct netlink *nl, const char *name, struct netlink_link *ret_link, struct error *err);

// UINT32_MAX: the link has no peer, or the program may not look into the peer's namespace.
uint32_t netlink_get_peer_mtu(struct netlink *nl, const struct netlink_link *link);

// An address of the interface by which other machines can reach this one: none of 127.0.0.0/8, 169.254.0.0/16, ::1 or fe80::/10. Unspecified
// when it has none. One of IPv6 that came with a lifetime does not count: any VM that sends router advertisements can give the interface such a one. ERR_IO.
NODISCARD int netlink_find_addr(struct netlink *nl, uint32_t link_index, struct ip_addr *ret_addr, struct error *err);

NODISCARD int netlink_set_up(struct netlink *nl, uint32_t link_index, bool up, struct error *err);
NODISCARD int netlink_set_mtu(struct netlink *nl, uint32_t link_index, uint32_t mtu, struct error *err);
NODISCARD int netlink_set_arp(struct netlink *nl, uint32_t link_index, bool arp, struct error *err);

// A card filters what is sent to groups that its kernel has not joined.
NODISCARD int netlink_set_all_multicast(struct netlink *nl, uint32_t link_index, struct error *err);

// The kernel drops what comes in on the interface: it answers, forwards and delivers nothing of it. Sockets of AF_PACKET have seen it before. By a
// filter of classic BPF in `clsact` (tc(8)), which stays until it is taken away or the interface goes. A program that
// kernel_claim_ingress has named takes the place of that filter.
NODISCARD int netlink_drop_received(struct netlink *nl, uint32_t link_index, bool drops, struct error *err);

// What the interface sends goes through a program of BPF first, in the place of the one before; -1: through none. It stays until it is taken away or the
// interface goes.
NODISCARD int netlink_put_egress_program(struct netlink *nl, uint32_t link_index, int program_fd, struct error *err);

// Adds an address as netlink_add_addr does but without claiming it, or removes one.
NODISCARD int netlink_change_addr(struct netlink *nl, uint32_t link_index, const struct ip_prefix *addr, bool adds,
                                  struct error *err);

// "10.0.0.31/24" with its subnet's route. An IPv6 address is usable at once: it is the operator's word that nobody else has it, and
// duplicate address detection (RFC 4862 section 5.4) would keep it back for a second.
NODISCARD int netlink_add_addr(struct netlink *nl, uint32_t link_index, const struct ip_prefix *addr,
                               struct error *err);

// Replaces a route of the same destination, table and metric.
NODISCARD int netlink_add_route(struct netlink *nl, const struct netlink_route *route, struct error *err);

// Adds and removes many routes, many a system call; goes on after a failure and returns the first one.
NODISCARD int netlink_change_routes(struct netlink *nl, const struct netlink_route *add, uint32_t n_add,
                                    const struct netlink_route *remove, uint32_t n_remove, struct error *err);

// All routes of one table with one protocol, IPv4 and IPv6, in memory of the caller's to free with memory_free.
// NETLINK_TABLE_ANY lists the unicast routes of all tables, one for each next hop.
NODISCARD int netlink_list_routes(struct netlink *nl, uint32_t table, uint8_t protocol,
                                  struct netlink_route **ret_routes, uint32_t *ret_n, struct error *err);

// A tun device of the given name that lives as long as the descriptor (and so never longer than the process). Set up.
NODISCARD int netlink_create_tun(struct netlink *nl, const char *name, int *ret_fd, uint32_t *ret_link_index,
                                 struct error *err);

// Both ends are down. ERR_CONFLICT: a name is taken.
NODISCARD int netlink_add_veth(struct netlink *nl, const char *name, const char *peer, struct error *err);
NODISCARD int netlink_remove_link(struct netlink *nl, uint32_t link_index, struct error *err);

// The priority of the tc filter that runs first. UINT32_MAX: there is none. 0: the kernel does not say.
uint32_t netlink_first_filter(struct netlink *nl, uint32_t link_index, bool is_egress);
// The priority of the tc filter that runs last. 0: there is none. UINT32_MAX: the kernel does not say.
uint32_t netlink_last_filter(struct netlink *nl, uint32_t link_index, bool is_egress);

// Removes the qdisc `clsact` if it has no filters.
void netlink_remove_empty_clsact(struct netlink *nl, uint32_t link_index);

// Sets net.<family>.conf.<interface>.<name>, where the kernel has it. A container's /proc/sys is read-only, so the
// environment variable ANANTA_SYSCTL_NET can name another mount of /proc/sys/net.
void netlink_write_sysctl(const char *family, const char *interface, const char *name, const char *value);
long netlink_read_sysctl(const char *family, const char *interface, const char *name); // 0 if it cannot be read

// ---- Checking and restoring; none of this is recorded ----

NODISCARD int netlink_get_link_at(struct netlink *nl, uint32_t link_index, struct netlink_link *ret_link,
                                  struct error *err);
NODISCARD int netlink_set_flags(struct netlink *nl, uint32_t link_index, uint32_t flags, uint32_t mask,
                                struct error *err);
NODISCARD int netlink_set_mac(struct netlink *nl, uint32_t link_index, const uint8_t mac[6], struct error *err);
NODISCARD int netlink_put_xdp(struct netlink *nl, uint32_t link_index, int program_fd, bool is_generic,
                              struct error *err);

// Is the filter of netlink_drop_received there, or that of netlink_put_egress_program?
bool netlink_has_filter(struct netlink *nl, uint32_t link_index, bool is_egress);

// *n is the room before, and their number afterwards. ERR_LIMIT: there are more.
NODISCARD int netlink_list_addrs(struct netlink *nl, uint32_t link_index, struct ip_prefix *addrs, uint32_t *n,
                                 struct error *err);

// The addresses of all interfaces at which other machines can reach this one, for memory_free. It leaves out those
// whose duplicate address detection is under way or has failed. ERR_IO, ERR_NO_MEMORY.
NODISCARD int netlink_list_machine_addrs(struct netlink *nl, struct netlink_addr **ret_addrs, uint32_t *ret_n,
                                         struct error *err);

// Does the kernel deliver packets for the address to this machine?
bool netlink_is_local(struct netlink *nl, const struct ip_addr *addr);

// The route that a packet from this machine would take; `from` may be NULL. All 0: there is none.
struct netlink_route netlink_find_route(struct netlink *nl, const struct ip_addr *from, const struct ip_addr *to);

// Adds it unless a route with its destination, table and metric exists. One of protocol `kernel` is added beside those of other interfaces.
NODISCARD int netlink_ensure_route(struct netlink *nl, const struct netlink_route *route, bool *ret_is_added,
                                   struct error *err);

// Adds the policy's two rules, unless they exist.
NODISCARD int netlink_ensure_policy(struct netlink *nl, const struct netlink_policy *policy, bool *ret_is_added,
                                    struct error *err);
void netlink_remove_policies(struct netlink *nl, uint8_t protocol);

// ---- Notifications ----

enum notice_kind {
	NOTICE_OTHER,
	NOTICE_OVERFLOW, // some were lost
	NOTICE_LINK_DOWN, // or deleted
	NOTICE_ADDR_GONE,
	NOTICE_RULE_GONE,
	NOTICE_SYSCTL, // such as rp_filter, of any interface
	NOTICE_ROUTE_GONE,
	NOTICE_ROUTE_REPLACED, // link_index is the new route's
};

struct netlink_notice {
	enum notice_kind kind;
	uint32_t link_index;
	uint32_t table; // 0: it is not about a route
	bool is_of_link; // the link is new, or has changed
	bool is_of_address; // an address has come, changed or gone, and its scope is wider than the link
};

uint32_t netlink_port(const struct netlink *nl);
int netlink_fd(const struct netlink *nl);

// Subscribes to links and their settings, addresses, routes, rules and tc.
// The kernel leaves out what requests from `ignored_port` cause (0: nothing). No requests may follow.
NODISCARD int netlink_listen(struct netlink *nl, uint32_t ignored_port, struct error *err);

// Reads up to 1,024 without waiting.
void netlink_read_notices(struct netlink *nl, void (*on_notice)(const struct netlink_notice *n, void *user),
                          void *user);
