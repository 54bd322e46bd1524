// Reads and answers frames of both families, for the service and the clients. A sender of NULL is the router.
#pragma once

#include "common/packet/nd.h"
#include "tests/pair/os/server.h"
#include "tests/support/packet_builder.h"

struct ip_addr frame_src(const uint8_t *frame);
struct ip_addr frame_dst(const uint8_t *frame);
bool frame_is_tunnel(const uint8_t *frame);
bool frame_is_arp(const uint8_t *frame);
bool frame_parse_nd(const uint8_t *frame, uint32_t n, struct nd_info *ret_nd);

// The answer acknowledges the segment, and has no payload.
struct test_frame frame_answer_tcp(const struct server *sender, const uint8_t *frame, const struct parsed *p,
                                   uint8_t flags);

// A datagram, or the ICMP error that the port is unreachable.
struct test_frame frame_answer_udp(const struct server *sender, const uint8_t *frame, const struct parsed *p,
                                   bool is_open);

// Sends an answer if the frame asks for one of the sender's addresses, by ARP or Neighbor Discovery.
void frame_answer_neighbor(struct server *sender, const uint8_t *frame, uint32_t n);
