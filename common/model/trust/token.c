#include "common/model/trust/token.h"

#include <string.h>

#include "common/base/list_reader.h"
#include "common/base/siphash.h"
#include "common/model/field_rows.h"
#include "common/model/typed_addr.h"
#include "common/model/value_text.h"

static const struct field token_fields[] = {
	{ .type = FIELD_TEXT, AT(token, id) },
	{ .type = FIELD_TEXT, AT(token, hash) },
	{ NUMBER(token, roles) },
	{ NUMBER(token, max_uses) },
	{ NUMBER(token, ttl_s) },
	{ .type = FIELD_FLAG, AT(token, is_revoked) },
	{ .type = FIELD_TEXT, AT(token, pin) },
	{ .type = FIELD_TEXT, AT(token, creator) },
	{ NUMBER(token, n_uses) },
	{ NUMBER(token, created_ms) },
	{ NUMBER(token, expires_ms) },
	{ .type = FIELD_TEXT, AT(token, tenant) },
	{ .type = FIELD_TEXT, AT(token, replaces) },
	{ .type = FIELD_ADDR, AS("replaced_address", token, replaced_addr) },
	{ .type = FIELD_ADDR, AS("replaced_address6", token, replaced_addr6) },
	{ .type = FIELD_TEXT, AT(token, parent) },
	{ LIST(FIELD_ARRAY, token, prefixes), .most = LIMIT_JOIN_PREFIXES, .record = &prefix_record },
	{ LIST(FIELD_ARRAY, token, replaced_prefixes), .most = LIMIT_VM_PREFIXES, .record = &prefix_record },
	{ UNKNOWN(token) },
};
const struct record token_record = { "a token", RECORD(token_fields) };

static const struct field machine_fields[] = {
	{ .type = FIELD_TEXT, AT(join_machine, name) },
	{ .type = FIELD_ADDR, AS("address", join_machine, addr) },
	{ .type = FIELD_ADDR, AS("address6", join_machine, addr6) },
	{ .type = FIELD_TEXT, AT(join_machine, api) },
	{ .type = FIELD_TEXT, AT(join_machine, raft) },
	{ NUMBER(join_machine, gateway_port) },
	{ .type = FIELD_FLAG, AT(join_machine, is_dedicated) },
	{ LIST(FIELD_ARRAY, join_machine, prefixes), .most = LIMIT_JOIN_PREFIXES, .record = &prefix_record },
};
const struct record join_machine_record = { "a machine", RECORD(machine_fields) };

static const struct field join_fields[] = {
	{ .type = FIELD_BLOCK, AT(join, machine), .record = &join_machine_record, .is_required = true },
	{ .type = FIELD_TEXT, AT(join, token) },
	{ NUMBER(join, roles) },
	{ .type = FIELD_FLAG, AT(join, insists) },
	{ .type = FIELD_FLAG, AT(join, is_member) },
	{ .type = FIELD_TEXT, AS("manager_key", join, keys[JOIN_MANAGER]) },
	{ .type = FIELD_TEXT, AS("mux_key", join, keys[JOIN_MUX]) },
	{ .type = FIELD_TEXT, AS("agent_key", join, keys[JOIN_AGENT]) },
	{ .type = FIELD_TEXT, AS("mux_certificate", join, certificates[JOIN_MUX]) },
	{ .type = FIELD_TEXT, AS("agent_certificate", join, certificates[JOIN_AGENT]) },
	{ NUMBER(join, manager_id) },
	{ NUMBER(join, joined_ms) },
	{ .type = FIELD_TEXT, AT(join, tenant) },
	{ .type = FIELD_FLAG, AT(join, is_at_address) },
	{ .type = FIELD_FLAG, AT(join, is_at_address6) },
	{ .type = FIELD_TEXT, AS("gateway_key", join, keys[JOIN_GATEWAY]) },
	{ .type = FIELD_TEXT, AS("gateway_certificate", join, certificates[JOIN_GATEWAY]) },
	{ UNKNOWN(join) },
};
const struct record join_record = { "a join", RECORD(join_fields) };

static const enum identity_role identity_roles[JOIN_ROLES] = { IDENTITY_MANAGER, IDENTITY_MUX,
	                                                           IDENTITY_AGENT, [JOIN_GATEWAY] = IDENTITY_GATEWAY };

const char *join_role_name(enum join_role role)
{
	return identity_role_name(identity_roles[role]);
}

int join_roles_parse(const char *text, uint32_t *ret_roles, struct error *err)
{
	uint32_t roles = 0;
	bool is_valid = list_check_complete(text, nullptr) == 0;
	for (struct list_reader l = { .rest = text }; is_valid && list_next(&l);) {
		unsigned role = 0;
		while (role < JOIN_ROLES && strcasecmp(join_role_name(role), l.item) != 0)
			role++;
		is_valid = join_roles_have(JOIN_ALL_ROLES, role);
		roles |= 1u << role;
	}
	if (!is_valid)
		return error_set(err, ERR_INVALID,
		                 "must be manager, mux, agent or gateway, or several with commas, got \"%.40s\"", text);
	*ret_roles = roles;
	return 0;
}

const char *join_roles_format(uint32_t roles, char *buf)
{
	text_copy(buf, JOIN_ROLES_TEXT_BYTES, (roles & JOIN_AS_TENANT) != 0 ? "tenant" : "");
	for (unsigned role = 0; role < JOIN_ROLES; role++) {
		const size_t n = strlen(buf);
		if (join_roles_have(roles, role))
			text_format(buf + n, JOIN_ROLES_TEXT_BYTES - n, "%s%s", n > 0 ? "," : "", join_role_name(role));
	}
	return buf;
}

const char *token_state_name(const struct token *t, uint64_t now_ms)
{
	if (t->is_revoked)
		return "revoked";
	if (t->n_uses >= t->max_uses)
		return "used";
	return now_ms >= t->expires_ms ? "expired" : "active";
}

bool token_is_hex(const char *text, size_t size)
{
	return strspn(text, "0123456789abcdef") == size - 1 && text[size - 1] == '\0';
}

int token_check_tenant(const char *tenant, struct error *err)
{
	if (text_is_name(tenant) && strlen(tenant) <= LIMIT_TOKEN_TENANT && strchr(tenant, '.') == nullptr)
		return 0;
	return error_set(err, ERR_INVALID,
	                 "must be 1 to %d characters from A-Z a-z 0-9 _ -, and begin with a letter or digit",
	                 LIMIT_TOKEN_TENANT);
}

void join_name_format(const char *tenant, const char *name, char *buf)
{
	enum { HASH_BYTES = sizeof "-0123456789" };
	static const uint8_t key[SIPHASH_KEY_BYTES];
	if (!text_format(buf, NAME_BYTES, "%s.%s", tenant, name))
		text_format(buf + NAME_BYTES - HASH_BYTES, HASH_BYTES, "-%010llx",
		            (unsigned long long)(siphash24(key, name, strlen(name)) >> 24));
}

bool join_name_is_of(const char *tenant, const char *name)
{
	const size_t n = strlen(tenant);
	return strncmp(name, tenant, n) == 0 && name[n] == '.' && name[n + 1] != '\0';
}

int join_prefixes_check(const struct ip_prefix *prefixes, uint32_t n, struct error *err)
{
	char text[2][IP_PREFIX_TEXT_BYTES];
	for (const struct ip_prefix *p = prefixes; p < prefixes + n; p++) {
		ip_prefix_format(p, text[0]);
		if (p->bits == 0 || !ip_addr_is_usable(&p->addr))
			return error_set(err, ERR_INVALID, "%s cannot hold the addresses of VMs", text[0]);
		if (!ip_prefix_is_clean(p))
			return error_set(err, ERR_INVALID, "%s has host bits set", text[0]);
		for (const struct ip_prefix *earlier = prefixes; earlier < p; earlier++)
			if (ip_prefix_overlaps(earlier, p))
				return error_set(err, ERR_INVALID, "%s overlaps %s", text[0], ip_prefix_format(earlier, text[1]));
	}
	return 0;
}

int join_prefixes_parse(const char *list, struct ip_prefix *prefixes, uint32_t *n, struct error *err)
{
	if (list_check_complete(list, err) != 0)
		return ERR_INVALID;
	for (struct list_reader l = { .rest = list }; list_next(&l); (*n)++) {
		if (*n == LIMIT_JOIN_PREFIXES)
			return error_set(err, ERR_INVALID, "takes at most %d prefixes", LIMIT_JOIN_PREFIXES);
		if (typed_prefix_parse(l.item, &prefixes[*n], err) != 0)
			return ERR_INVALID;
	}
	return join_prefixes_check(prefixes, *n, err);
}

const char *join_gateway_url(const struct join_machine *m, char *buf)
{
	text_format(buf, JOIN_GATEWAY_TEXT_BYTES, "https://%s", IP_ENDPOINT_TEXT(&m->addr, (uint16_t)m->gateway_port));
	if (m->gateway_port == 443) // browsers omit it from their origin
		*strrchr(buf, ':') = '\0';
	return buf;
}

const char *join_gateway_names(const struct join_machine *m, char *buf)
{
	char text[2][IP_ADDR_TEXT_BYTES];
	const bool has_both = !ip_addr_is_unspecified(&m->addr6);
	text_format(buf, JOIN_GATEWAY_TEXT_BYTES, "%s%s%s", ip_addr_format(&m->addr, text[0]), has_both ? "," : "",
	            has_both ? ip_addr_format(&m->addr6, text[1]) : "");
	return buf;
}

struct identity join_identity(const struct join *j, enum join_role role)
{
	struct identity who = { .role = identity_roles[role] };
	if (role == JOIN_MANAGER)
		text_format(who.name, sizeof who.name, "%llu", (unsigned long long)j->manager_id);
	else
		text_copy(who.name, sizeof who.name, j->machine.name);
	return who;
}
