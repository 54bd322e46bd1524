#include "common/model/identity.h"

#include <string.h>

#include "common/base/hash.h"

static const char *const role_names[IDENTITY_ROLES] = { "none",   "manager", "mux",    "agent",  "operator",
	                                                    "viewer", "placer",  "tenant", "gateway" };

const char *identity_role_name(enum identity_role role)
{
	return role_names[role];
}

enum identity_role identity_role_parse(const char *text, size_t n)
{
	for (int role = IDENTITY_MANAGER; role < IDENTITY_ROLES; role++)
		if (strlen(role_names[role]) == n && memcmp(role_names[role], text, n) == 0)
			return (enum identity_role)role;
	return IDENTITY_NONE;
}

int identity_parse(const char *text, struct identity *ret_identity, struct error *err)
{
	const char *slash = strchr(text, '/');
	struct identity identity = { 0 };
	if (slash != NULL)
		identity.role = identity_role_parse(text, (size_t)(slash - text));
	if (identity.role == IDENTITY_NONE)
		return error_set(
			err, ERR_INVALID,
			"must be ROLE/NAME with a role of manager, mux, agent, gateway, operator, viewer, placer or tenant, "
			"like mux/mux1; got \"%.80s\"",
			text);
	uint64_t id;
	if (!text_is_name(slash + 1) || !text_copy(identity.name, sizeof identity.name, slash + 1))
		return error_set(err, ERR_INVALID, "\"%.80s\": a name is 1 to %d characters from A-Z a-z 0-9 . _ -", slash + 1,
		                 NAME_BYTES - 1);
	if (identity.role == IDENTITY_MANAGER && !text_parse_u64(identity.name, 1, INT64_MAX, &id))
		return error_set(err, ERR_INVALID,
		                 "a manager's name is its number (the \"id\" of its configuration), got \"%s\"", identity.name);
	*ret_identity = identity;
	return 0;
}

bool identity_parse_uri(const char *bytes, size_t n, struct identity *ret_identity)
{
	const char *scheme =
		n > strlen(IDENTITY_SCHEME) && bytes[strlen(IDENTITY_SCHEME)] == '/' ? IDENTITY_SCHEME "//" : IDENTITY_SCHEME;
	size_t n_scheme = strlen(scheme);
	char text[IDENTITY_TEXT_BYTES] = "";
	if (n <= n_scheme || n - n_scheme >= sizeof text || memcmp(bytes, scheme, n_scheme) != 0)
		return false;
	memcpy(text, bytes + n_scheme, n - n_scheme);
	return strlen(text) == n - n_scheme && identity_parse(text, ret_identity, NULL) == 0;
}

const char *identity_format(const struct identity *identity, char *buf)
{
	(void)text_format(buf, IDENTITY_TEXT_BYTES, "%s/%s", identity_role_name(identity->role), identity->name);
	return buf;
}

bool identity_equal(const struct identity *a, const struct identity *b)
{
	return a->role == b->role && strcmp(a->name, b->name) == 0;
}

struct ip_addr identity_id(const struct identity *identity)
{
	struct ip_addr id;
	for (uint64_t half = 0; half < 2; half++)
		store64(id.bytes + 8 * half, hash_bytes(identity->name, strlen(identity->name), half));
	id.bytes[0] = 0xff; // no address of a machine
	id.bytes[1] = (uint8_t)identity->role;
	return id;
}

int identity_check_id(const struct identity *identity, const struct ip_addr *id, struct error *err)
{
	char text[IDENTITY_TEXT_BYTES];
	struct identity parsed;
	const struct ip_addr right = identity_id(identity);
	if (identity_parse(identity_format(identity, text), &parsed, err) != 0)
		return ERR_INVALID;
	return ip_addr_equal(&right, id) ? 0 : error_set(err, ERR_INVALID, "id: does not match %s", text);
}
