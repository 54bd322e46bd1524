// A router of the site's network, as an operator describes it. Pure.
//
// Its peers decide its role. A lone router has only nodes, a leaf has nodes and upstream routers, and a spine has
// downstream routers. All sessions are eBGP between direct neighbours, and carry both address families.
#pragma once

#include <stdio.h>

#include "common/model/routes/bird_config.h"

#define ROUTER_PEERS_MAX 512 // in each group
#define ROUTER_PREFIXES_MAX 256 // in each list
#define ROUTER_INTERFACE_BYTES 16

enum router_software { ROUTER_FRR, ROUTER_BIRD };

enum router_group { ROUTER_NODES, ROUTER_UPSTREAM, ROUTER_DOWNSTREAM, ROUTER_GROUPS };

enum router_list {
	ROUTER_NETWORKS, // the only list that accepts no longer prefixes
	ROUTER_VIPS,
	ROUTER_NODE_ADDRESSES,
	ROUTER_VMS,
	ROUTER_SUBNETS, // connected ones, which the router announces
	ROUTER_LISTS,
};

struct router_peer {
	enum { ROUTER_PEER_ADDRESS, ROUTER_PEER_RANGE, ROUTER_PEER_INTERFACE } kind;
	struct ip_prefix prefix; // of an address or a range
	char text[IP_PREFIX_TEXT_BYTES];
};

struct router_peers {
	uint32_t n;
	struct router_peer items[ROUTER_PEERS_MAX];
};

struct router_prefixes {
	uint32_t n;
	struct ip_prefix items[ROUTER_PREFIXES_MAX];
};

struct router {
	enum router_software software;
	uint32_t as;
	uint32_t mux_as; // 0: any node may announce VMs
	struct ip_addr id;
	char password[BGP_PASSWORD_BYTES]; // "": none
	uint32_t bfd_ms; // 0: no BFD
	uint32_t bfd_multiplier;
	uint32_t hold_s;
	bool has_weights; // its upstream routers learn how many muxes are behind it
	struct router_peers outside; // its ports that lead neither to a mux nor to a host
	struct router_peers groups[ROUTER_GROUPS];
	struct router_prefixes lists[ROUTER_LISTS];
};

// The names in the configuration.
extern const char *const router_group_names[ROUTER_GROUPS];
extern const char *const router_list_names[ROUTER_LISTS];

// Parses an operator's list of peers and adds them to the group. After ERR_INVALID the router is unusable.
// Fuzz target: tests/fuzz/router.
NODISCARD int router_add_peers(struct router *r, enum router_group group, const char *text, struct error *err);
// Parses an operator's list of prefixes and adds them to `list`. After ERR_INVALID the router is unusable.
// Fuzz target: tests/fuzz/router.
NODISCARD int router_add_prefixes(struct router *r, enum router_list list, const char *text, struct error *err);

// Parses an operator's list of interfaces, and adds them to the outside ports. Fails with ERR_INVALID.
NODISCARD int router_add_outside(struct router *r, const char *text, struct error *err);

// Checks that the router's options are consistent. Returns ERR_INVALID with a message that names those in conflict.
NODISCARD int router_check(const struct router *r, struct error *err);

static inline bool router_has_group(const struct router *r, enum router_group group)
{
	return r->groups[group].n > 0;
}

// Returns true if the router can tell its upstream routers how many muxes are behind it, as only a leaf with FRR can.
bool router_can_weight(const struct router *r);

// Writes comment lines on what the site needs of the router beyond this configuration. They include the
// border's packet filter, which neither FRR nor BIRD can apply, as rules for nftables.
void router_write_advice(const struct router *r, char comment, FILE *out);

bool router_has_family(const struct router *r, enum router_list list, bool is_v4);
