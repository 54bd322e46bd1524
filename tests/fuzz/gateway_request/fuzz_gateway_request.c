// Any request, from its target and header fields to its token and arguments. The input has a line for each part, and then the body.
#include <arpa/inet.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/base/unicode.h"
#include "common/model/objects/vip_version.h"
#include "common/tls/person.h"
#include "manager/clients/api/table/operations.h"
#include "manager/clients/gateway/request/arguments.h"
#include "manager/clients/gateway/request/proxies.h"
#include "manager/clients/gateway/request/route.h"
#include "manager/clients/gateway/request/sender.h"
#include "manager/clients/gateway/request/sign_on.h"

enum {
	METHOD,
	TARGET,
	IF_MATCH,
	IF_NONE_MATCH,
	TYPE,
	AUTHORIZATION,
	COOKIE,
	HOST,
	ORIGIN,
	SITE,
	FORWARDED_FOR,
	USER,
	GROUPS,
	PARTS
};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_problem(const struct problem *p)
{
	struct reply reply = reply_from_problem(p);
	CHECK(reply.status / 100 == 4 && reply.body != NULL);
	reply_fini(&reply);
}

static void read_sender(char *const *parts)
{
	const struct sender s = { .url = "https://lb/ananta",
		                      .has_tls = true,
		                      .authorization = parts[AUTHORIZATION],
		                      .cookie = parts[COOKIE],
		                      .host = parts[HOST],
		                      .origin = parts[ORIGIN],
		                      .fetch_site = parts[SITE] };
	char token[SENDER_TOKEN_BYTES];
	struct problem p;
	if (sender_read_token(&s, token, &p))
		CHECK(token[0] != '\0' && (s.authorization != NULL || s.origin != NULL || s.fetch_site != NULL));
	else
		check_problem(&p);
}

static void read_client(const char *forwarded_for)
{
	const struct ip_addr peer = ip_addr_from_v4(htonl(0x0a000001));
	const struct proxies trusted = { 1, { { ip_addr_from_v4(htonl(0x0a000000)), 8 } } };
	const struct ip_addr client = proxies_find_client(&(struct proxies){ 0 }, &peer, forwarded_for);
	CHECK(ip_addr_equal(&client, &peer));
	(void)proxies_find_client(&trusted, &peer, forwarded_for);
}

static void read_claim(char *const *parts)
{
	static const struct sign_on_config config = { .groups_separator = ",",
		                                          .n_rules = 1,
		                                          .rules = { { "a", IDENTITY_VIEWER } } };
	struct sign_on_claim claim = { .config = &config, .proxy_secret = "secret" };
	struct problem p;
	char shown[PERSON_SHOWN_BYTES];
	char escaped[UNICODE_ESCAPED_BYTES(PERSON_SHOWN_BYTES)];
	if (parts[USER] != NULL && strlen(parts[USER]) < AUTHOR_BYTES) { // as if the managers had stored it
		CHECK(strcmp(unicode_escape(person_format(parts[USER], shown), escaped, sizeof escaped), shown) == 0);
		(void)person_format_author(parts[USER], AUTHOR_BYTES, shown);
	}
	if (sign_on_find_proxy_secret(NULL, parts[AUTHORIZATION], claim.proxy_secret))
		CHECK(claim.proxy_secret[0] == '\0' || access_is_secret(claim.proxy_secret));
	if (sign_on_read_claim(&claim, parts[USER], parts[GROUPS], 0, &p))
		CHECK(text_is_name(claim.name) && access_is_secret(claim.secret) && strchr(claim.person, '\n') == NULL);
	else
		check_problem(&p);
}

static void read_arguments(char *const *parts, struct span rest)
{
	const struct span path = http_target_path(parts[TARGET]);
	const struct operation *op = route_lookup(api_areas, parts[METHOD], path);
	struct api_call call = { 0 };
	struct http_body *body = NULL;
	struct problem p = { 0 };
	bool needs_etag;
	bool is_yaml;
	if (op == NULL)
		return;
	for (char name[VIP_NAME_BYTES] = ""; route_next_vip_name(api_areas, op->method, path, name);)
		CHECK(vip_name_is_valid(name) && strchr(name, '/') != NULL);
	if (parts[USER] != NULL && vip_name_is_valid(parts[USER]))
		(void)route_may_come_from(api_areas, op->method, path, parts[USER]);
	json_t *args = json_object();
	CHECK(http_body_append(&body, rest.at, rest.n));
	if (arguments_read_path(op, path, args, &p) &&
	    arguments_read_query(op, http_target_query(parts[TARGET]), args, &p) &&
	    arguments_read_conditions(op, parts[IF_MATCH], parts[IF_NONE_MATCH], args, &needs_etag, &p) &&
	    arguments_read_format(parts[TYPE], NULL, &is_yaml, &p) && arguments_read_body(op, body, is_yaml, args, &p) &&
	    operation_check(op, args, &call.err) != 0 && api_bad_request(&call) != 0)
		problem_from_call(&p, &call);
	if (p.status != 0)
		check_problem(&p);
	http_body_unref(body);
	json_decref(args);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct span rest = { size > 0 ? (const char *)data : "", size };
	char *parts[PARTS];
	for (int i = 0; i < PARTS; i++) {
		const struct span line = span_cut(&rest, '\n');
		parts[i] = line.n > 0 ? strndup(line.at, line.n) : NULL;
	}
	(void)http_accepts(parts[TYPE], "gzip");
	(void)http_etag_matches(parts[IF_NONE_MATCH], "1");
	read_client(parts[FORWARDED_FOR]);
	read_sender(parts);
	read_claim(parts);
	if (parts[METHOD] != NULL && parts[TARGET] != NULL)
		read_arguments(parts, rest);
	for (int i = 0; i < PARTS; i++)
		memory_free(parts[i]);
	return 0;
}
