// Pools of addresses for VIPs, and the rests of freed addresses. Only managers hold them. The rules are in manager/core/pools.
#pragma once

#include "common/model/pools/addr_range.h"
#include "common/model/pools/vip_name.h"
#include "common/model/trust/grant.h"

#define LIMIT_POOLS 256
#define LIMIT_POOL_RANGES 64
#define LIMIT_POOL_TENANTS 256
#define LIMIT_POOL_REST_S (30u * 86400)
#define LIMIT_RESTS 50000 // a further rest replaces the one that ends first
#define LIMIT_RESTS_PER_TENANT 1024 // with so many, a tenant's certificate gets no further address

#define POOL_DEFAULT "default"
#define POOL_REST_DEFAULT_S 300

// The addresses of one family.
struct pool_usage {
	uint64_t n_addrs; // at most ADDR_COUNT_MAX
	uint64_t n_used; // by VIPs
	uint64_t n_resting;
	uint64_t n_free;
	uint64_t next_free_ms; // when the next rest ends; 0: nothing rests
};

struct pool {
	char name[NAME_BYTES];
	uint32_t n_ranges;
	struct addr_range *ranges; // ascending
	uint32_t n_tenants;
	struct grant_tenant *tenants; // sorted; none: operators use it for any tenant, and tenants' certificates cannot
	uint32_t rest_s;
	uint32_t n_advertisements; // 0: each VIP is announced as its own document and the settings say
	struct advertisement *advertisements;
	uint64_t revision; // counts its changes. A command gives the one that it makes, or 0 to replace any
	struct pool_usage usage[2]; // of IPv4 and IPv6. Only answers to queries have it
	struct unknown_fields unknown;
};

// An address of a pool whose VIP was deleted. The object outlasts the rest, until the address is used again.
struct pool_rest {
	struct ip_addr addr;
	char pool[NAME_BYTES];
	char tenant[NAME_BYTES];
	char name[VIP_NAME_BYTES];
	uint64_t until_ms;
	uint64_t version; // of the state, before the command that freed it
	struct unknown_fields unknown;
};

extern const struct record pool_record;
extern const struct record pool_announce_record; // only the field "announce" of a pool's document
extern const struct record pool_rest_record;

// Parses comma-separated ranges with addr_range_parse, and appends them to the pool. fields_release frees them. Fails
// with ERR_INVALID, ERR_LIMIT or ERR_NO_MEMORY.
NODISCARD int pool_parse_ranges(struct pool *pool, const char *text, struct error *err);

// Checks the pool, sorts its lists and clears its usage. Fails with ERR_INVALID or ERR_LIMIT, and a message that begins
// with the field.
NODISCARD int pool_validate(struct pool *pool, struct error *err);

// Returns the hash of a struct pool for its tag. Hashing another field needs a new schema.
uint64_t pool_hash(const void *object);

// Returns true if a range of the pool holds the address. Returns false if `pool` is NULL.
bool pool_has_addr(const struct pool *pool, const struct ip_addr *addr);

// Returns true if the pool lists the tenant, by its name or by GRANT_ALL_TENANTS.
bool pool_lists_tenant(const struct pool *pool, const char *tenant);
