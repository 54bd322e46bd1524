// The configuration of the site profile: one busy host of a large site, with all features at once.
//
//   64 VMs         each with a DIP of both families. Half have security groups, and an eighth each a via or an egress limit
//   4,096 VIPs     with an endpoint. A quarter each is of IPv6 or has a history, and an eighth each has UDP, a range, an access list or as_is
//   112 VIPs       for the SNAT of 56 VMs
//   16 whole VIPs  of the other 8 VMs, a quarter of them with an access list
//   8 muxes        with 16 encapsulation sources of each family, and 256 other hosts
#pragma once

#include "common/model/objects/store.h"

enum {
	SITE_VMS = 64,
	SITE_SNAT_VMS = 56, // they serve the endpoints, too
	SITE_ENDPOINTS = 4096,
	SITE_VIPS = SITE_ENDPOINTS + 2 * SITE_VMS,
	SITE_SOURCES = 128,
	SITE_HOSTS = 256,
	SITE_PORT = 443,
	SITE_RANGE_PORTS = 500,
};

// The first address of each group. site_addr makes the others, and those of IPv6.
#define SITE_NET_DIPS 0x0a010010u
#define SITE_NET_VIAS 0x0a010110u
#define SITE_NET_OTHER_DIPS 0x0a020000u
#define SITE_NET_HOSTS 0x0a030000u
#define SITE_NET_SOURCES 0x0a040000u
#define SITE_NET_VIPS 0xc6120000u
#define SITE_NET_PEERS 0xc6130000u // VIPs of other hosts, which Fastpath reaches
#define SITE_NET_REMOTES 0x20000000u

enum site_role { SITE_ENDPOINT, SITE_SNAT, SITE_WHOLE };

struct site_vip {
	enum site_role role;
	uint16_t vm;
	bool is_ip6;
	bool is_udp;
	bool has_range;
	bool has_access;
	bool has_history;
	bool as_is;
};

// The VIPs with endpoints come first, in the order of their popularity.
struct site_vip site_vip_of(uint32_t number);

struct ip_addr site_addr(uint32_t addr, bool is_ip6);

static inline bool site_has_via(uint32_t vm)
{
	return vm % 8 == 6;
}

static inline uint16_t site_dip_port(const struct site_vip *v, uint16_t vip_port)
{
	return v->role != SITE_ENDPOINT || v->has_range || v->as_is ? vip_port : 8080;
}

void site_fill_store(struct store *s);
