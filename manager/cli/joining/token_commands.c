// anantactl token ... The secret is drawn here, and the managers get only its hash.
#include <string.h>

#include "common/io/clock.h"
#include "common/io/utc.h"
#include "common/model/schema.h"
#include "common/tls/certificate.h"
#include "common/tls/token_text.h"
#include "manager/audit/object_json.h"
#include "manager/cli/commands/schema_raise.h"
#include "manager/cli/commands/version_commands.h"
#include "manager/cli/shell/table.h"
#include "manager/core/joining/token_rules.h"

enum { DEFAULT_TTL_S = 3600, DEFAULT_USES = 1 };

static int read_limits(const struct options *o, struct token *t, struct error *err)
{
	const char *ttl = options_get(o, OPTION_TTL);
	const char *uses = options_get(o, OPTION_USES);
	uint64_t ttl_s = DEFAULT_TTL_S;
	uint64_t max_uses = DEFAULT_USES;
	if (options_has(o, OPTION_ROLES) && join_roles_parse(options_get(o, OPTION_ROLES), &t->roles, err) != 0)
		return error_prefix(err, "--roles: ");
	if (ttl != NULL && (!utc_parse_seconds(ttl, TOKEN_TTL_MAX_S, &ttl_s) || ttl_s == 0))
		return error_set(err, ERR_INVALID, "--ttl: must be like 90s, 15m, 1h or 7d, from 1s to %dd, got \"%.40s\"",
		                 LIMIT_TOKEN_DAYS, ttl);
	if (uses != NULL && !text_parse_u64(uses, 1, LIMIT_TOKEN_USES, &max_uses))
		return error_set(err, ERR_INVALID, "--uses: must be 1 to %d, got \"%.40s\"", LIMIT_TOKEN_USES, uses);
	t->ttl_s = (uint32_t)ttl_s;
	t->max_uses = (uint32_t)max_uses;
	return 0;
}

static enum status submit(struct cli *cli, struct token *t, uint64_t *ret_version, bool *ret_is_unchanged)
{
	struct change put = { .key = object_key_of(OBJECT_TOKEN, t), .token = t };
	return schema_submit(cli, &(struct change_list){ 1, 1, &put }, ret_version, ret_is_unchanged);
}

// Into ENDPOINT_TEXT_BYTES. The leader is known to run, and its own word gives the address at which other machines reach it.
static enum status find_leader(struct cli *cli, char *api)
{
	struct message reply;
	struct error err = { 0 };
	const enum status status = cli_query(cli, query_all(OBJECT_MANAGER, 0));
	if (status != STATUS_DONE)
		return status;
	if (client_request(cli->client, &(struct message){ .type = MESSAGE_CLUSTER_REQUEST }, MESSAGE_CLUSTER_REPLY, &reply,
	                   &err) != 0)
		return cli_report(&err);
	if (counter_value(reply.cluster.counters, reply.cluster.n_counters, SCHEMA_COUNTER, 0) < SCHEMA_SITES) {
		cli_complain("the leader knows no tokens; upgrade all managers first");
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
		json_object_update_new(document,
		                       json_pack("{s:s, s:s, s:s}", "token", text, "manager", manager, "command", command));
		cli_print_json(document);
		return;
	}
	fprintf(stderr, "Token %s admits %u machine%s as %s until %s. Keep it secret, and run this there as root:\n", t->id,
	        t->max_uses, t->max_uses == 1 ? "" : "s", join_roles_format(t->roles, roles),
	        certificate_format_time(t->expires_ms / 1000, until));
	puts(command);
}

static enum status create_token(struct cli *cli, const char *operand)
{
	char manager[ENDPOINT_TEXT_BYTES] = "";
	char buf[TOKEN_TEXT_BYTES];
	struct token token = { 0 };
	struct token_text text;
	struct error err = { 0 };
	uint64_t version;
	bool is_unchanged;
	if (read_limits(cli->options, &token, &err) != 0) {
		cli_complain("%s", err.text);
		return STATUS_USAGE;
	}
	enum status status = find_leader(cli, manager);
	if (status != STATUS_DONE)
		return status;
	if (token_text_draw(&text, &err) != 0)
		return cli_report(&err);
	memcpy(token.id, text.id, sizeof token.id);
	token_secret_hash(text.secret, token.hash);
	status = submit(cli, &token, &version, &is_unchanged);
	if (status == STATUS_DONE)
		status = cli_query(cli, query_name(OBJECT_TOKEN, QUERY_KEY, token.id, 0));
	if (status != STATUS_DONE)
		return status;
	const struct token *stored = token_lookup(&cli->state, token.id);
	if (stored == NULL) {
		cli_complain("token %s has expired already; give a longer --ttl", token.id);
		return STATUS_REFUSED;
	}
	memcpy(text.pin, stored->pin, sizeof text.pin);
	print_invitation(cli, stored, token_text_format(&text, buf), manager);
	return STATUS_DONE;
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
	cli_print_rows(cli, "ID STATE ROLES <USED <USES EXPIRES CREATOR", rows);
	return STATUS_DONE;
}

// The operand may be a whole token, so no error quotes it.
static enum status revoke_token(struct cli *cli, const char *operand)
{
	struct token token = { .is_revoked = true };
	uint64_t version = 0;
	bool is_unchanged = false;
	if (strncmp(operand, TOKEN_TEXT_PREFIX, strlen(TOKEN_TEXT_PREFIX)) == 0)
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
	{ "token", "create", NULL, 0, OPTION_ROLES | OPTION_TTL | OPTION_USES,
	  "print the command with which another machine joins this site", "token create --roles agent --uses 10",
	  create_token },
	{ "token", "list", NULL, 0, 0, "list the tokens, without their secrets", "token list", list_tokens },
	{ "token", "revoke", "ID", 0, 0, "refuse further joins with a token; machines that have joined stay",
	  "token revoke 5f0c91d2", revoke_token },
	{ 0 },
};
