// A kind of traffic, as the rules of security groups and the cluster's open services name it.
#pragma once

#include <stdint.h>

#include "common/base/error.h"
#include "common/model/fields.h"
#include "common/model/ip_addr.h"

enum { TRAFFIC_ICMP = 1, TRAFFIC_TCP = 6, TRAFFIC_UDP = 17, TRAFFIC_ANY = 255 };

struct traffic {
	struct optional_prefix peers; // not set: all addresses of both families
	uint8_t protocol; // TRAFFIC_ICMP is ICMP of both families
	uint16_t first_port; // destination ports of TCP or UDP; 0: all
	uint16_t last_port;
};

constexpr uint32_t LIMIT_EXEMPTIONS = 12; // from walls.blocked: of the site, and of each tenant

// An item of a list of ports that a firewall lets through.
struct open_port {
	struct traffic traffic;
};

extern const struct record open_port_record;
extern const struct field_word traffic_protocols[];

// The rows of `member`, a struct traffic. Needs field_rows.h.
// clang-format off
#define TRAFFIC_ROWS(owner, member, prefix_text, prefix_is_required) \
	{ "protocol", .type = FIELD_WORD, AS("protocol", owner, member.protocol), .words = traffic_protocols, .standard = TRAFFIC_ANY, \
	  .least = 1, .most = TRAFFIC_ANY - 1, .unit = "IP protocol", .example = "\"tcp\"", \
	  .text = "`icmp` and 1 include ICMPv6, and `any` matches every protocol" }, \
	{ "ports", .type = FIELD_RANGE, AS("first_port", owner, member.first_port), 1, UINT16_MAX, 0, "port", "\"5000-5999\"", \
	  "for `tcp` and `udp`: the destination port or port range", .otherwise = "all" }, \
	{ .type = FIELD_NUMBER, AS("last_port", owner, member.last_port) }, \
	{ "prefix", .type = FIELD_PREFIX, AS("prefix", owner, member.peers), .is_required = prefix_is_required, \
	  .example = "\"192.0.2.0/24\"", .text = prefix_text }
// clang-format on

// Checks the port range and the prefix. Fails with ERR_INVALID, and a message that begins with the field.
NODISCARD int traffic_validate(const struct traffic *t, struct error *err);

// Returns true if the protocol has only a number, and no name.
static inline bool traffic_is_by_number(const struct traffic *t)
{
	return field_word_of(traffic_protocols, t->protocol) == nullptr;
}

// Writes the protocol and its ports, such as "tcp 80", "udp 5000-5999", "icmp" or "any". Returns `buf`.
#define TRAFFIC_TEXT_BYTES 24
const char *traffic_format_service(const struct traffic *t, char buf[TRAFFIC_TEXT_BYTES]);
#define TRAFFIC_SERVICE_TEXT(t) traffic_format_service(t, (char[TRAFFIC_TEXT_BYTES]){})
