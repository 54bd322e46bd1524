// Two hosts and the fabric between them, with an MTU of 1500. host1 is that of members.h, and host2 has these VMs:
//
//   VPN        10.0.0.7 of shop
//   NODE       10.0.5.8 of shop
//   BANK_VPN   10.0.0.7 of bank
//
// Addresses are written as those of IPv4, and stand for their twins while `is_ip6` is set (members_addr).
#pragma once

#include "tests/unit/hostagent/members.h"

enum { VPN = MEMBERS_PORTS, NODE, BANK_VPN, SITE_VMS, SITE_OUTSIDE = SITE_VMS };
enum { SITE_MTU = 1500, SITE_ARRIVALS_MAX = 8 };

struct site_vm {
	const char *tenant; // NULL: a plain VM
	const char *address;
	const char *dip;
};

extern const struct site_vm site_vms[SITE_VMS];

// The prefix is a /0, /16 or /24, which have 0, 96 and 112 bits over IPv6.
struct site_route {
	const char *prefix;
	uint8_t bits;
	uint32_t via;
};

struct site_arrival {
	uint32_t vm; // or SITE_OUTSIDE: the frame has left for an address that no host has
	struct test_frame frame;
};

struct routed_site {
	struct agent_fixture hosts[2];
	bool is_ip6;
	bool is_scalar; // the agents do not use their burst path
	uint32_t host_of[SITE_VMS];
	uint32_t routed_to[SITE_VMS]; // the host to which the fabric sends the VM's packets
	// What came of the last frame:
	enum drop_reason reason; // the first one
	uint32_t n_tunnels; // between members, in the fabric
	uint32_t n_arrivals;
	struct site_arrival arrivals[SITE_ARRIVALS_MAX];
};

void site_init(struct routed_site *s, bool is_ip6);
void site_fini(struct routed_site *s);

const char *site_addr(const struct routed_site *s, const char *ip4);

// Replaces the tenant's routes on one host, or on both.
void site_set_routes_on(struct routed_site *s, uint32_t host, const char *tenant, const struct site_route *routes,
                        uint32_t n);
void site_set_routes(struct routed_site *s, const char *tenant, const struct site_route *routes, uint32_t n);

// Gives a member one group of its own with these rules (test_put_group).
void site_set_rules(struct routed_site *s, uint32_t vm, const char *rules);

// The VM runs on the other host from now on, and the fabric does not know yet.
void site_move(struct routed_site *s, uint32_t vm);

uint16_t site_port_of(const struct routed_site *s, uint32_t vm);

// A frame from a VM, or from SITE_OUTSIDE, and all that follows from it. Its MAC addresses are put right.
void site_send(struct routed_site *s, uint32_t from, struct test_frame frame);
