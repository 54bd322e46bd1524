// The small world of the ownership test, in which everything is a number. The oracle and the product share nothing else.
#pragma once

#include <stdint.h>

enum { NONE = -1, N_HOSTS = 3, N_DIPS = 5, N_VIPS = 3, N_TENANTS = 2, N_GROUPS = 2 };

// Addresses. Those of the DIPs are 0 to N_DIPS - 1.
enum {
	FRIEND = N_DIPS, // on the Internet; access lists allow it
	STRANGER, // on the Internet
	NEIGHBOR, // a machine of the data centre that is no VM
	FIRST_VIP,
	FIRST_HOST = FIRST_VIP + N_VIPS,
	MUX = FIRST_HOST + N_HOSTS,
	// Only the test of networks uses the others.
	FIRST_LOW, // the three addresses that follow the gateway of the hosts' subnet
	ROUTED = FIRST_LOW + 3, // behind a VM that routes
	HIDDEN, // stands for any one DIP of a block
	N_ADDRESSES
};

enum {
	ADMIN_PORT = 22, // no endpoint uses it
	ENDPOINT_PORT = 80,
	SERVICE_PORT = 8080, // the endpoints' port on their DIPs
	FIRST_SERVER_PORT = 10000,
	FIRST_CLIENT_PORT = 30000,
	FIRST_SNAT_PORT = 32768,
	DRAIN_S = 20,
	SILENCE_S = 200 // the ends give up a connection before agents forget it
};

struct socket {
	int address;
	uint16_t port;
};

enum { VRRP_PROTOCOL = 112 };

// An error quotes a packet of the opposite direction.
enum site_icmp { SITE_NO_ICMP, SITE_ECHO, SITE_ERROR };

struct site_packet {
	struct socket src;
	struct socket dst;
	bool is_tcp;
	uint8_t tcp_flags;
	uint8_t ttl; // 0: 64
	enum site_icmp icmp;
};

// The interface "vnetN" of a host. The host NONE stands for the network.
struct place {
	int host;
	int interface;
};

static inline bool is_dip(int address)
{
	return address >= 0 && address < N_DIPS;
}

static inline bool is_vip(int address)
{
	return address >= FIRST_VIP && address < FIRST_HOST;
}

static inline bool has_bit(unsigned set, int bit)
{
	return (set >> bit & 1) != 0;
}
