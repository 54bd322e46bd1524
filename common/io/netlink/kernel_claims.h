// What this process has set in the kernel's network configuration, and relies on. netlink.c records it, and kernel_repair.h restores it.
//
// There is one record for the process, as there is one kernel. What exceeds a limit below is set, but not restored.
// Threads: the control thread.
#pragma once

#include <net/if.h>

#include "common/io/netlink/netlink_objects.h"

#define CLAIMED_LINKS_MAX 2080 // all VMs of a host, as many that have just gone, and the node's own
#define CLAIMED_ADDRS_MAX 32
#define CLAIMED_ROUTES_MAX 64

struct link_claim {
	uint32_t index; // 0: the slot is free
	char name[IF_NAMESIZE]; // at its first check; "" until then
	uint32_t flag_mask; // IFF_ flags that are claimed,
	uint32_t flags; // and their values
	uint32_t mtu; // 0: neither it nor `mac` is claimed
	uint8_t mac[6];
	bool drops_received;
	int ingress_fd; // borrowed: the program that takes the place of the filter that drops. 0: there is none
	bool needs_check;
	int egress_fd; // owned; -1: none
	int xdp_fd; // likewise
	struct netlink_xdp xdp;
};

struct addr_claim {
	uint32_t link_index; // 0: the slot is free
	struct ip_prefix addr;
};

struct kernel_claims {
	uint32_t n_links; // with free slots among them
	struct link_claim links[CLAIMED_LINKS_MAX];
	struct addr_claim addrs[CLAIMED_ADDRS_MAX];
	struct netlink_route routes[CLAIMED_ROUTES_MAX]; // link_index 0: the slot is free
	struct netlink_policy policies[2]; // by is_ip6; likewise
};

struct kernel_claims *kernel_claims_get(void);
// Returns the claim on this interface, or NULL if there is none.
struct link_claim *kernel_claims_lookup(uint32_t link_index);

// Records that an IFF_ flag of the interface must stay set, or stay clear.
void kernel_claim_flag(uint32_t link_index, uint32_t flag, bool is_set);
// Records that the interface must drop the packets that it receives. This does not end a claim.
void kernel_claim_drop(uint32_t link_index);
// Records the program that netlink_drop_received puts on the interface, which must stay open. 0 ends that claim.
void kernel_claim_ingress(uint32_t link_index, int program_fd);
// Records the interface's egress program, and keeps a duplicate of `program_fd`. -1 ends the claim.
void kernel_claim_egress(uint32_t link_index, int program_fd);
// Records the interface's XDP program, and takes ownership of `program_fd`.
void kernel_claim_xdp(uint32_t link_index, struct netlink_xdp xdp, int program_fd);
void kernel_claim_addr(uint32_t link_index, const struct ip_prefix *addr);
void kernel_claim_route(const struct netlink_route *route);
void kernel_claim_policy(const struct netlink_policy *policy);

// Ends all claims on the interface, with its addresses and routes.
void kernel_claims_release(uint32_t link_index);
