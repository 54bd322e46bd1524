#include "manager/clients/cli/site/site.h"

#include "common/base/scope.h"
#include "common/io/json/json_reader.h"
#include "common/model/typed_addr.h"
#include "common/model/value_text.h"
#include "manager/audit/object_json.h"

#define ROLE(name, state_dir, identity, tap)                                                                \
	{                                                                                                       \
		name, "ananta-" name, SITE_DIR "/" name ".json", SITE_DIR "/" name "-tls", state_dir, identity, tap \
	}

const struct site_role_info site_roles[JOIN_ROLES] = {
	ROLE("manager", "/var/lib/ananta/manager", IDENTITY_MANAGER, nullptr),
	ROLE("mux", "/var/lib/ananta/mux", IDENTITY_MUX, "mux0"),
	ROLE("agent", SITE_AGENT_DIR "/agent", IDENTITY_AGENT, "host0"),
	[JOIN_GATEWAY] = ROLE("gateway", nullptr, IDENTITY_GATEWAY, nullptr),
};

const char *const site_common_paths[] = { SITE_DIR "/context.json",
	                                      SITE_OPERATOR_DIR,
	                                      SITE_ISSUER_DIR,
	                                      SITE_AUTHORITY_DIR,
	                                      SITE_LOG_DIR,
	                                      SITE_ROTATION_FILE,
	                                      nullptr };

static const char *const stage_names[] = { "absent", "begun", "member", "leaving", "left" };
static const char *const address_fields[] = { "address", "address6" };

const struct ip_prefix *site_address(const struct site *s, bool prefers_ip6)
{
	return &s->addresses[s->addresses[prefers_ip6].is_set ? prefers_ip6 : !prefers_ip6].prefix;
}

struct join_machine site_machine(const struct site *s)
{
	struct join_machine m = { .addr = site_address(s, false)->addr, .gateway_port = s->gateway_port };
	if (s->addresses[0].is_set)
		m.addr6 = s->addresses[1].prefix.addr;
	text_copy(m.name, sizeof m.name, s->name);
	m.is_dedicated = site_is_dedicated(s);
	m.n_prefixes = s->n_prefixes;
	memcpy(m.prefixes, s->prefixes, sizeof m.prefixes);
	return m;
}

const char *site_gateway_url(const struct site *s, char *buf)
{
	const struct join_machine m = site_machine(s);
	return join_gateway_url(&m, buf);
}

static json_t *roles_json(unsigned roles)
{
	json_t *list = json_array();
	SITE_EACH_ROLE (role, roles)
		json_array_append_new(list, json_string(site_roles[role].name));
	return list;
}

json_t *site_summary(const struct site *s)
{
	json_t *document =
		json_pack("{s:s, s:o, s:s}", "name", s->name, "roles", roles_json(s->roles), "interface", s->interface);
	for (int i = 0; i < 2; i++)
		if (s->addresses[i].is_set)
			json_object_set_new(document, address_fields[i], json_string(IP_PREFIX_TEXT(&s->addresses[i].prefix)));
	if (site_is_dedicated(s))
		json_object_set_new(document, "uplinks",
		                    json_pack("[s, s*]", s->uplinks[0], s->uplinks[1][0] != '\0' ? s->uplinks[1] : nullptr));
	if (s->n_prefixes > 0)
		json_object_set_new(document, "prefixes", object_json_of_prefixes(s->prefixes, s->n_prefixes));
	return document;
}

json_t *site_json(const struct site *s)
{
	json_t *document = site_summary(s);
	json_object_update_new(document, json_pack("{s:s, s:b, s:o, s:s*, s:s*}", "stage", stage_names[s->stage], "founder",
	                                           s->is_founder, "pending", roles_json(s->pending), "token_id",
	                                           s->token[0] != '\0' ? s->token : nullptr, "pool",
	                                           s->pool[0] != '\0' ? s->pool : nullptr));
	if (join_roles_have(s->roles, JOIN_GATEWAY))
		json_object_update_new(document, json_pack("{s:i, s:b}", "gateway_port", (int)s->gateway_port, "gateway_listed",
		                                           s->is_gateway_listed));
	if (s->bird_roles != 0)
		json_object_set_new(document, "bird", roles_json(s->bird_roles));
	if (s->are_prefixes_added)
		json_object_set_new(document, "prefixes_added", json_true());
	return document;
}

static unsigned read_roles(struct json_reader *r, const char *field)
{
	unsigned roles = 0;
	const json_t *list = json_reader_array(r, field, true);
	for (size_t i = 0; i < json_array_size(list); i++) {
		const char *name = json_reader_element(r, field, list, i);
		uint32_t one = 0;
		if (name != nullptr && join_roles_parse(name, &one, nullptr) != 0)
			json_reader_fail(r, field, "each must be manager, mux, agent or gateway");
		roles |= one;
	}
	return roles;
}

static void read_addresses(struct json_reader *r, struct site *s)
{
	for (int i = 0; i < 2; i++) {
		char text[IP_PREFIX_TEXT_BYTES] = "";
		struct optional_prefix *a = &s->addresses[i];
		json_reader_string_or(r, address_fields[i], text, sizeof text);
		a->is_set = text[0] != '\0';
		if (a->is_set &&
		    (typed_prefix_parse_any(text, &a->prefix, nullptr) != 0 || ip_addr_is_v4(&a->prefix.addr) != (i == 0)))
			json_reader_fail(r, address_fields[i], "must be an IPv%d address with a prefix length", i == 0 ? 4 : 6);
	}
	if (!s->addresses[0].is_set && !s->addresses[1].is_set)
		json_reader_fail(r, "address", "is missing");
}

static void read_fabric(struct json_reader *r, struct site *s)
{
	struct error err = {};
	const json_t *uplinks = json_reader_array(r, "uplinks", false);
	const json_t *prefixes = json_reader_array(r, "prefixes", false);
	for (size_t i = 0; i < json_array_size(uplinks); i++) {
		const char *name = json_reader_element(r, "uplinks", uplinks, i);
		if (name == nullptr || i >= SITE_UPLINKS_MAX || !text_copy(s->uplinks[i], SITE_INTERFACE_BYTES, name))
			json_reader_fail(r, "uplinks", "must name one or two interfaces");
	}
	for (size_t i = 0; i < json_array_size(prefixes); i++) {
		const char *text = json_reader_element(r, "prefixes", prefixes, i);
		if (text != nullptr && join_prefixes_parse(text, s->prefixes, &s->n_prefixes, &err) != 0)
			json_reader_fail(r, "prefixes", "%s", err.text);
	}
	json_reader_bool_or(r, "prefixes_added", &s->are_prefixes_added);
	if (json_reader_has(r, "bird"))
		s->bird_roles = read_roles(r, "bird");
}

int site_from_json(json_t *document, struct site *ret_site, struct error *err)
{
	struct site s = { .stage = SITE_LEFT };
	struct json_reader r;
	char stage[16] = "";
	json_reader_init(&r, document, "", err);
	json_reader_string(&r, "name", s.name, sizeof s.name);
	json_reader_string(&r, "stage", stage, sizeof stage);
	json_reader_string(&r, "interface", s.interface, sizeof s.interface);
	json_reader_string_or(&r, "pool", s.pool, sizeof s.pool);
	json_reader_bool_or(&r, "founder", &s.is_founder);
	json_reader_string_or(&r, "token_id", s.token, sizeof s.token);
	s.roles = read_roles(&r, "roles");
	s.pending = read_roles(&r, "pending");
	read_addresses(&r, &s);
	read_fabric(&r, &s);
	if (join_roles_have(s.roles, JOIN_GATEWAY)) {
		uint64_t port = SITE_GATEWAY_PORT;
		json_reader_u64_or(&r, "gateway_port", 1, UINT16_MAX, &port);
		json_reader_bool_or(&r, "gateway_listed", &s.is_gateway_listed);
		s.gateway_port = (uint32_t)port;
	}
	while (s.stage != SITE_ABSENT && strcmp(stage, stage_names[s.stage]) != 0)
		s.stage--;
	if (s.stage == SITE_ABSENT)
		json_reader_fail(&r, "stage", "must be begun, member, leaving or left");
	if (!text_is_name(s.name))
		json_reader_fail(&r, "name", "must be 1 to 63 characters from A-Z a-z 0-9 . _ -");
	TRY(json_reader_finish(&r));
	*ret_site = s;
	return 0;
}
