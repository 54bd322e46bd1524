#include "common/model/walls/dip_policy.h"

#include <stdlib.h>

#include "common/base/sorted.h"
#include "common/model/field_rows.h"
#include "common/model/limits.h"

const struct field_word firewall_words[] = { { "closed", FIREWALL_CLOSED }, { "open", FIREWALL_OPEN }, { nullptr, 0 } };

static const struct field policy_fields[] = {
	{ .type = FIELD_ADDR, AT(dip_policy, dip), .is_required = true },
	{ .type = FIELD_TEXT, AT(dip_policy, tenant) },
	{ "groups", LIST(FIELD_ADDRS, dip_policy, groups), 0, LIMIT_GROUPS_PER_TENANT, .unit = "group" },
	{ "egress-pps", NUMBER(dip_policy, egress_pps), 1, LIMIT_EGRESS_PPS },
	{ "egress-bps", NUMBER(dip_policy, egress_bps), LIMIT_EGRESS_BPS_MIN, LIMIT_EGRESS_BPS },
	{ .type = FIELD_ADDR, AT(dip_policy, locator) },
	{ NUMBER(dip_policy, firewall), .feature = FEATURE_CLOSED_VMS },
	{ NUMBER(dip_policy, named_parts), .feature = FEATURE_IGNORABLE },
	{ LIST(FIELD_LIST, dip_policy, exempt), .most = LIMIT_EXEMPTIONS, .record = &open_port_record,
	  .feature = FEATURE_IGNORABLE },
	{ .type = FIELD_FLAG, AT(dip_policy, logs_connections), .feature = FEATURE_IGNORABLE },
	{ UNKNOWN(dip_policy) },
};
const struct record dip_policy_record = { "a DIP's policy", RECORD(policy_fields) };

static const struct field freed_fields[] = {
	{ .type = FIELD_ADDR, AT(freed_policy, id), .is_required = true },
	{ .type = FIELD_TEXT, AT(freed_policy, host) },
	{ NUMBER(freed_policy, until_ms) },
	{ NUMBER(freed_policy, declared) },
	{ NUMBER(freed_policy, declared_options) },
	{ .type = FIELD_BLOCK, AT(freed_policy, policy), .record = &dip_policy_record },
	{ UNKNOWN(freed_policy) },
};
const struct record freed_policy_record = { "a freed policy", RECORD(freed_fields) };

int dip_policy_validate(struct dip_policy *p, struct error *err)
{
	if (p->tenant[0] != '\0' && !text_is_name(p->tenant))
		return error_set(err, ERR_INVALID, "tenant: must be 1 to 63 characters from A-Z a-z 0-9 . _ -");
	if (p->tenant[0] == '\0' && p->n_groups > 0)
		return error_set(err, ERR_INVALID, "tenant: is needed for a DIP with security groups");
	if (p->n_groups > 1)
		qsort(p->groups, p->n_groups, sizeof *p->groups, ip_addr_compare_items);
	for (uint32_t i = 1; i < p->n_groups; i++)
		if (ip_addr_equal(&p->groups[i - 1], &p->groups[i]))
			return error_set(err, ERR_INVALID, "groups: a group is listed twice");
	return fields_check(&dip_policy_record, p, err);
}

bool dip_policy_has_same_rules(const struct dip_policy *stored, const struct dip_policy *wanted)
{
	if (wanted->firewall == FIREWALL_OPEN && dip_policy_is_closed(stored))
		return false;
	if (wanted->firewall == FIREWALL_CLOSED && dip_policy_is_open(stored))
		return false;
	struct dip_policy rest = *wanted;
	rest.locator = stored->locator;
	rest.firewall = stored->firewall;
	rest.logs_connections = stored->logs_connections;
	rest.n_exempt = stored->n_exempt;
	rest.exempt = stored->exempt;
	return fields_equal(&dip_policy_record, stored, &rest);
}

enum policy_protection dip_policy_protection(const struct dip_policy *p)
{
	if (p == nullptr || p->tenant[0] == '\0')
		return PROTECTION_NO_TENANT;
	if (p->n_groups > 0)
		return PROTECTION_GROUPS;
	return dip_policy_is_closed(p) ? PROTECTION_CLOSED : PROTECTION_OPEN;
}

bool dip_policy_has_group(const struct dip_policy *p, const struct ip_addr *id)
{
	return sorted_lookup(id, p->groups, p->n_groups, sizeof *p->groups, ip_addr_compare_items) != nullptr;
}
