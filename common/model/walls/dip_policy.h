// Whose a DIP is, which security groups it is a member of, and how much it may send. It ends with the address.
//
// It is an object of its own because all hosts of the tenant need it, while an attachment concerns one host.
#pragma once

#include "common/model/walls/security_group.h"

struct dip_policy {
	struct ip_addr dip;
	char tenant[NAME_BYTES]; // "": not known; it has no groups then
	uint32_t n_groups;
	struct ip_addr *groups; // their ids, ascending
	uint64_t egress_pps; // 0: as the cluster's settings say
	uint64_t egress_bps;
	struct ip_addr
		locator; // only agents have it: the leader fills in dip_info_published_locator as it sends the policy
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

// Checks all fields, and sorts the groups. Fails with ERR_INVALID or ERR_LIMIT, and a message that begins with the
// field.
NODISCARD int dip_policy_validate(struct dip_policy *p, struct error *err);

// Returns true if both have the same tenant, groups and limits, whatever their locators are.
bool dip_policy_has_same_rules(const struct dip_policy *a, const struct dip_policy *b);

bool dip_policy_has_group(const struct dip_policy *p, const struct ip_addr *id);
