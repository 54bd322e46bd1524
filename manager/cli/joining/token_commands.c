// anantactl token ... The secret is drawn here, and the managers get only its hash.
#include "manager/cli/joining/token_commands.h"

#include <string.h>

#include "common/io/clock.h"
#include "common/io/utc.h"
#include "common/model/objects/feature.h"
#include "common/model/schema.h"
#include "common/tls/certificate.h"
#include "common/tls/token_text.h"
#include "manager/audit/object_json.h"
#include "manager/cli/commands/schema_raise.h"
#include "manager/cli/changes/change_report.h"
#include "manager/cli/shell/table.h"
#include "manager/core/joining/token_rules.h"

enum { DEFAULT_TTL_S = 3600, DEFAULT_USES = 1 };

static int read_roles(const struct options *o, struct token *t, struct error *err)
{
	const char *roles = options_get(o, OPTION_ROLES);
	const char *tenant = options_get(o, OPTION_TENANT);
	if (tenant != NULL && token_check_tenant(tenant, err) != 0)
		return error_prefix(err, "--tenant: ");
	(void)text_copy(t->tenant, sizeof t->tenant, tenant != NULL ? tenant : "");
	if (roles == NULL)
		t->roles = tenant != NULL ? 1u << JOIN_AGENT : 0;
	else if (strcmp(roles, "tenant") == 0)
		t->roles = JOIN_AS_TENANT;
	else if (join_roles_parse(roles, &t->roles, err) != 0)
		return error_prefix(err, "--roles: ");
	return t->roles != 0 && token_rules_check_roles(t, err) != 0 ? error_prefix(err, "--") : 0;
}

int token_read_limits(const struct options *o, struct token *t, struct error *err)
{
	uint64_t ttl_s = t->ttl_s;
	uint64_t max_uses = t->max_uses;
	if (options_get_number(o, OPTION_TTL, 1, TOKEN_TTL_MAX_S, &ttl_s, err) != 0 ||
	    options_get_number(o, OPTION_USES, 1, LIMIT_TOKEN_USES, &max_uses, err) != 0)
		return ERR_INVALID;
	t->ttl_s = (uint32_t)ttl_s;
	t->max_uses = (uint32_t)max_uses;
	return 0;
}

static enum status submit(struct cli *cli, struct token *t, uint64_t *ret_version, bool *ret_is_unchanged)
{
	struct change put = { .key = object_key_of(OBJECT_TOKEN, t), .token = t };
	return schema_submit(cli, &(struct change_list){ 1, 1, &put }, ret_version, ret_is_unchanged);
}

int token_draw(struct token *t, struct token_text *ret_text, struct error *err)
{
	if (token_text_draw(ret_text, err) != 0)
		return err->code;
	memcpy(t->id, ret_text->id, sizeof t->id);
	token_secret_hash(ret_text->secret, t->hash);
	return 0;
}

enum status token_complete(struct cli *cli, struct token *t, struct token_text *text)
{
	const enum status status = cli_query_more(cli, query_name(OBJECT_TOKEN, QUERY_KEY, t->id, 0));
	if (status != STATUS_DONE)
		return status;
	const struct token *stored = token_lookup(&cli->state, t->id);
	if (stored == NULL) {
		cli_complain("token %s has expired already; give a longer --ttl", t->id);
		return STATUS_REFUSED;
	}
	*t = *stored;
	memcpy(text->pin, stored->pin, sizeof text->pin);
	return STATUS_DONE;
}

// The leader is known to run, and its own word gives the address at which other machines reach it.
enum status token_find_leader(struct cli *cli, bool has_tenant, char *api)
{
	struct message reply;
	struct error err = { 0 };
	const enum status status = cli_query(cli, query_all(OBJECT_MANAGER, 0));
	if (status != STATUS_DONE)
		return status;
	if (client_request(cli->client, &(struct message){ .type = MESSAGE_CLUSTER_REQUEST }, MESSAGE_CLUSTER_REPLY, &reply,
	                   &err) != 0)
		return cli_report(&err);
	if (counter_value(reply.cluster.counters, reply.cluster.n_counters, SCHEMA_COUNTER, 0) <
	    features[has_tenant ? FEATURE_TENANT_TOKENS : FEATURE_TOKENS].schema) {
		cli_complain("the leader knows no tokens%s; upgrade all managers first", has_tenant ? " of tenants" : "");
		return STATUS_REFUSED;
	}
	const struct manager_info *leader = store_lookup_manager(&cli->state, reply.cluster.id);
	(void)text_copy(api, ENDPOINT_TEXT_BYTES, leader != NULL ? leader->api : cli->managers[0]);
	return STATUS_DONE;
}

static void print_invitation(const struct cli *cli, const struct token *t, const char *text, const char *manager)
{
	char command[TOKEN_TEXT_BYTES + 2 * ENDPOINT_TEXT_BYTES];
	char roles[JOIN_ROLES_TEXT_BYTES];
	char until[CERTIFICATE_TIME_BYTES];
	const char *quote = manager[0] == '[' ? "'" : ""; // a shell would expand the brackets
	(void)text_format(command, sizeof command, "anantactl join %s%s%s --token %s", quote, manager, quote, text);
	if (cli->options->is_json) {
		json_t *document = object_json_of_token(t);
		json_object_update_new(document, json_pack("{s:s, s:s, s:s*}", "token", text, "manager", manager, "command",
		                                           t->roles != JOIN_AS_TENANT ? command : NULL));
		cli_print_json(document);
		return;
	}
	certificate_format_time(t->expires_ms / 1000, until);
	if (t->roles == JOIN_AS_TENANT) {
		fprintf(stderr,
		        "Token %s gives %u certificate%s of tenant/%s until %s. Keep it secret, and use it as a "
		        "controller-token:\n",
		        t->id, t->max_uses, t->max_uses == 1 ? "" : "s", t->tenant, until);
		puts(text);
		return;
	}
	fprintf(stderr, "Token %s admits %u machine%s as %s%s%s until %s. Keep it secret, and run this there as root:\n",
	        t->id, t->max_uses, t->max_uses == 1 ? "" : "s", join_roles_format(t->roles, roles),
	        t->tenant[0] != '\0' ? " of tenant " : "", t->tenant, until);
	puts(command);
}

enum status token_print_invitation(struct cli *cli, struct token *t, struct token_text *text, const char *manager)
{
	char buf[TOKEN_TEXT_BYTES];
	const enum status status = token_complete(cli, t, text);
	if (status == STATUS_DONE)
		print_invitation(cli, t, token_text_format(text, buf), manager);
	return status;
}

enum status token_read_options(const struct options *o, struct token *ret_token)
{
	struct error err = { 0 };
	*ret_token = (struct token){ .ttl_s = DEFAULT_TTL_S, .max_uses = DEFAULT_USES };
	if (read_roles(o, ret_token, &err) == 0 && token_read_limits(o, ret_token, &err) == 0)
		return STATUS_DONE;
	cli_complain("%s", err.text);
	return STATUS_USAGE;
}

static enum status create_token(struct cli *cli, const char *operand)
{
	char manager[ENDPOINT_TEXT_BYTES] = "";
	struct token token;
	struct token_text text;
	struct error err = { 0 };
	uint64_t version;
	bool is_unchanged;
	enum status status = token_read_options(cli->options, &token);
	if (status == STATUS_DONE)
		status = token_find_leader(cli, token.tenant[0] != '\0', manager);
	if (status != STATUS_DONE)
		return status;
	if (token_draw(&token, &text, &err) != 0)
		return cli_report(&err);
	status = submit(cli, &token, &version, &is_unchanged);
	return status != STATUS_DONE ? status : token_print_invitation(cli, &token, &text, manager);
}

static enum status list_tokens(struct cli *cli, const char *operand)
{
	const enum status status = cli_query_both(cli, query_all(OBJECT_TOKEN, 0), query_all(OBJECT_STANDING, 0));
	if (status != STATUS_DONE)
		return status;
	json_t *rows = json_array();
	for (uint32_t i = 0; i < cli->state.tokens.n; i++) {
		struct token t = *(const struct token *)store_at(&cli->state.tokens, i);
		t.is_revoked = token_is_revoked(&cli->state, &t);
		json_t *row = object_json_of_token(&t);
		json_object_set_new(row, "state", json_string(token_state_name(&t, clock_ms(CLOCK_REALTIME))));
		json_array_append_new(rows, row);
	}
	cli_print_rows(cli, "ID STATE ROLES <USED <USES EXPIRES CREATOR TENANT", rows);
	return STATUS_DONE;
}

// The operand may be a whole token, so no error quotes it.
static enum status revoke_token(struct cli *cli, const char *operand)
{
	struct token token = { .is_revoked = true };
	struct token_text text;
	uint64_t version = 0;
	bool is_unchanged = false;
	if (token_text_parse(operand, &text, NULL) == 0)
		memcpy(token.id, text.id, sizeof token.id);
	else if (strncmp(operand, TOKEN_TEXT_PREFIX, strlen(TOKEN_TEXT_PREFIX)) == 0) // the start of a token is enough
		(void)text_format(token.id, sizeof token.id, "%.*s", TOKEN_ID_BYTES - 1, operand + strlen(TOKEN_TEXT_PREFIX));
	else
		(void)text_copy(token.id, sizeof token.id, operand);
	if (!token_is_hex(token.id, sizeof token.id)) {
		cli_complain("ID: must be a token, or its ID from `anantactl token list`");
		return STATUS_USAGE;
	}
	const enum status status = submit(cli, &token, &version, &is_unchanged);
	return status != STATUS_DONE
	           ? status
	           : report_change(cli, "token", token.id, is_unchanged ? "unchanged" : "revoked", version, NULL);
}

const struct command token_commands[] = {
	{ "token", "create", NULL, 0, OPTION_ROLES | OPTION_TENANT | OPTION_TTL | OPTION_USES,
	  "print the command with which another machine joins this site", "token create --roles agent --uses 10",
	  create_token },
	{ "token", "list", NULL, 0, 0, "list the tokens, without their secrets", "token list", list_tokens },
	{ "token", "revoke", "ID", 0, 0, "refuse further joins with a token; machines that have joined stay",
	  "token revoke 5f0c91d2", revoke_token },
	{ 0 },
};
