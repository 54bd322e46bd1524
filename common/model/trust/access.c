#include "common/model/trust/access.h"

#include <string.h>

#include "common/model/field_rows.h"

#define ROLE(...) .type = FIELD_NUMBER, AS(__VA_ARGS__), .most = IDENTITY_ROLES - 1, .is_closed = true
#define PATH_CHARS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~/"

static const struct field token_fields[] = {
	{ .type = FIELD_TEXT, AT(access_token, id) },
	{ .type = FIELD_TEXT, AT(access_token, hash) },
	{ NUMBER(access_token, kind), .most = ACCESS_CODE, .is_closed = true },
	{ .type = FIELD_TEXT, AT(access_token, name) },
	{ ROLE("role", access_token, who.role) },
	{ .type = FIELD_TEXT, AS("identity", access_token, who.name) },
	{ ROLE("creator_role", access_token, creator.role) },
	{ .type = FIELD_TEXT, AS("creator", access_token, creator.name) },
	{ .type = FIELD_TEXT, AT(access_token, parent) },
	{ NUMBER(access_token, created_ms) },
	{ NUMBER(access_token, expires_ms) },
	{ NUMBER(access_token, session_ends_ms) },
	{ .type = FIELD_FLAG, AT(access_token, is_read_only) },
	{ .type = FIELD_TEXT, AT(access_token, previous_hash) },
	{ NUMBER(access_token, previous_ends_ms) },
	{ .type = FIELD_TEXT, AT(access_token, person) },
	{ UNKNOWN(access_token) },
};
const struct record access_token_record = { "an access token", RECORD(token_fields) };

static const struct field caller_fields[] = {
	{ .type = FIELD_TEXT, AT(caller, token), .is_required = true },
	{ .type = FIELD_TEXT, AT(caller, name) },
	{ .type = FIELD_TEXT, AT(caller, gateway) },
	{ .type = FIELD_ADDR, AT(caller, client) },
	{ .type = FIELD_TEXT, AT(caller, person) },
};
const struct record caller_record = { "a caller", RECORD(caller_fields) };

static const struct field gateway_fields[] = {
	{ .type = FIELD_TEXT, AT(http_gateway, name) },
	{ .type = FIELD_TEXT, AT(http_gateway, url) },
	{ .type = FIELD_FLAG, AT(http_gateway, is_connected) },
	{ UNKNOWN(http_gateway) },
};
const struct record http_gateway_record = { "a gateway", RECORD(gateway_fields) };

const char *access_kind_name(uint32_t kind)
{
	static const char *const names[] = { "token", "session", "code" };
	return names[kind];
}

// NULL: the text does not begin with it.
static const char *skip(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : nullptr;
}

bool access_is_secret(const char *text)
{
	const char *digits = skip(text, ACCESS_SECRET_PREFIX);
	return digits != nullptr && token_is_hex(digits, ACCESS_SECRET_BYTES - strlen(ACCESS_SECRET_PREFIX));
}

// HOST[:PORT], which it overwrites.
static bool is_authority(char *text)
{
	struct ip_addr addr;
	uint64_t port;
	char *colon = strrchr(text, ':');
	if (colon != nullptr && text_parse_u64(colon + 1, 1, UINT16_MAX, &port))
		*colon = '\0';
	const size_t n = strlen(text);
	if (text[0] != '[' || text[n - 1] != ']')
		return text_is_host_name(text);
	text[n - 1] = '\0';
	return strchr(text, ':') != nullptr && ip_addr_parse(text + 1, &addr, nullptr) == 0;
}

int gateway_url_parse(const char *text, char *ret_url, struct error *err)
{
	char authority[GATEWAY_URL_BYTES];
	size_t n = strlen(text);
	if (n >= GATEWAY_URL_BYTES)
		return error_set(err, ERR_INVALID, "must have at most %d characters", GATEWAY_URL_BYTES - 1);
	const char *rest = skip(text, "https://");
	rest = rest != nullptr ? rest : skip(text, "http://");
	rest = rest != nullptr ? rest : "";
	const char *path = rest + strcspn(rest, "/");
	text_format(authority, sizeof authority, "%.*s", (int)(path - rest), rest);
	if (!is_authority(authority) || path[strspn(path, PATH_CHARS)] != '\0')
		return error_set(err, ERR_INVALID, "must be like https://lb.example.org:8443, got \"%.80s\"", text);
	while (text[n - 1] == '/')
		n--;
	text_format(ret_url, GATEWAY_URL_BYTES, "%.*s", (int)n, text);
	return 0;
}
