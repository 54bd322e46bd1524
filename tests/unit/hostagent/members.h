// The host of fixture.h with three members of two private networks, in both families.
//
//   network shop   10.0.0.0/24 = 198.18.7.0/24, 10.0.5.0/24 = 198.18.9.0/24      resolver 192.0.2.53
//   network bank   10.0.0.0/24 = 198.18.8.0/24                                   (the fabric is 10.0.0.0/24, too)
//
//   port 0  PLAIN   10.1.1.11
//   port 1  WEB     10.0.0.5 of shop   private VIP 10.0.0.200: tcp 80 -> 8080, udp 53 -> 5353
//                                      public VIP 203.0.113.40: tcp 80 -> 8081, and SNAT
//   port 2  DB      10.0.0.6 of shop   floating IP 203.0.113.50; private VIP 10.0.0.201: tcp 81, as_is
//   port 3  TELLER  10.0.0.5 of bank   no way out
//
// `walls.open` has udp 53 of 192.0.2.53. The settings leave the infrastructure open.
#pragma once

#include "common/model/networks/network.h"
#include "tests/unit/hostagent/fixture.h"

enum { PLAIN, WEB, DB, TELLER, MEMBERS_PORTS, MEMBERS_UPLINK = MEMBERS_PORTS };

#define MEMBERS_FIRST_LEASED 3072

// After fixture_add_ip6 and fixture_add_snat.
void members_add(struct agent_fixture *f);

// Afterwards DB routes for 192.168.50.0/24, and the host knows a third member of shop, 10.0.0.7.
void members_add_routes(struct agent_fixture *f);

// After members_add_routes. The VM at port P gets the locator 10.1.1.(250 + P), and 10.0.0.7 of shop gets 10.1.2.254.
void members_add_locators(struct agent_fixture *f);

// All of it but the routes and the locators.
void members_init(struct agent_fixture *f, uint32_t n_flows);

// The address in a family, until the eighth call after this one. 10.0.S.H is fd12:0:0:S::H, and 198.18.B.H is
// fd00:a:0:B::H. The others are those of fixture_ip6.
const char *members_addr(const char *ip4, bool is_ip6);

// "shop" or "bank" as it is at first, to be changed and put.
struct change members_network(const char *name);

// The DIP at this port, with the port's MAC address.
struct change members_put_dip(const char *dip, uint16_t port);

// For frames from the VM at `port`, or from MEMBERS_UPLINK.
struct test_tuple members_tuple(uint16_t port, const char *src, uint16_t src_port, const char *dst, uint16_t dst_port);

// The ports, as the loop applies them. False: the frame is dropped there, and `p` says so.
bool members_enter(const struct agent *a, struct agent_packet *p, uint16_t from);
void members_leave(const struct agent *a, struct agent_packet *p);

// One frame through the port, the core and the port.
struct agent_packet members_pass(struct agent_fixture *f, uint16_t from, struct test_frame *frame);

// Aborts if a packet has crossed the border of a network. It came from `from`, and began with these bytes.
#define MEMBERS_SENT_BYTES (ETH_BYTES + IP6_BYTES)
void members_check(const uint8_t sent[MEMBERS_SENT_BYTES], uint16_t from, const struct agent_packet *p);
