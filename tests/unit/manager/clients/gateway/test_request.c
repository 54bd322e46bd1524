// From the parts of a request to an operation's arguments, from its failure to a problem, and the gateway's configuration.
#include "tests/support/suite.h"

#include "manager/clients/api/names/vip_find.h"
#include "manager/clients/api/table/operations.h"
#include "manager/clients/gateway/config.h"
#include "manager/clients/gateway/request/arguments.h"
#include "manager/clients/gateway/request/route.h"
#include "manager/clients/gateway/request/sender.h"

#define EACH(i, rows) for (size_t i = 0; i < sizeof(rows) / sizeof *(rows); i++)

START_TEST(each_row_is_found_by_its_path_and_has_its_placeholders_as_arguments)
{
	char allow[ROUTE_ALLOW_BYTES];
	for (const struct api_area *const *area = api_areas; *area != NULL; area++) {
		for (const struct operation *op = (*area)->operations; op->name != NULL; op++) {
			json_t *args = json_object();
			ck_assert_msg(route_lookup(api_areas, op->method, span_of(op->path)) == op, "%s", op->name);
			ck_assert(arguments_read_path(op, span_of(op->path), args, &(struct problem){ 0 }));
			ck_assert_msg(!op->is_shared || strcmp(op->method, "GET") == 0, "%s", op->name);
			json_decref(args);
		}
	}
	ck_assert_str_eq(route_allow(api_areas, span_of("/v1/vips/a"), allow), "GET, HEAD, PUT, PATCH, DELETE");
	ck_assert_str_eq(route_allow(api_areas, span_of("/v1/vips/"), allow), "");
	ck_assert_str_eq(route_allow(api_areas, span_of("/v1/vips//status"), allow), "");
}
END_TEST

START_TEST(a_request_gives_its_arguments_or_names_its_fault)
{
	const struct operation op = { .method = "PUT",
		                          .path = "/a/{name}",
		                          .arguments = ARGUMENTS(
									  ARG("name", ARG_TEXT, IN_PATH, ""), ARG("q", ARG_TEXT, IN_QUERY, ""),
									  ARG("size", ARG_NUMBER, IN_BODY, ""), ARG_DRY_RUN, ARG_WAIT, ARG_IF_VERSION) };
	static const char *const rows[][5] = {
		// want, target, body, If-Match, If-None-Match
		{ "{\"name\":\"b+/@\",\"q\":\"c d=\"}", "http://lb/a/b+%2f%40?&q=c+d=", "" },
		{ "\"dry_run\":true,\"wait\":5}", "/a/b?dry_run&wait=5", "" },
		{ "\"dry_run\":false}", "/a/b?dry_run=False", "" },
		{ "\"if_version\":7,\"size\":1}", "/a/b", "\xef\xbb\xbf{\"name\": \"b\", \"size\": 1}", "\"7\"" },
		{ "\"if_version\":0}", "/a/b", "", NULL, "*" },
		{ "400 dryrun: unknown query parameter; this operation takes q, dry_run, wait", "/a/b?dryrun=1", "" },
		{ "400 dry_run: is given twice", "/a/b?dry_run=1&dry_run=0", "" },
		{ "400 dry_run: belongs in the query", "/a/b", "{\"dry_run\": true}" },
		{ "400 size: belongs in the body", "/a/b?size=1", "" },
		{ "400 name: belongs in the path", "/a/b", "{\"name\": \"c\"}" },
		{ "400 name: must be percent", "/a/b%00c", "" },
		{ "400 name: must be percent", "/a/b%4", "" },
		{ "400 q: must be percent", "/a/b?q=%ff", "" },
		{ "400 the body cannot be read: line 1", "/a/b", "{\"size\": 1, \"size\": 2}" },
		{ "400 the body must be an object", "/a/b", "[]" },
		{ "\"if_version\":7}", "/a/b", "", "W/\"7\"" },
		{ "\"if_version\":7}", "/a/b", "", "\"7-gzip\"" },
		{ "\"if_version\":7}", "/a/b", "", "W/\"7--br\"" },
		{ "412 If-Match", "/a/b", "", "\"7-8\"" },
		{ "{\"name\":\"b/../c/\",\"q\":\"~\"}", "/a/b~..%7Ec~?q=~", "" },
		{ "412 If-Match", "/a/b", "", "" },
		{ "400 If-None-Match", "/a/b", "", NULL, "\"7\"" },
	};
	EACH(i, rows)
	{
		const char *const *row = rows[i];
		const struct http_body body = { .bytes = (char *)row[2], .n = strlen(row[2]) };
		json_t *args = json_object();
		struct problem p;
		char got[1024] = "";
		if (arguments_read_path(&op, http_target_path(row[1]), args, &p) &&
		    arguments_read_query(&op, http_target_query(row[1]), args, &p) &&
		    arguments_read_conditions(&op, row[3], row[4], args, &(bool){ false }, &p) &&
		    arguments_read_body(&op, &body, false, args, &p))
			json_dumpb(args, got, sizeof got - 1, JSON_COMPACT);
		else
			(void)text_format(got, sizeof got, "%u %s", p.status, p.err.text);
		ck_assert_msg(strstr(got, row[0]) != NULL, "%s: %s", row[0], got);
		json_decref(args);
	}
}
END_TEST

START_TEST(a_cookie_counts_only_from_the_own_origin)
{
	static const struct {
		const char *origin;
		const char *site;
		bool may_read;
		bool may_change;
	} rows[] = {
		{ "https://inner:8443", "same-origin", true, true },
		{ "https://lb.example.com", NULL, true, true },
		{ NULL, NULL, true, false },
		{ NULL, "none", true, false },
		{ NULL, "same-site", false, false },
		{ "https://inner:8444", NULL, false, false },
		{ "http://inner:8443", NULL, false, false },
		{ "https://lb.example.co", NULL, false, false },
		{ "null", NULL, false, false },
		{ "HTTPS://LB.example.com:443", NULL, true, true },
		{ "https://lb.example.com:80", NULL, false, false },
		{ "https://lb.example.com/", NULL, false, false },
		{ "lb.example.com:443", NULL, false, false },
	};
	char text[SENDER_COOKIE_BYTES];
	struct problem p;
	struct sender s = { .url = "https://lb.example.com/",
		                .host = "inner:8443",
		                .cookie = "ananta-8443=planted; __Host-ananta-8443=mine" };
	EACH(i, rows)
	{
		s.origin = rows[i].origin;
		s.fetch_site = rows[i].site;
		s.is_read = true;
		ck_assert_msg(sender_read_token(&s, text, &p) == rows[i].may_read, "row %zu", i);
		s.is_read = false;
		ck_assert_msg(sender_read_token(&s, text, &p) == rows[i].may_change, "row %zu", i);
	}
	ck_assert_str_eq(text, "mine");
	s.authorization = "bearer  ananta_sent ";
	ck_assert(sender_read_token(&s, text, &p));
	ck_assert_str_eq(text, "ananta_sent");
	ck_assert_str_eq(sender_format_cookie(&s, "t", 9, text),
	                 "__Host-ananta-8443=t; Max-Age=9; Path=/; HttpOnly; SameSite=Strict; Secure");
}
END_TEST

START_TEST(the_own_origin_is_recognised_in_any_spelling)
{
	static const char *const rows[][3] = {
		// url, Host, Origin
		{ "https://lb:443/ananta", "inner", "https://lb" },
		{ "", "LB:443", "https://lb" },
		{ "https://[2001:DB8:0::1]", "inner", "https://[2001:db8::1]" },
	};
	EACH(i, rows)
	{
		const struct sender s = { .url = rows[i][0], .has_tls = true, .host = rows[i][1], .origin = rows[i][2] };
		ck_assert_msg(sender_check_origin(&s, &(struct problem){ 0 }), "row %zu", i);
	}
}
END_TEST

START_TEST(a_cookie_has_the_prefix_and_outranks_the_token_of_a_proxy)
{
	char text[SENDER_COOKIE_BYTES];
	struct sender s = { .url = "https://lb/a/b/", .host = "lb", .origin = "https://lb" };
	ck_assert_str_eq(sender_format_cookie(&s, "t", 9, text),
	                 "__Secure-ananta-443=t; Max-Age=9; Path=/a/b; HttpOnly; SameSite=Strict; Secure");
	s.host = "inner";
	s.origin = "https://inner";
	ck_assert_ptr_nonnull(strstr(sender_format_cookie(&s, "t", 9, text), "__Host-ananta-443=t; Max-Age=9; Path=/;"));
	static const char *const rows[][3] = {
		// want, Authorization, Cookie
		{ "new", "Bearer eyJ.e30.x", "__Host-ananta-443=old; __Secure-ananta-443=new" },
		{ "old", "Basic eDp5", "__Host-ananta-443=old" },
		{ "ananta_1", "Bearer ananta_1", "__Secure-ananta-443=new" },
		{ "mistyped", "Bearer mistyped", "other=1" },
	};
	EACH(i, rows)
	{
		s.authorization = rows[i][1];
		s.cookie = rows[i][2];
		ck_assert(sender_read_token(&s, text, &(struct problem){ 0 }));
		ck_assert_str_eq(text, rows[i][0]);
	}
}
END_TEST

START_TEST(only_trusted_proxies_can_name_the_caller)
{
	static const char *const rows[][3] = {
		// want, peer, X-Forwarded-For
		{ "192.0.2.1", "192.0.2.1", "198.51.100.1" },
		{ "10.0.0.1", "10.0.0.1", NULL },
		{ "192.0.2.1", "10.0.0.1", "198.51.100.1, 192.0.2.1" },
		{ "192.0.2.1", "::ffff:10.0.0.1", "10.0.0.9,192.0.2.1:4711 , ::ffff:10.0.0.2" },
		{ "2001:db8::1", "fd00::1", "[2001:db8::1]:4711, fd00::2" },
		{ "10.0.0.3", "10.0.0.1", "10.0.0.3, 10.0.0.2" },
		{ "10.0.0.2", "10.0.0.1", "192.0.2.1, unknown, 10.0.0.2" },
		{ "10.0.0.1", "10.0.0.1", "192.0.2.1," },
	};
	struct proxies trusted = { .n = 2 };
	ck_assert_int_eq(ip_prefix_parse("10.0.0.0/24", &trusted.items[0], NULL), 0);
	ck_assert_int_eq(ip_prefix_parse("fd00::/64", &trusted.items[1], NULL), 0);
	EACH(i, rows)
	{
		char text[IP_ADDR_TEXT_BYTES];
		struct ip_addr peer;
		ck_assert_int_eq(ip_addr_parse(rows[i][1], &peer, NULL), 0);
		const struct ip_addr client = proxies_find_client(&trusted, &peer, rows[i][2]);
		ck_assert_str_eq(ip_addr_format(&client, text), rows[i][0]);
	}
}
END_TEST

// Decodes nothing, since the path has its slashes already. It merges those, and resolves dot segments.
static void normalise(const char *path, char *buf, size_t size)
{
	buf[0] = '\0';
	for (struct span rest = span_of(path); rest.n > 0;) {
		const struct span segment = span_cut(&rest, '/');
		char *last = strrchr(buf, '/');
		if (span_equals(segment, "..") && last != NULL)
			*last = '\0';
		else if (segment.n > 0 && !span_equals(segment, ".") && !span_equals(segment, ".."))
			(void)text_format(buf + strlen(buf), size - strlen(buf), "/%.*s", (int)segment.n, segment.at);
	}
}

// Returns whether the request reaches an operation.
static bool check_decoded_request(const struct operation *op, const char *name)
{
	char sent[256];
	char path[256];
	char found[VIP_NAME_BYTES] = "";
	(void)text_format(sent, sizeof sent, "/v1/vips/%s%s", name, op->path + strlen("/v1/vips/{vip}"));
	normalise(sent, path, sizeof path);
	if (route_lookup(api_areas, op->method, span_of(path)) == NULL)
		return false;
	if (vip_name_escapes(name)) {
		ck_assert_msg(route_may_come_from(api_areas, op->method, span_of(path), name), "%s %s", op->method, sent);
		return true;
	}
	struct vip_reference reached;
	if (!route_read_vip_name(span_of(path), &reached)) { // "3" is neither a name nor an address, so it reaches nothing
		ck_assert_msg(strncmp(path, "/v1/vips/3", 10) == 0, "%s %s leaves the names", op->method, sent);
		return false;
	}
	if (vip_name_find_alias(name, found)) {
		ck_assert_str_eq(reached.name, found);
		return true;
	}
	for (found[0] = '\0'; strcmp(found, name) != 0;)
		ck_assert_msg(route_next_vip_name(api_areas, op->method, span_of(path), found), "%s %s", op->method, sent);
	return true;
}

static uint32_t check_all_decoded_requests(const char *name)
{
	uint32_t n_reached = 0;
	for (const struct api_area *const *area = api_areas; vip_name_is_valid(name) && *area != NULL; area++)
		for (const struct operation *op = (*area)->operations; op->name != NULL; op++)
			if (strncmp(op->path, "/v1/vips/{vip}", 14) == 0 && strchr(op->path + 14, '{') == NULL)
				n_reached += check_decoded_request(op, name);
	return n_reached;
}

// Each path of the API gets a name that leads to it, with placeholders as 1.
START_TEST(a_name_that_leads_to_any_other_path_is_recognised)
{
	char name[VIP_NAME_BYTES];
	for (const struct api_area *const *area = api_areas; *area != NULL; area++) {
		for (const struct operation *op = (*area)->operations; op->name != NULL; op++) {
			const bool is_of_vip = strncmp(op->path, "/v1/vips/{vip}/", 15) == 0;
			(void)text_copy(name, sizeof name, is_of_vip ? "203.0.113.1" : "x/../../..");
			for (struct span rest = span_of(op->path + (is_of_vip ? 15 : 1)); rest.n > 0;) {
				const struct span segment = span_cut(&rest, '/');
				const struct span shown = segment.at[0] == '{' ? span_of("1") : segment;
				(void)text_format(name + strlen(name), sizeof name - strlen(name), "/%.*s", (int)shown.n, shown.at);
			}
			ck_assert_msg(vip_name_escapes(name), "%s", name);
			(void)check_all_decoded_requests(name);
		}
	}
	ck_assert(route_may_come_from(api_areas, "GET", span_of("/v1/vips/db@shop/status"), "x/../../vips/db"));
	ck_assert(route_may_come_from(api_areas, "GET", span_of("/v1/hosts"), "x/../../../../ananta/v1/hosts"));
	ck_assert(!route_may_come_from(api_areas, "GET", span_of("/v1/groups/bank/db2"), "x/../../groups/bank/db"));
	ck_assert(!route_may_come_from(api_areas, "GET", span_of("/v1/groups/bank/db"), "x/../../groups"));
	ck_assert(!vip_name_escapes("10.0.0.5/http") && !vip_name_escapes("x/../db") && !vip_name_escapes("a..b"));
}
END_TEST

START_TEST(a_name_that_a_proxy_decodes_is_found_again)
{
	static const char *const parts[] = { "db", "vm", "status", "versions", "3", ".", "..", "", "203.0.113.1", "hosts" };
	const size_t n = sizeof parts / sizeof *parts;
	uint32_t n_reached = 0;
	for (size_t i = 0; i < n * n * (n + 1); i++) {
		char name[VIP_NAME_BYTES];
		const bool has_third = i / n / n < n;
		(void)text_format(name, sizeof name, "%s/%s%s%s", parts[i % n], parts[i / n % n], has_third ? "/" : "",
		                  has_third ? parts[i / n / n] : "");
		n_reached += check_all_decoded_requests(name);
	}
	ck_assert_uint_gt(n_reached, 10);
	static const char *const clear[] = { "/v1/vips/db~vm", "/v1/vips/db%2Fvm", "/v1/vips/db@shop/vm",
		                                 "/v1/vips/203.0.113.1/vm", "/v1/hosts/db/drain" };
	EACH(i, clear)
	ck_assert_msg(!route_next_vip_name(api_areas, "DELETE", span_of(clear[i]), (char[VIP_NAME_BYTES]){ "" }), "%s",
	              clear[i]);
}
END_TEST

START_TEST(a_failure_has_its_status_type_and_field)
{
	static const struct {
		struct error err;
		unsigned status;
		const char *type;
		const char *field;
	} rows[] = {
		{ { .code = ERR_INVALID, .text = "endpoints[0].port: is 0" }, 422, ":invalid", "endpoints[0].port" },
		{ { .code = ERR_NOT_FOUND, .text = "fd00::1: is absent" }, 404, ":not-found", "" },
		{ { .code = ERR_CONFLICT, .text = "203.0.113.1: is \xff" }, 409, ":conflict", "" },
		{ { .code = ERR_LIMIT, .text = "the quota: is used" }, 409, ":limit", "" },
		{ { .code = ERR_MALFORMED, .text = "frame: is cut" }, 502, ":managers-failed", "" },
	};
	EACH(i, rows)
	{
		struct problem p;
		struct api_call call = { 0 };
		error_set(&call.err, rows[i].err.code, "%s", rows[i].err.text);
		problem_from_call(&p, &call);
		struct reply reply = reply_from_problem(&p);
		ck_assert_uint_eq(reply.status, rows[i].status);
		ck_assert_ptr_nonnull(strstr(reply.body->bytes, rows[i].type));
		ck_assert_str_eq(p.err.field, rows[i].field);
		reply_fini(&reply);
	}
}
END_TEST

START_TEST(a_configuration_is_refused_by_field_and_plain_http_stays_on_loopback)
{
	static const char *const rows[][2] = {
		{ "\"certificate\": \"a\"", "key: " },
		{ "\"plain\": true, \"certificate\": \"a\", \"key\": \"b\"", "certificate: " },
		{ "\"url\": \"http://lb\"", "url: " },
		{ "\"listen\": \"8443\"", "listen: " },
		{ "\"workers\": 3", "workers: " },
		{ "\"limits\": {\"body\": 1}", "limits.body: " },
		{ "\"trusted_proxies\": [\"proxy\"]", "trusted_proxies: " },
		{ "\"trusted_proxies\": [\"0.0.0.0/0\"]", "trusted_proxies: " },
		{ "\"plain\": true", "" },
	};
	struct gateway_config config = { 0 };
	char text[256];
	EACH(i, rows)
	{
		struct error err;
		(void)text_format(text, sizeof text, "{\"managers\": [\"10.0.0.11:7400\"], %s}", rows[i][0]);
		json_t *root = json_loads(text, 0, NULL);
		ck_assert_int_eq(gateway_config_read(root, &config, &err), rows[i][1][0] != '\0' ? ERR_INVALID : 0);
		ck_assert_msg(strstr(err.text, rows[i][1]) == err.text, "%s", err.text);
		json_decref(root);
	}
	ck_assert_str_eq(ip_endpoint_format(&config.listen.addr, config.listen.port, text), "127.0.0.1:8443");
}
END_TEST

SUITE_MAIN("requests to the gateway", each_row_is_found_by_its_path_and_has_its_placeholders_as_arguments,
           a_request_gives_its_arguments_or_names_its_fault, a_cookie_counts_only_from_the_own_origin,
           the_own_origin_is_recognised_in_any_spelling, a_cookie_has_the_prefix_and_outranks_the_token_of_a_proxy,
           only_trusted_proxies_can_name_the_caller, a_name_that_a_proxy_decodes_is_found_again,
           a_name_that_leads_to_any_other_path_is_recognised, a_failure_has_its_status_type_and_field,
           a_configuration_is_refused_by_field_and_plain_http_stays_on_loopback)
