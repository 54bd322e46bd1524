// Whose a DIP is, whom it admits, and how much it may send. It ends with the address.
//
// It is an object of its own because all hosts of the tenant need it, while an attachment concerns one host.
#pragma once

#include "common/model/walls/security_group.h"

// Whom a tenant's VM without security groups admits. The numbers are stored.
enum firewall : uint8_t {
	FIREWALL_UNNAMED, // in a request, the managers decide. A stored policy with this value is open
	FIREWALL_CLOSED, // its tenant, the clients of its endpoints, and those of its floating IPs' open ports
	FIREWALL_OPEN, // everybody
};

// The parts of a policy that can be set separately. The numbers are on the wire.
enum policy_part : uint8_t {
	POLICY_TENANT = 1,
	POLICY_GROUPS = 2,
	POLICY_FIREWALL = 4,
	POLICY_PPS = 8,
	POLICY_BPS = 16,
	POLICY_ALL = 31,
};

struct dip_policy {
	struct ip_addr dip;
	char tenant[NAME_BYTES]; // "": not known; it has no groups then
	uint32_t n_groups;
	struct ip_addr *groups; // their ids, ascending
	uint64_t egress_pps; // 0: as the cluster's settings say
	uint64_t egress_bps;
	enum firewall firewall; // the managers store FIREWALL_CLOSED only for a tenant's VM without groups
	uint8_t named_parts; // of a request: it sets only these parts, for the whole NIC. 0: it replaces the policy
	bool logs_connections; // only agents have it: the leader takes it from the tenant's quota
	struct ip_addr
		locator; // only agents have it: the leader fills in dip_info_published_locator as it sends the policy
	uint32_t n_exempt;
	struct open_port *exempt; // likewise: those of the tenant's quota
	struct unknown_fields unknown;
};

#define FREED_POLICIES_MAX 10000 // a further one displaces the oldest
#define FREED_POLICY_DAYS 30

// The policy of a VM whose host has freed its address. The same VM gets it back if it starts there again, because
// scripts undefine a libvirt domain to replace its definition, or to move it while it is stopped.
struct freed_policy {
	struct ip_addr id; // of the VM's name and its address, or of its name and its network
	char host[NAME_BYTES]; // that has freed the address
	uint64_t until_ms;
	uint64_t declared; // these two as in struct dip_info
	uint8_t declared_options;
	struct dip_policy policy;
	struct unknown_fields unknown;
};

extern const struct record dip_policy_record;
extern const struct record freed_policy_record;
extern const struct field_word firewall_words[];

// Checks all fields, and sorts the groups. Fails with ERR_INVALID or ERR_LIMIT, and a message that begins with the
// field.
NODISCARD int dip_policy_validate(struct dip_policy *p, struct error *err);

// Returns true if the stored policy has the tenant, groups and limits of `wanted`, and any firewall that it names.
bool dip_policy_has_same_rules(const struct dip_policy *stored, const struct dip_policy *wanted);

// Returns true if the default firewall applies to the DIP. `p` may be null.
static inline bool dip_policy_is_closed(const struct dip_policy *p)
{
	return p != nullptr && p->firewall == FIREWALL_CLOSED;
}

// Returns true if the DIP has a tenant, and admits everybody. `p` may be null.
static inline bool dip_policy_is_open(const struct dip_policy *p)
{
	return p != nullptr && p->tenant[0] != '\0' && p->n_groups == 0 && p->firewall != FIREWALL_CLOSED;
}

enum policy_protection { PROTECTION_NO_TENANT, PROTECTION_OPEN, PROTECTION_CLOSED, PROTECTION_GROUPS };

// Ranks a policy by its kind of firewall. `p` may be null.
enum policy_protection dip_policy_protection(const struct dip_policy *p);

bool dip_policy_has_group(const struct dip_policy *p, const struct ip_addr *id);
