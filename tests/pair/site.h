// The site: two servers that `init` and `join` have set up, their VIPs, and their power.
#pragma once

#include <jansson.h>

#include "tests/pair/os/server.h"

enum { VIPS_MAX = 16, VIP_TCP_PORT = 80, VIP_UDP_PORT = 53 };

struct vip {
	const char *name;
	const char *address;
	const char *when_all_down;
	bool stays_at_holder;
	bool closes; // on a failover
	bool has_backup; // the server that is not preferred
	bool has_udp;
	bool is_newer; // than the servers' snapshots
	const struct server *preferred;
	const char *sync_group;
	struct ip_addr addr;
};

extern struct vip vips[VIPS_MAX];

#define EACH_VIP(v) for (const struct vip *v = vips; v->name != NULL; v++)

const struct vip *vip_at(const struct ip_addr *addr); // NULL: none

// Without tunnels, it has only the VIPs that stay at their holder.
void site_create(uint64_t seed, bool has_tunnels);

void site_power_on(struct server *s);
void site_power_off(struct server *s);
void site_shut_down(struct server *s);
void site_restore_snapshot(const struct server *s);

// Runs anantactl, and returns its exit code. *ret_output is its JSON or NULL, unless ret_output is NULL.
__attribute__((format(printf, 3, 4))) int site_ctl(const struct server *s, json_t **ret_output, const char *format,
                                                   ...);
