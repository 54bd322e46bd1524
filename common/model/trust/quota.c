#include "common/model/trust/quota.h"

#include "common/base/hash.h"
#include "common/model/field_rows.h"
#include "common/model/vip.h"

static const struct field quota_fields[] = {
	{ .type = FIELD_TEXT, AT(quota, tenant) },
	{ .type = FIELD_NUMBER, AS("max_vips", quota, most[QUOTA_VIPS]) },
	{ .type = FIELD_NUMBER, AS("max_endpoints", quota, most[QUOTA_ENDPOINTS]) },
	{ .type = FIELD_NUMBER, AS("max_ports", quota, most[QUOTA_PORTS]) },
	{ .type = FIELD_NUMBER, AS("max_groups", quota, most[QUOTA_GROUPS]) },
	{ .type = FIELD_NUMBER, AT(quota, max_mb) },
	{ NUMBER(quota, max_networks) },
	{ NUMBER(quota, max_addresses) },
	{ LIST(FIELD_ARRAY, quota, exempt), .most = LIMIT_EXEMPTIONS, .record = &open_port_record,
	  .feature = FEATURE_OPERATOR_RULES },
	{ .type = FIELD_FLAG, AT(quota, logs_connections), .feature = FEATURE_CONNECTION_LOG },
	{ UNKNOWN(quota) },
};
const struct record quota_record = { "a quota", RECORD(quota_fields) };

uint64_t quota_hash(const void *object)
{
	const struct quota *quota = object;
	uint64_t hash = 0;
	hash_add_number(&hash, quota->max_mb);
	for (int k = 0; k < QUOTA_KINDS; k++)
		hash_add_number(&hash, quota->most[k]);
	if (quota->max_networks != 0 || quota->max_addresses != 0) // stored logs hold the tags of quotas without them
		hash_add_number(&hash, (uint64_t)quota->max_networks << 32 | quota->max_addresses);
	if (quota->logs_connections)
		hash_add_number(&hash, UINT64_MAX);
	for (const struct open_port *x = quota->exempt; x < quota->exempt + quota->n_exempt; x++)
		hash_add_number(&hash, (uint64_t)x->traffic.protocol << 32 | (uint32_t)x->traffic.first_port << 16 |
		                           x->traffic.last_port);
	return hash;
}

const char *quota_kind_name(enum quota_kind kind)
{
	static const char *const names[QUOTA_KINDS] = { "vips", "endpoints", "ports", "groups" };
	return names[kind];
}

void quota_usage_add_vip(struct quota_usage *usage, const struct vip_config *vip)
{
	const uint64_t of_dips = (uint64_t)vip->n_snat_dips * vip->snat.max_ports_per_dip;
	const uint64_t of_vip = 65536u - vip->snat.first_port;
	usage->n[QUOTA_VIPS]++;
	usage->n[QUOTA_ENDPOINTS] += vip->n_endpoints;
	usage->n[QUOTA_PORTS] += of_dips < of_vip ? of_dips : of_vip;
}
