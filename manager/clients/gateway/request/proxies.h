// Reverse proxies in front of the gateway: which of them it trusts, and whose request they pass on.
//
// Pure. Fuzz target: tests/fuzz/gateway_request.
#pragma once

#include "common/model/ip_addr.h"

#define PROXIES_MAX 64

struct proxies {
	uint32_t n;
	struct ip_prefix items[PROXIES_MAX];
};

bool proxies_contain(const struct proxies *trusted, const struct ip_addr *addr);

// Returns the address of the real caller behind any trusted proxies. Each proxy appends its peer to X-Forwarded-For,
// and anybody can write the entries before that. So the search goes backwards, and ends at the first address that is
// not a trusted proxy's. `forwarded_for` may be NULL.
struct ip_addr proxies_find_client(const struct proxies *trusted, const struct ip_addr *peer,
                                   const char *forwarded_for);
