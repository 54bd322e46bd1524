#include "manager/clients/cli/site/configs.h"

enum { FLOWS_PER_MB = 256, FLOWS_LEAST = 1 << 16, FLOWS_MOST = 1 << 20 };

struct manager_info configs_replica(const struct site *s, uint64_t id, bool prefers_ip6)
{
	struct manager_info replica = { .id = id };
	ip_endpoint_format(&site_address(s, prefers_ip6)->addr, SITE_API_PORT, replica.api);
	ip_endpoint_format(&site_address(s, prefers_ip6)->addr, SITE_RAFT_PORT, replica.raft);
	return replica;
}

json_t *configs_manager(uint64_t id, const struct manager_info *cluster, uint32_t n, const struct issuer *issuer)
{
	const struct site_role_info *info = &site_roles[JOIN_MANAGER];
	json_t *list = json_array();
	for (const struct manager_info *r = cluster; r < cluster + n; r++)
		json_array_append_new(list,
		                      json_pack("{s:I, s:s, s:s}", "id", (json_int_t)r->id, "api", r->api, "raft", r->raft));
	json_t *renewal = json_pack("{s:s, s:b}", "dir", SITE_ISSUER_DIR, "share", true);
	json_object_set_new(renewal, "life_s", json_integer(issuer->life_s));
	json_object_set_new(renewal, "grace_s", json_integer(issuer->grace_s));
	return json_pack("{s:I, s:s, s:o, s:s, s:o, s:{s:s}}", "id", (json_int_t)id, "data_dir", info->state_dir, "cluster",
	                 list, "tls", info->tls_dir, "issuer", renewal, "audit", "file", SITE_AUDIT_FILE);
}

json_t *configs_gateway(const struct site *s, json_t *managers)
{
	char listen[IP_ENDPOINT_TEXT_BYTES];
	ip_endpoint_format(&site_address(s, s->is_gateway_on_ip6)->addr, (uint16_t)s->gateway_port, listen);
	return json_pack("{s:o, s:s, s:s, s:s}", "managers", managers, "tls", site_roles[JOIN_GATEWAY].tls_dir, "listen",
	                 listen, "url", SITE_GATEWAY_URL_TEXT(s));
}

// The flow table lies in /run, which Debian limits to a tenth of the memory.
static uint32_t count_flows(uint64_t memory_mb)
{
	uint32_t n = FLOWS_MOST;
	while (n > FLOWS_LEAST && n > memory_mb * FLOWS_PER_MB)
		n /= 2;
	return n;
}

json_t *configs_node(const struct site *s, enum join_role role, json_t *managers, uint64_t memory_mb)
{
	char text[2][IP_PREFIX_TEXT_BYTES];
	const bool has_both = s->addresses[0].is_set && s->addresses[1].is_set;
	json_t *config = json_pack("{s:s, s:s, s:s*, s:{s:s, s:b}, s:o, s:s, s:s}", "name", s->name, "address",
	                           ip_prefix_format(site_address(s, false), text[0]), "address6",
	                           has_both ? ip_prefix_format(site_address(s, true), text[1]) : nullptr, "uplink",
	                           "interface", s->interface, "shared", true, "managers", managers, "tls",
	                           site_roles[role].tls_dir, "state_dir", site_roles[role].state_dir);
	if (site_is_dedicated(s)) // fabric_config names the NICs
		json_object_update_new(config,
		                       json_pack("{s:{s:s}, s:s}", "uplink", "driver", "auto", "tap", site_roles[role].tap));
	if (role == JOIN_AGENT) {
		json_object_set_new(config, "local_socket", json_string(SITE_AGENT_SOCKET));
		json_object_set_new(config, "max_flows", json_integer(count_flows(memory_mb)));
	}
	return config;
}
