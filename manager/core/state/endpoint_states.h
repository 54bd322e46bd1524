// The endpoints whose new connections do not go where health says that they should, because nothing would be left: which, and why.
// Derived from the store, so that a command's events can say what begins and what ends.
//
// Threads: as the state. Cost: O(log n); n is 0 in a healthy cluster.
#pragma once

#include <stdint.h>

#include "common/base/paged_array.h"
#include "common/model/ip_addr.h"

enum endpoint_state {
	ENDPOINT_SERVED, // there are DIPs that are eligible (generations.h), or all are drained
	ENDPOINT_ALL_DOWN, // fail open: those that are not drained, on a host that is there, although they are unhealthy
	ENDPOINT_STATIC, // fail static: their hosts are gone, and the present generation stands
	ENDPOINT_ABSENT, // no DIP is attached with its port open
	ENDPOINT_ON_BACKUPS, // only in this table: ENDPOINT_SERVED, and backups are among the eligible DIPs
};

struct endpoint_state_entry {
	struct ip_addr vip;
	uint16_t port;
	uint8_t protocol;
	uint8_t state; // not ENDPOINT_SERVED
};

struct endpoint_states {
	struct paged_array entries; // ascending by VIP, protocol and port
};

void endpoint_states_fini(struct endpoint_states *s);

// ENDPOINT_SERVED: it is not listed.
enum endpoint_state endpoint_states_lookup(const struct endpoint_states *s, const struct ip_addr *vip, uint8_t protocol,
                                           uint16_t port);
// ERR_NO_MEMORY.
NODISCARD int endpoint_states_set(struct endpoint_states *s, const struct ip_addr *vip, uint8_t protocol, uint16_t port,
                                  enum endpoint_state state);
void endpoint_states_drop_vip(struct endpoint_states *s, const struct ip_addr *vip);
