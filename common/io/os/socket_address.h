// Converts between the project's addresses and those of the socket API.
#pragma once

#include <netinet/in.h>
#include <sys/socket.h>

#include "common/model/ip_addr.h"

static inline struct sockaddr_storage socket_address_of(const struct ip_addr *addr, uint16_t port)
{
	struct sockaddr_storage any = {};
	if (ip_addr_is_v4(addr)) {
		const struct sockaddr_in v4 = { .sin_family = AF_INET,
			                            .sin_port = htons(port),
			                            .sin_addr.s_addr = ip_addr_to_v4(addr) };
		memcpy(&any, &v4, sizeof v4);
	} else {
		struct sockaddr_in6 v6 = { .sin6_family = AF_INET6, .sin6_port = htons(port) };
		memcpy(&v6.sin6_addr, addr->bytes, sizeof addr->bytes);
		memcpy(&any, &v6, sizeof v6);
	}
	return any;
}

static inline struct ip_addr socket_address_ip(const struct sockaddr_storage *any)
{
	struct ip_addr addr;
	if (any->ss_family == AF_INET)
		return ip_addr_from_v4(((const struct sockaddr_in *)any)->sin_addr.s_addr);
	memcpy(addr.bytes, &((const struct sockaddr_in6 *)any)->sin6_addr, sizeof addr.bytes);
	return addr;
}
