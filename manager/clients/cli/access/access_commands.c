// anantactl access ..., gateway ... and console.
#include <string.h>

#include "common/base/scope.h"
#include "common/io/os/utc.h"
#include "common/tls/certificate.h"
#include "common/tls/token_text.h"
#include "manager/clients/cli/shell/change_report.h"
#include "manager/clients/cli/cluster/schema_raise.h"
#include "manager/clients/cli/shell/binding.h"
#include "manager/clients/cli/shell/call.h"
#include "manager/clients/cli/shell/polling.h"
#include "manager/clients/cli/shell/shared_rows.h"

// Formats the token's expiry. `buf` must have CERTIFICATE_TIME_BYTES.
static const char *format_expiry(const json_t *token, char *buf)
{
	const char *text = json_get_text(token, "expires");
	uint64_t ms;
	return utc_parse(text, &ms, nullptr) == 0 ? certificate_format_time(ms / 1000, buf) : text;
}

// ---- tokens ----

static enum status print_secret(struct cli *cli, const char *operand)
{
	char until[CERTIFICATE_TIME_BYTES];
	json_auto_t *made = nullptr;
	const enum status status = cli_perform(cli, cli->command->operation, &made);
	if (made == nullptr)
		return status;
	if (cli->options->is_json) {
		cli_print_json(TAKE(made));
		return STATUS_DONE;
	}
	print_warnings(json_object_get(made, "warnings"));
	fprintf(stderr, "Token %s %s as %s until %s. Keep it secret; it is shown only once.\n", json_get_text(made, "id"),
	        json_get_flag(made, "read_only") ? "reads" : "acts", json_get_text(made, "who"),
	        format_expiry(made, until));
	puts(json_get_text(made, "token"));
	return STATUS_DONE;
}

// Sessions have the name of their token, and do not count. The name may be a mistyped secret, so no error quotes it.
static enum status find_by_name(struct cli *cli, const char *name, char ret_id[ACCESS_ID_BYTES])
{
	json_auto_t *page = nullptr;
	uint32_t n = 0;
	const enum status status = cli_call(cli, "access.list", json_pack("{s:o}", "name", cli_word(name)), &page);
	if (status != STATUS_DONE)
		return status;
	const json_t *items = json_object_get(page, "items");
	for (size_t i = 0; i < json_array_size(items); i++) {
		const json_t *t = json_array_get(items, i);
		if (strcmp(json_get_text(t, "kind"), access_kind_name(ACCESS_TOKEN)) == 0)
			n += text_copy(ret_id, ACCESS_ID_BYTES, json_get_text(t, "id"));
	}
	if (n == 1)
		return STATUS_DONE;
	cli_complain("%s this name; give an ID from `anantactl access list`",
	             n == 0 ? "no token has" : "several tokens have");
	return STATUS_REFUSED;
}

// A rotated secret looks like a token's first secret, but encodes the ID differently, so this tries both encodings.
static enum status find_by_secret(struct cli *cli, const char *secret, char ret_id[ACCESS_ID_BYTES])
{
	struct api_call lookup;
	json_auto_t *token = nullptr;
	enum status status = cli_try(cli, "access.show", json_pack("{s:s}", "id", access_secret_rotated_id(secret, ret_id)),
	                             &lookup, &token);
	if (token == nullptr)
		access_secret_id(secret, ret_id);
	return status;
}

static enum status find_token(struct cli *cli, const char *operand, char ret_id[ACCESS_ID_BYTES])
{
	if (access_is_secret(operand))
		return find_by_secret(cli, operand, ret_id);
	if (!token_is_hex(operand, ACCESS_ID_BYTES))
		return find_by_name(cli, operand, ret_id);
	memcpy(ret_id, operand, ACCESS_ID_BYTES);
	return STATUS_DONE;
}

static enum status rotate_token(struct cli *cli, const char *operand)
{
	char id[ACCESS_ID_BYTES] = "";
	const enum status status = find_token(cli, operand, id);
	if (status != STATUS_DONE)
		return status;
	json_object_set_new(cli->args, "id", json_string(id));
	return print_secret(cli, nullptr);
}

static enum status revoke_token(struct cli *cli, const char *operand)
{
	char id[ACCESS_ID_BYTES] = "";
	json_auto_t *result = nullptr;
	enum status status = find_token(cli, operand, id);
	if (status != STATUS_DONE)
		return status;
	json_object_set_new(cli->args, "id", json_string(id));
	status = cli_perform(cli, cli->command->operation, &result);
	if (result == nullptr)
		return status;
	if (cli->options->is_json)
		cli_print_json(TAKE(result));
	else
		printf("token %s revoked (version %llu)\n", id, (unsigned long long)json_get_number(result, "version"));
	return status;
}

// ---- gateways ----

static enum status read_url(const struct cli *cli, char ret_url[GATEWAY_URL_BYTES])
{
	struct error err = {};
	if (gateway_url_parse(options_get(cli->options, "--url"), ret_url, &err) == 0)
		return STATUS_DONE;
	cli_complain("--url: %s", err.text);
	return STATUS_USAGE;
}

// Stores the gateway's URL, or removes the gateway if --url is not given.
static enum status change_gateway(struct cli *cli, const char *name)
{
	struct http_gateway g = {};
	uint64_t version = 0;
	bool is_unchanged = false;
	if (!text_is_name(name) || !text_copy(g.name, sizeof g.name, name)) {
		cli_complain("NAME: must be the name in the gateway's certificate, like gw1 for gateway/gw1");
		return STATUS_USAGE;
	}
	struct change c = { .key = object_key_of(OBJECT_GATEWAY, &g),
		                .is_delete = !options_has(cli->options, "--url"),
		                .gateway = &g };
	if (!c.is_delete && read_url(cli, g.url) != STATUS_DONE)
		return STATUS_USAGE;
	const enum status status = schema_submit(cli, &(struct change_list){ 1, 1, &c }, &version, &is_unchanged);
	if (status != STATUS_DONE)
		return status;
	const char *done = c.is_delete ? "removed" : "set";
	return report_change(cli, "gateway", name, is_unchanged ? "unchanged" : done, version, nullptr);
}

// ---- the console ----

#define GATEWAYS_RETURN_MS 10000

// Returns the index of the first connected gateway, or the number of gateways if none is connected.
static size_t find_connected(const json_t *items)
{
	size_t i = 0;
	while (i < json_array_size(items) && strcmp(json_get_text(json_array_get(items, i), "state"), "connected") != 0)
		i++;
	return i;
}

// Gateways need a moment to find a new leader. Until a gateway has connected, a link could name the gateway of a lost
// server.
static enum status list_when_settled(struct cli *cli, json_t **ret_page)
{
	struct polling polling = polling_begin(50, 250, GATEWAYS_RETURN_MS);
	for (;;) {
		const enum status status = cli_call(cli, "gateway.list", json_object(), ret_page);
		const json_t *items = status == STATUS_DONE ? json_object_get(*ret_page, "items") : nullptr;
		const size_t n = json_array_size(items);
		if (n < 2 || find_connected(items) < n || !polling_pause(&polling))
			return status;
		json_decref(*ret_page);
	}
}

static enum status find_url(struct cli *cli, char ret_url[GATEWAY_URL_BYTES])
{
	json_auto_t *page = nullptr;
	const enum status status = list_when_settled(cli, &page);
	if (status != STATUS_DONE)
		return status;
	const json_t *items = json_object_get(page, "items");
	const size_t n = json_array_size(items);
	const size_t i = find_connected(items);
	if (n == 0)
		cli_complain(
			"the site knows no gateway's URL; give --url, or store it with `anantactl gateway set NAME --url URL`");
	else if (i == n)
		cli_complain("warning: no gateway is connected to the leader; see `anantactl gateway list`");
	text_copy(ret_url, GATEWAY_URL_BYTES, json_get_text(json_array_get(items, i < n ? i : 0), "url"));
	return n > 0 ? STATUS_DONE : STATUS_REFUSED;
}

// A browser sends the fragment to no server, so the code stays out of the logs of proxies.
static enum status print_link(struct cli *cli, const char *operand)
{
	char url[GATEWAY_URL_BYTES];
	char until[CERTIFICATE_TIME_BYTES];
	json_auto_t *made = nullptr;
	enum status status = options_has(cli->options, "--url") ? read_url(cli, url) : find_url(cli, url);
	if (status != STATUS_DONE)
		return status;

	status = cli_perform(cli, cli->command->operation, &made);
	if (made == nullptr)
		return status;
	json_object_update_new(made,
	                       json_pack("{s:s, s:s++}", "url", url, "link", url, "/#code=", json_get_text(made, "code")));
	if (cli->options->is_json) {
		cli_print_json(TAKE(made));
		return STATUS_DONE;
	}
	print_warnings(json_object_get(made, "warnings"));
	fprintf(stderr, "This link signs in as %s. It works once, until %s:\n", json_get_text(made, "who"),
	        format_expiry(made, until));
	puts(json_get_text(made, "link"));
	return STATUS_DONE;
}

// clang-format off
#define OPTION_READ_ONLY \
	FLAG("--read-only", "the holder can change nothing. For an operator, this means the role viewer")
#define OPTION_ROLE \
	OPTION("--role", "ROLE", VALUE_TEXT, "operator, viewer, placer or tenant (default: your own role)", \
	       .words = "operator|viewer|placer|tenant")
#define OPTION_TENANT OPTION("--tenant", "NAME", VALUE_TEXT, "act with the grant of tenant/NAME")

const struct command access_commands[] = {
	// It counts as reading, because the link is all that it is for.
	{ "console", nullptr, READS, TOPIC_OBSERVE, "print a link that signs in to the web console once",
	  "console --role viewer", .operation = "code.create", .run = print_link,
	  OPTIONS(OPTION_TENANT,
	          OPTION("--ttl", "DURATION", VALUE_TEXT, "how long the session lasts (default: 12h)"),
	          OPTION_ROLE,
	          OPTION("--url", "URL", VALUE_TEXT,
	                 "the gateway's address for your browser (default: one from `gateway list`)"),
	          OPTION_READ_ONLY, OPTION_DRY_RUN) },
	{ "access", "create", CHANGES, TOPIC_ACCESS, "print a new token for the HTTP API",
	  "access create ansible --role operator --ttl 90d", .operation = "access.create", .run = print_secret,
	  OPERANDS(OPERAND("NAME", VALUE_TEXT, .argument = "name")),
	  OPTIONS(OPTION_TENANT,
	          OPTION("--ttl", "DURATION", VALUE_TEXT, "how long the token is valid, like 12h or 90d (default: 30d)"),
	          OPTION_ROLE, OPTION_READ_ONLY, OPTION_DRY_RUN) },
	{ "access", "list", READS, TOPIC_ACCESS, "list the tokens and sessions of the HTTP API, without their secrets",
	  "access list", .operation = "access.list",
	  .columns = "ID NAME KIND WHO EXPIRES CREATOR PARENT READ-ONLY",
	  OPERANDS(OPTIONAL_OPERAND("NAME", VALUE_TEXT, .argument = "name")),
	  OPTIONS(OPTION("--tenant", "NAME", VALUE_TEXT, "only this tenant's tokens"),
	          OPTION("--role", "ROLE", VALUE_TEXT, "only tokens of this role",
	                 .words = "operator|viewer|placer|tenant")) },
	{ "access", "rotate", CHANGES, TOPIC_ACCESS,
	  "print a new secret for a token. The previous one ends at once, or after --overlap",
	  "access rotate ansible --overlap 1h", .operation = "access.rotate", .run = rotate_token,
	  OPERANDS(OPERAND("TOKEN", VALUE_TEXT)),
	  OPTIONS(OPTION("--ttl", "DURATION", VALUE_TEXT, "extend the token's life to this long from now, like 90d"),
	          OPTION("--overlap", "DURATION", VALUE_TEXT,
	                 "how long the previous secret still works, like 10m or 1d (default: it ends at once)"),
	          OPTION_DRY_RUN) },
	{ "access", "revoke", CHANGES, TOPIC_ACCESS,
	  "end a token and all that were created with it. TOKEN is its ID, its name or its secret", "access revoke ansible",
	  .operation = "access.revoke", .run = revoke_token, OPERANDS(OPERAND("TOKEN", VALUE_TEXT)),
	  OPTIONS(OPTION_DRY_RUN) },
	{ "gateway", "set", CHANGES, TOPIC_SITE, "store the URL at which browsers reach a gateway",
	  "gateway set gw1 --url https://lb.example.org:8443", .run = change_gateway, OPERANDS(OPERAND("NAME", VALUE_TEXT)),
	  OPTIONS(OPTION("--url", "URL", VALUE_TEXT, "the gateway's address for browsers", .presence = REQUIRED)) },
	{ "gateway", "list", READS, TOPIC_SITE, "list the gateways and their URLs", "gateway list",
	  .operation = "gateway.list", .columns = "NAME URL STATE" },
	{ "gateway", "remove", CHANGES, TOPIC_SITE, "forget a gateway's URL; `pki revoke` also shuts it out",
	  "gateway remove gw1", .run = change_gateway, OPERANDS(OPERAND("NAME", VALUE_TEXT)) },
	{ 0 },
};
// clang-format on
