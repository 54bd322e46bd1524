// What the owner of a certificate may do beyond its role: which DIPs a host or a placer may attach, and which tenants, addresses and
// verbs a tenant's certificate has. manager/core/trust/rights.h enforces it.
#pragma once

#include "common/model/fields.h"
#include "common/model/identity.h"
#include "common/model/ip_addr.h"
#include "common/model/unknown.h"

#define LIMIT_GRANTS 60000 // one for each host, and one for each tenant with a quota
#define LIMIT_GRANT_TENANTS 256
#define LIMIT_GRANT_PREFIXES 256
#define GRANT_ALL_TENANTS "*"

// Bits. Without GRANT_READ, a verb shows only what its changes are made from (manager/core/distribution/visibility.h).
enum grant_verb {
	GRANT_READ = 1,
	GRANT_APPLY = 2, // VIPs, also by a rollback
	GRANT_DELETE = 4, // VIPs
	GRANT_DRAIN = 8, // DIPs
	GRANT_GROUPS = 16, // security groups, and which DIPs are members
	GRANT_ALL_VERBS = 31, // of a new grant
	GRANT_LIMITS = 32, // of VIPs, including those that an operator has set
	GRANT_RENEW = 64, // its own certificate
	GRANT_NETWORKS = 128, // private networks
	GRANT_STATE_VERBS = GRANT_ALL_VERBS | GRANT_NETWORKS, // each of these shows a part of the state
};

struct grant_tenant {
	char name[NAME_BYTES];
};

struct grant {
	struct ip_addr id; // identity_id(&who)
	struct identity who;
	uint32_t n_tenants;
	struct grant_tenant *tenants;
	uint32_t n_vips;
	struct ip_prefix *vips;
	uint32_t n_dips;
	struct ip_prefix *dips;
	uint32_t verbs; // of a tenant: enum grant_verb
	uint32_t max_dips; // of a host: attached at a time; 0: no limit
	struct unknown_fields unknown;
};

extern const struct record grant_record;
extern const struct record grant_tenant_record;
extern const struct field_word grant_verbs[];

// Checks that the grant is valid for its role. Fails with ERR_INVALID or ERR_LIMIT, and a message that begins with the
// field.
NODISCARD int grant_validate(const struct grant *g, struct error *err);

// Returns true if the grant lists the tenant, by its name or by GRANT_ALL_TENANTS. Returns false if `g` is NULL.
bool grant_has_tenant(const struct grant *g, const char *tenant);
// Returns true if one of the grant's VIP prefixes holds the address. Returns false if `g` is NULL.
bool grant_has_vip(const struct grant *g, const struct ip_addr *vip);
// Returns true if one of the grant's DIP prefixes holds the address. Returns false if `g` is NULL.
bool grant_has_dip(const struct grant *g, const struct ip_addr *dip);
