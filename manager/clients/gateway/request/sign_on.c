#include "manager/clients/gateway/request/sign_on.h"

#include <ctype.h>
#include <inttypes.h>

#include "common/tls/person.h"
#include "common/tls/base64.h"
#include "common/tls/token_text.h"
#include "manager/clients/http/syntax.h"

enum { BASIC_BYTES = 1024, NAME_READABLE_BYTES = 24, NAME_HASH_DIGITS = 8 };

// ---- the configuration ----

static void read_rule(struct json_reader *r, char separator, struct sign_on_rule *rule)
{
	char role[NAME_BYTES] = "";
	json_reader_string(r, "group", rule->group, sizeof rule->group);
	json_reader_string(r, "role", role, sizeof role);
	json_reader_string_or(r, "tenant", rule->tenant, sizeof rule->tenant);
	json_reader_bool_or(r, "read_only", &rule->is_read_only);
	rule->role = identity_role_parse(role, strlen(role));
	if (!http_is_list_item(rule->group, separator))
		json_reader_fail(r, "group", "must not be empty, have the separator \"%c\", or begin or end with a space",
		                 separator);
	else if (rule->role != IDENTITY_OPERATOR && rule->role != IDENTITY_VIEWER && rule->role != IDENTITY_TENANT)
		json_reader_fail(r, "role", "must be operator, viewer or tenant");
	else if (rule->role == IDENTITY_TENANT && !text_is_name(rule->tenant))
		json_reader_fail(r, "tenant", "must be the name of a tenant, since the role is tenant");
	else if (rule->role != IDENTITY_TENANT && (rule->tenant[0] != '\0' || rule->is_read_only))
		json_reader_fail(r, rule->is_read_only ? "read_only" : "tenant", "belongs only to the role tenant");
}

static void read_rules(struct json_reader *r, struct sign_on_config *config)
{
	const json_t *list = json_reader_array(r, "groups", true);
	if (json_array_size(list) == 0 || json_array_size(list) > SIGN_ON_RULES_MAX)
		json_reader_fail(r, "groups", "must have 1 to %d entries", SIGN_ON_RULES_MAX);
	for (uint32_t i = 0; i < json_array_size(list) && r->err->code == 0; i++) {
		char path[JSON_PATH_BYTES];
		struct json_reader entry;
		json_reader_init(&entry, json_array_get(list, i), json_reader_path(r, "groups", (int)i, path), r->err);
		read_rule(&entry, config->groups_separator[0], &config->rules[i]);
		config->n_rules += json_reader_finish(&entry) == 0;
	}
}

static void read_name(struct json_reader *r, const char *field, const char *otherwise, char ret_name[NAME_BYTES])
{
	text_copy(ret_name, NAME_BYTES, otherwise);
	json_reader_string_or(r, field, ret_name, NAME_BYTES);
	if (!text_is_name(ret_name))
		json_reader_fail(r, field, "must be a name like \"%s\"", otherwise);
}

// Only one character is the separator, so that no other character can split a group's name. authentik always sends a
// bar.
static void read_separator(struct json_reader *r, struct sign_on_config *config)
{
	char *separator = config->groups_separator;
	separator[0] = strcasecmp(config->groups_header, "X-authentik-groups") == 0 ? '|' : ',';
	json_reader_string_or(r, "groups_separator", separator, sizeof config->groups_separator);
	if (strlen(separator) != 1 || (separator[0] != ',' && separator[0] != '|' && separator[0] != ';'))
		json_reader_fail(r, "groups_separator", "must be \",\", \"|\" or \";\"");
}

void sign_on_config_read(struct json_reader *outer, struct sign_on_config *config)
{
	struct json_reader r;
	json_t *object = json_reader_object(outer, "sign_on", false);
	if (object == nullptr)
		return;
	json_reader_init(&r, object, "sign_on.", outer->err);
	config->proxy.role = IDENTITY_OPERATOR;
	read_name(&r, "token_name", "sign-on", config->proxy.name);
	read_name(&r, "user_header", "X-Forwarded-User", config->user_header);
	read_name(&r, "groups_header", "X-Forwarded-Groups", config->groups_header);
	read_separator(&r, config);
	json_reader_string_or(&r, "sign_out_url", config->sign_out_url, sizeof config->sign_out_url);
	const char *url = config->sign_out_url;
	if (url[0] != '\0' && url[0] != '/' && strncmp(url, "https://", 8) != 0 && strncmp(url, "http://", 7) != 0)
		json_reader_fail(&r, "sign_out_url", "must begin with / or https://");
	read_rules(&r, config);
	const int code = json_reader_finish(&r);
	(void)code; // `outer` has it, too
}

// ---- requests ----

// Returns NULL if the field has another scheme, or is malformed.
static const char *find_basic_password(const char *authorization, char buf[BASIC_BYTES])
{
	struct span rest = span_of(authorization);
	if (!span_equals_any_case(span_cut(&rest, ' '), "Basic") || !span_copy(rest, buf, BASIC_BYTES) ||
	    !base64_decode(buf))
		return nullptr;
	const char *colon = strrchr(buf, ':');
	return colon != nullptr ? colon + 1 : nullptr;
}

bool sign_on_find_proxy_secret(const char *token_header, const char *authorization,
                               char ret_secret[ACCESS_SECRET_BYTES])
{
	char decoded[BASIC_BYTES];
	const char *secret = token_header;
	if (secret == nullptr) {
		secret = find_basic_password(authorization, decoded);
		if (secret == nullptr || strncmp(secret, ACCESS_SECRET_PREFIX, strlen(ACCESS_SECRET_PREFIX)) != 0)
			return false;
	}
	text_copy(ret_secret, ACCESS_SECRET_BYTES, access_is_secret(secret) ? secret : "");
	return true;
}

// Makes a name such as "alice-ff8d9819". The hash keeps people apart from each other, and from the holders of
// certificates.
static void format_name(const char *person, char ret_name[NAME_BYTES])
{
	char hash[FINGERPRINT_BYTES];
	size_t n = 0;
	for (const char *at = person; *at != '\0' && *at != '@' && n < NAME_READABLE_BYTES; at++)
		if (isalnum((unsigned char)*at) || (n > 0 && strchr("._-", *at) != nullptr))
			ret_name[n++] = *at;
	token_secret_hash(person, hash);
	text_format(ret_name + n, NAME_BYTES - n, "%s%.*s", n > 0 ? "-" : "", NAME_HASH_DIGITS, hash);
}

// No part contains a line break, so different claims have different texts. The secret comes last, so that a hash
// cannot be extended to that of another claim.
static void derive_secret(struct sign_on_claim *c, uint64_t now_s)
{
	char text[512];
	char hash[FINGERPRINT_BYTES];
	text_format(text, sizeof text, "sign-on\n%s\n%s\n%s\n%s\n%d\n%" PRIu64 "\n%s", c->config->proxy.name, c->person,
	            identity_role_name(c->rule->role), c->rule->tenant, c->rule->is_read_only, now_s / SIGN_ON_PERIOD_S,
	            c->proxy_secret);
	token_secret_hash(text, hash);
	text_format(c->secret, sizeof c->secret, ACCESS_SECRET_PREFIX "%.*s",
	            (int)(ACCESS_SECRET_BYTES - sizeof ACCESS_SECRET_PREFIX), hash);
}

static const struct sign_on_rule *find_rule(const struct sign_on_config *config, const char *groups)
{
	for (uint32_t i = 0; i < config->n_rules; i++)
		if (http_list_has(groups, config->groups_separator[0], config->rules[i].group))
			return &config->rules[i];
	return nullptr;
}

static bool refuse_sign_on(struct problem *p, unsigned status, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

static bool refuse_sign_on(struct problem *p, unsigned status, const char *format, ...)
{
	char text[ERROR_TEXT_BYTES];
	va_list args;
	va_start(args, format);
	text_vformat(text, sizeof text, format, args);
	va_end(args);
	return problem_set_field(p, status, "sign_on", text);
}

bool sign_on_read_claim(struct sign_on_claim *claim, const char *user, const char *groups, uint64_t now_s,
                        struct problem *p)
{
	const struct sign_on_config *config = claim->config;
	if (claim->proxy_secret[0] == '\0')
		return refuse_sign_on(p, 401, "the proxy's token is mistyped or cut");
	// A second line of the field, which a caller may have sent, shows as a comma.
	if (user == nullptr || !http_is_list_item(user, ',') || !person_encode(user, claim->person))
		return refuse_sign_on(
			p, 401, "the proxy must name one user in %s, with at most %d characters of ASCII or %d bytes of UTF-8",
			config->user_header, ACCESS_PERSON_BYTES - 1, PERSON_NAME_MAX_BYTES);
	claim->rule = find_rule(config, groups);
	if (claim->rule == nullptr)
		return refuse_sign_on(p, 403, "%s is in no group that has a role here; the proxy reports %s%.200s",
		                      PERSON_TEXT(claim->person), groups != nullptr ? "the groups " : "no ",
		                      groups != nullptr ? groups : config->groups_header);
	format_name(claim->person, claim->name);
	derive_secret(claim, now_s);
	return true;
}
