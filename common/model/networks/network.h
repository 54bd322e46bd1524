// A tenant's private network. Each subnet has a hidden block of DIPs of the same size, so a private address and its DIP
// differ only in their prefix. docs/internals/networks.md explains the design.
#pragma once

#include "common/base/text.h"
#include "common/model/ip_addr.h"
#include "common/model/limits.h"
#include "common/model/unknown.h"

#define LIMIT_NETWORKS 20000
#define LIMIT_SUBNETS 8 // of one network, like the next two
#define LIMIT_NETWORK_ROUTES 256
#define LIMIT_NETWORK_DNS 4 // at most two of each family

struct network_route {
	struct optional_prefix destination; // always set
	struct ip_addr via; // a private address
};

struct block_grant {
	uint64_t version; // of the state in which the subnet got its block; 0: unknown
};

struct network {
	struct ip_addr id; // network_id; set by network_validate
	char name[NAME_BYTES];
	char tenant[NAME_BYTES];
	uint32_t n_subnets;
	struct ip_prefix subnets[LIMIT_SUBNETS]; // in the order of the document, which is the order of allocation
	uint32_t n_blocks; // 0 in a document; the managers give each subnet one
	struct ip_prefix blocks[LIMIT_SUBNETS]; // blocks[i] belongs to subnets[i]
	uint32_t n_grants; // as n_blocks, or 0 if all are 0
	struct block_grant grants[LIMIT_SUBNETS];
	uint32_t n_dns;
	struct ip_addr *dns;
	uint32_t n_routes;
	struct network_route *routes;
	bool has_outside; // members without SNAT may leave with their host's outside address
	struct unknown_fields unknown;
};

// A freed block is not given out again until every mux and host that may know it has acknowledged `version`. It is
// *idle* afterwards: it has no tenant, and waits until the blocks that are free longer are used.
struct block_rest {
	struct ip_prefix block;
	char tenant[NAME_BYTES]; // that had it
	uint64_t version; // in which it was freed, or became idle
	uint64_t granted_version; // as in struct block_grant
	struct unknown_fields unknown;
};

static inline bool block_rest_is_idle(const struct block_rest *rest)
{
	return rest->block.bits != 0 && rest->tenant[0] == '\0';
}

#define MEMBER_WARNING_BYTES 320

// Both names of a member. All 0: there is none.
struct member_address {
	struct ip_addr dip;
	struct ip_addr address;
	char warning[MEMBER_WARNING_BYTES]; // why a new member did not get the address that one would expect, or ""
};

extern const struct record block_rest_record;
extern const struct record network_record;
extern const struct record network_route_record;

// Returns the key of a network: a hash of both names, the same in every version. It has the form of a link-local
// address, which neither a VIP nor the id of a security group has.
struct ip_addr network_id(const char *tenant, const char *name);

static inline bool network_is_id(const struct ip_addr *addr)
{
	return ip_addr_is_link_local6(addr);
}

// Checks a network as far as its document alone allows, and sets its id. Fails with ERR_INVALID or ERR_LIMIT, and a
// message that begins with the field.
NODISCARD int network_validate(struct network *n, struct error *err);

// Returns a deep copy of the network, or NULL if out of memory.
struct network *network_clone(const struct network *n);
// Frees the network. Accepts NULL.
void network_destroy(struct network *n);
// Returns true if the networks are equal, or are both NULL.
bool network_equal(const struct network *a, const struct network *b);

// Returns true if the route is *wide*: it is not a default route, but contains a subnet, or begins with addresses that
// no host has, as 0.0.0.0/1 does.
bool network_route_is_wide(const struct network *n, const struct network_route *r);

// Writes the domain of the members' names, such as "prod.internal". Returns false if the network's name cannot be a
// part of a domain.
#define NETWORK_DOMAIN_BYTES (NAME_BYTES + sizeof ".internal")
bool network_format_domain(const struct network *n, char buf[NETWORK_DOMAIN_BYTES]);

struct cluster_settings;

// Returns the address at which the network's members reach the site's i-th resolver. That is its own, unless a subnet
// hides it. It then has an alias with the same end: 10.0.0.11 becomes 169.254.53.11, and fd00:1::11 becomes
// fd00:a9fe:53::11. An alias that another resolver has, or that a subnet hides too, counts up from 53.
struct ip_addr network_resolver_address(const struct network *n, const struct cluster_settings *s, uint32_t i);

// Returns the index of the subnet that holds a private address, or -1 if none does.
int network_find_subnet(const struct network *n, const struct ip_addr *address);
// Returns the index of the block that holds a DIP, or -1 if none does.
int network_find_block(const struct network *n, const struct ip_addr *dip);

// Translates a private address to its DIP. Returns false if the address lies in no subnet that has a block.
NODISCARD bool network_to_dip(const struct network *n, const struct ip_addr *address, struct ip_addr *ret_dip);

// Translates a DIP to its private address. Returns false if the DIP lies in no block of this network.
NODISCARD bool network_to_address(const struct network *n, const struct ip_addr *dip, struct ip_addr *ret_address);

// Returns the subnet's gateway: the address after the subnet's own, such as 10.0.0.1. It also works for a block.
struct ip_addr subnet_gateway(const struct ip_prefix *subnet);

// Returns the reason why no VM or VIP can have this address of the subnet, such as "it is the subnet's gateway", or
// NULL if the address is usable. It also works for a block and a DIP.
const char *subnet_address_problem(const struct ip_prefix *subnet, const struct ip_addr *address);

// Writes a DIP as its member name: "10.0.0.5%prod", or "10.0.0.5%prod@shop" with the tenant. A DIP outside the blocks
// is written as it is. Returns `buf`.
#define MEMBER_TEXT_BYTES (IP_ADDR_TEXT_BYTES + 2 * NAME_BYTES)
const char *network_format_dip(const struct network *n, const struct ip_addr *dip, bool has_tenant,
                               char buf[MEMBER_TEXT_BYTES]);
#define NETWORK_DIP_TEXT(n, dip, has_tenant) network_format_dip(n, dip, has_tenant, (char[MEMBER_TEXT_BYTES]){})
