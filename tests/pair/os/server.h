// The two servers, as their operating system sees them.
#pragma once

#include "common/model/ip_addr.h"
#include "common/packet/headers.h"

enum { N_SERVERS = 2, SERVICE_PORT = 8080, LAN_MTU = 1500 };

struct server {
	const char *name;
	struct mac mac;
	struct ip_addr addrs[2]; // IPv4 and IPv6
	bool has_power;
	bool has_link;
	bool is_paused; // as a VM for a snapshot: its programs stand still while its clocks go on, and its frames get lost
	bool has_service; // it listens on SERVICE_PORT while the server has power
	uint64_t booted_us;
};

extern struct server servers[N_SERVERS];

#define EACH_SERVER(s) for (struct server *s = servers; s < servers + N_SERVERS; s++)

static inline struct server *server_peer(const struct server *s)
{
	return &servers[s == servers];
}

static inline bool server_is_connected(const struct server *s)
{
	return s->has_power && s->has_link && !s->is_paused;
}

// NULL: neither has the address.
static inline struct server *server_at(const struct ip_addr *addr)
{
	EACH_SERVER (s)
		if (ip_addr_equal(addr, &s->addrs[!ip_addr_is_v4(addr)]))
			return s;
	return NULL;
}
