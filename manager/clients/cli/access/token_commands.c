// anantactl token ...
#include "manager/clients/cli/access/token_commands.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/io/os/utc.h"
#include "common/tls/certificate.h"
#include "manager/clients/cli/shell/change_report.h"
#include "manager/clients/cli/shell/binding.h"
#include "manager/clients/cli/shell/shared_rows.h"

int token_read_limits(const struct options *o, struct token *t, struct error *err)
{
	uint64_t ttl_s = t->ttl_s;
	uint64_t max_uses = t->max_uses;
	TRY(options_get_number(o, "--ttl", 1, TOKEN_TTL_MAX_S, &ttl_s, err));
	TRY(options_get_number(o, "--uses", 1, LIMIT_TOKEN_USES, &max_uses, err));
	t->ttl_s = (uint32_t)ttl_s;
	t->max_uses = (uint32_t)max_uses;
	return 0;
}

enum status token_read_options(struct cli *cli, struct token *ret_token)
{
	struct api_call call = {};
	struct token limits = {};
	if (token_read_limits(cli->options, &limits, &call.err) != 0) {
		cli_complain("%s", call.err.text);
		return STATUS_USAGE;
	}
	if (limits.ttl_s != 0)
		json_object_set_new(cli->args, "ttl", json_integer(limits.ttl_s));
	if (options_has(cli->options, "--roles")) // the operation splits it, and refuses an empty item
		json_object_set_new(cli->args, "roles", json_pack("[o]", cli_word(options_get(cli->options, "--roles"))));
	return join_tokens_read(&call, cli->args, ret_token) == 0 ? STATUS_DONE : cli_report_argument(cli, &call.err);
}

static void print_invitation(const json_t *invitation)
{
	char roles[JOIN_ROLES_TEXT_BYTES] = "";
	char until[CERTIFICATE_TIME_BYTES];
	const json_t *list = json_object_get(invitation, "roles");
	const char *id = json_get_text(invitation, "id");
	const char *tenant = json_get_text(invitation, "tenant");
	const unsigned n_uses = (unsigned)json_get_number(invitation, "uses");
	uint64_t expires_ms = 0;
	if (utc_parse(json_get_text(invitation, "expires"), &expires_ms, nullptr) != 0)
		expires_ms = 0;
	certificate_format_time(expires_ms / 1000, until);
	if (json_given(invitation, "command") == nullptr) {
		fprintf(stderr,
		        "Token %s gives %u certificate%s of tenant/%s until %s. Keep it secret, and use it as a "
		        "controller-token:\n",
		        id, n_uses, n_uses == 1 ? "" : "s", tenant, until);
		puts(json_get_text(invitation, "token"));
		return;
	}
	for (size_t i = 0; i < json_array_size(list); i++) {
		const size_t n = strlen(roles);
		text_format(roles + n, sizeof roles - n, "%s%s", i > 0 ? "," : "", json_string_value(json_array_get(list, i)));
	}
	fprintf(stderr, "Token %s admits %u machine%s as %s%s%s until %s. Keep it secret, and run this there as root:\n",
	        id, n_uses, n_uses == 1 ? "" : "s", roles, tenant[0] != '\0' ? " of tenant " : "", tenant, until);
	puts(json_get_text(invitation, "command"));
}

void token_print_invitation(const struct cli *cli, json_t *invitation)
{
	change_report_notes(cli, invitation);
	if (cli->options->is_json) {
		cli_print_json(invitation);
		return;
	}
	print_invitation(invitation);
	json_decref(invitation);
}

static enum status create_token(struct cli *cli, const char *operand)
{
	struct token token;
	json_t *invitation = nullptr;
	enum status status = token_read_options(cli, &token);
	if (status != STATUS_DONE)
		return status;
	status = cli_perform(cli, "token.create", &invitation);
	if (invitation != nullptr)
		token_print_invitation(cli, invitation);
	return status;
}

// The operand may be a whole token, so no error quotes it.
static enum status revoke_token(struct cli *cli, const char *operand)
{
	char id[TOKEN_ID_BYTES] = "";
	struct token_text text;
	if (token_text_parse(operand, &text, nullptr) == 0)
		memcpy(id, text.id, sizeof id);
	else if (strncmp(operand, TOKEN_TEXT_PREFIX, strlen(TOKEN_TEXT_PREFIX)) == 0) // the start of a token is enough
		text_format(id, sizeof id, "%.*s", TOKEN_ID_BYTES - 1, operand + strlen(TOKEN_TEXT_PREFIX));
	else
		text_copy(id, sizeof id, operand);
	if (!token_is_hex(id, sizeof id)) {
		cli_complain("ID: must be a token, or its ID from `anantactl token list`");
		return STATUS_USAGE;
	}
	json_object_set_new(cli->args, "id", json_string(id));
	return binding_run(cli);
}

// clang-format off
const struct command token_commands[] = {
	{ "token", "create", CHANGES, TOPIC_SERVERS, "print the command with which another machine joins this site",
	  "token create --roles agent --uses 10", .operation = "token.create", .run = create_token,
	  OPTIONS(OPTION("--tenant", "NAME", VALUE_TEXT,
	                 "the tenant that owns what joins. The role is agent, or tenant for the certificate tenant/NAME"),
	          OPTION("--roles", "ROLE,...", VALUE_TEXT,
	                 "the roles that the token allows (default: mux,agent, and manager while a small site lacks one)",
	                 .is_list = true, .words = WORDS_OF_ROLES),
	          OPTION("--prefixes", "PREFIX,...", VALUE_TEXT,
	                 "the addresses of all VMs, from which each host may take its `join --prefixes`", .is_list = true),
	          OPTION("--ttl", "DURATION", VALUE_TEXT, "how long the token is valid, like 15m, 1h or 7d (default: 1h)"),
	          OPTION("--uses", "N", VALUE_NUMBER, "how many machines may join with the token (default: 1)"),
	          OPTION_DRY_RUN) },
	{ "token", "list", READS, TOPIC_SERVERS, "list the tokens, without their secrets", "token list",
	  .operation = "token.list", .columns = "ID STATE ROLES <USED <USES EXPIRES CREATOR TENANT" },
	{ "token", "revoke", CHANGES, TOPIC_SERVERS, "refuse further joins with a token; machines that have joined stay",
	  "token revoke 5f0c91d2", .operation = "token.revoke", .run = revoke_token, OPERANDS(OPERAND("ID", VALUE_TEXT)),
	  OPTIONS(OPTION_DRY_RUN) },
	{ 0 },
};
// clang-format on
