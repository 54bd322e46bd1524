// An address and a port as the socket calls take them.
#pragma once

#include <netinet/in.h>

#include "common/model/ip_addr.h"

union socket_addr {
	struct sockaddr any;
	struct sockaddr_in v4;
	struct sockaddr_in6 v6;
};

static inline union socket_addr socket_addr_of(const struct ip_addr *addr, uint16_t port)
{
	union socket_addr a = { .v6 = { .sin6_family = AF_INET6, .sin6_port = htons(port) } };
	if (ip_addr_is_v4(addr))
		a.v4 = (struct sockaddr_in){ .sin_family = AF_INET,
			                         .sin_port = htons(port),
			                         .sin_addr.s_addr = ip_addr_to_v4(addr) };
	else
		memcpy(&a.v6.sin6_addr, addr->bytes, sizeof addr->bytes);
	return a;
}
