// Source routes in packets of VMs. The walls evaluate a packet by its destination, and a source route would carry it on
// to another one.
#pragma once

#include "common/packet/parse.h"

// Returns true if the n bytes of IPv4 options contain a loose or strict source route (RFC 791 section 3.1). Malformed
// options count as one.
bool source_route_is_in_options(const uint8_t *options, uint32_t n);

// Returns true if a source route lies behind a Fragment or Authentication header, where parse_ip6 stops and so cannot
// refuse it. Headers that cannot be followed to their end count as one, since a first fragment must have them all (RFC
// 8200 section 4.5).
bool source_route_is_hidden6(const uint8_t *frame, struct parsed ip);
