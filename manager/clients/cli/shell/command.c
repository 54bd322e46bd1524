#include "manager/clients/cli/shell/command.h"

#include <limits.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/base/check.h"
#include "common/base/prose.h"
#include "common/base/reason.h"
#include "common/base/text.h"
#include "common/base/unicode.h"
#include "common/model/typed_addr.h"
#include "common/tls/algorithms.h"
#include "common/tls/credentials.h"
#include "manager/clients/api/base/uncertain_time.h"
#include "manager/clients/cli/shell/connection_use.h"
#include "manager/clients/cli/shell/member_names.h"
#include "manager/clients/cli/shell/option_places.h"
#include "manager/clients/cli/shell/root_certificate.h"
#include "manager/clients/cli/shell/table.h"
#include "manager/clients/documents/yaml_print.h"

const char *cli_shown(const char *text)
{
	static char buf[UNICODE_ESCAPED_BYTES(PATH_MAX)];
	return unicode_escape(text, buf, sizeof buf);
}

static const char *complaint_prefix = "";

void cli_prefix_complaints(const char *prefix)
{
	complaint_prefix = prefix;
}

void cli_complain(const char *format, ...)
{
	char text[2 * ERROR_TEXT_BYTES];
	va_list args;
	va_start(args, format);
	prose_vformat(text, sizeof text, format, args);
	va_end(args);
	fprintf(stderr, "anantactl: %s%s\n", complaint_prefix, cli_shown(text));
}

enum status cli_report(const struct error *err)
{
	bool is_about_managers = err->code == ERR_UNAVAILABLE;
	cli_complain("%s%s%s", member_names_in(err->text), option_places_explain(error_option_word(err->option)),
	             is_about_managers ? "; see `anantactl cluster status`" : "");
	return (enum status)error_row(err)->exit_code;
}

// NULL: neither the option nor the variable has a value.
static const char *given(const char *option, const char *variable)
{
	const char *value = option != NULL ? option : getenv(variable);
	return value != NULL && value[0] != '\0' ? value : NULL;
}

static enum status find_context(struct cli *cli)
{
	struct error err = { 0 };
	if (context_find(&cli->context, &err) == 0 && cli->context.dir[0] == '\0')
		error_set(&err, ERR_INVALID,
		          "no managers are given; use --managers ADDRESS:PORT,... or set ANANTA_MANAGERS. "
		          "`anantactl init` makes a new site");
	if (err.code == 0 &&
	    (given(cli->options->tls_dir, "ANANTA_TLS") != NULL || context_check_access(&cli->context, &err) == 0))
		return STATUS_DONE;
	cli_complain("%s", err.text);
	return STATUS_USAGE;
}

static enum status load_credentials(struct cli *cli)
{
	struct error err = { 0 };
	if (cli->credentials != NULL)
		return STATUS_DONE;
	if (!root_certificate_refresh(cli_credentials_dir(cli), &err) && !cli->makes_keys)
		algorithms_restrict();
	if (err.code != 0)
		cli_complain("warning: %s", err.text);
	if (credentials_load(cli_credentials_dir(cli), &cli->credentials, &err) == 0)
		return STATUS_DONE;
	cli_complain("%s", err.text);
	return STATUS_USAGE;
}

enum status cli_read_managers(struct cli *cli)
{
	if (cli->n_managers > 0) // some commands ask for the list twice
		return load_credentials(cli);
	struct error err = { 0 };
	connection_use_note(CONNECTION_MANAGERS);
	const char *list = given(cli->options->managers, "ANANTA_MANAGERS");
	if (list == NULL && find_context(cli) != STATUS_DONE)
		return STATUS_USAGE;
	if (manager_names_read(list != NULL ? list : cli->context.managers, &cli->names, &err) != 0) {
		cli_complain("managers: %s", err.text);
		return err.code == ERR_INVALID ? STATUS_USAGE : STATUS_UNREACHABLE;
	}
	if (cli->names.unknown.code != 0)
		cli_complain("warning: managers: %s", cli->names.unknown.text);
	for (; cli->n_managers < cli->names.n; cli->n_managers++)
		cli->managers[cli->n_managers] = cli->names.items[cli->n_managers];
	return load_credentials(cli);
}

const char *cli_credentials_dir(const struct cli *cli)
{
	static struct context context;
	struct error err = { 0 };
	connection_use_note(CONNECTION_TLS);
	const char *dir = given(cli->options->tls_dir, "ANANTA_TLS");
	if (dir != NULL)
		return dir;
	if (given(cli->options->managers, "ANANTA_MANAGERS") != NULL && access(CREDENTIALS_DIR, F_OK) == 0)
		return CREDENTIALS_DIR;
	return context_find(&context, &err) == 0 && context.tls[0] != '\0' ? context.tls : CREDENTIALS_DIR;
}

static bool reads_document_from_stdin(const struct options *o)
{
	for (uint32_t i = 0; i < o->n_files; i++)
		if (strcmp(o->files[i], "-") == 0)
			return true;
	return strcmp(o->operands[o->n_operands - 1], "-") == 0;
}

static bool can_ask(const struct cli *cli)
{
	const pid_t foreground = tcgetpgrp(STDERR_FILENO);
	if (cli->means_to_raise || options_has(cli->options, "--yes") || !isatty(STDERR_FILENO))
		return false;
	if (foreground > 0 && foreground != getpgrp()) // reading would stop it, so it counts as a script
		return false;
	return isatty(STDIN_FILENO) || (foreground > 0 && reads_document_from_stdin(cli->options));
}

static void ask_to_continue(void *ret_is_yes)
{
	char answer[16] = "";
	FILE *terminal = isatty(STDIN_FILENO) ? stdin : fopen("/dev/tty", "re");
	fputs("Continue? [y/N] ", stderr);
	if (terminal == NULL || fgets(answer, sizeof answer, terminal) == NULL)
		fputc('\n', stderr);
	*(bool *)ret_is_yes = strcasecmp(answer, "y\n") == 0 || strcasecmp(answer, "yes\n") == 0;
	if (terminal != NULL && terminal != stdin)
		(void)fclose(terminal);
}

static bool confirm_raise(const char *notice, const void *user)
{
	static char confirmed[ERROR_TEXT_BYTES]; // a command submits again after a conflict
	const struct cli *cli = user;
	const bool is_operator = credentials_certificate(cli->credentials)->identity.role == IDENTITY_OPERATOR;
	if (!is_operator || strcmp(confirmed, notice) == 0) // the leader lets only operators raise it
		return true;
	cli_complain("warning: %s", notice);
	bool is_yes = !can_ask(cli);
	if (!is_yes)
		client_work(cli->client, ask_to_continue, &is_yes);
	if (is_yes)
		(void)text_copy(confirmed, sizeof confirmed, notice);
	return is_yes;
}

// A manager would take such a request from a node for the offer of a status link (manager_link_standby.c).
static bool is_node(const struct cli *cli)
{
	const enum identity_role role = credentials_certificate(cli->credentials)->identity.role;
	return role == IDENTITY_MUX || role == IDENTITY_AGENT;
}

// With a longer --timeout than usual, a script waits for a leader. `status` has never done that.
static bool accepts_copy(const struct cli *cli)
{
	if (cli->command == NULL || !cli->command->reads_copy || is_node(cli))
		return false;
	return cli->options->timeout_ms <= DEFAULT_TIMEOUT_MS || cli->command->reports_outage;
}

struct client_config cli_managers(const struct cli *cli)
{
	struct client_config config = { .n_managers = cli->n_managers,
		                            .credentials = cli->credentials,
		                            .timeout_ms = cli->options->timeout_ms,
		                            .is_for_reading = cli->only_reads,
		                            .accepts_copy = accepts_copy(cli),
		                            .confirm_raise = confirm_raise,
		                            .user = cli };
	memcpy(config.managers, cli->managers, sizeof config.managers);
	return config;
}

#define DIGEST_TIMEOUT_MS 60000 // unless --timeout is given: a large state takes seconds

enum status cli_ask_managers(const struct cli *cli, struct cluster_view *ret_view)
{
	struct error err = { 0 };
	struct client_config config = cli_managers(cli);
	const bool wants_digest = options_has(cli->options, "--digest");
	if (wants_digest && cli->options->wait_ms == 0)
		config.timeout_ms = DIGEST_TIMEOUT_MS;
	return cluster_view_ask(&config, wants_digest, ret_view, &err) == 0 ? STATUS_DONE : cli_report(&err);
}

enum status cli_connect(struct cli *cli)
{
	struct error err = { 0 };
	if (cli->client != NULL)
		return STATUS_DONE;
	enum status status = cli_read_managers(cli);
	if (status != STATUS_DONE)
		return status;
	const struct client_config config = cli_managers(cli);
	return client_create(&config, &cli->client, &err) == 0 ? STATUS_DONE : cli_report(&err);
}

enum status cli_send_change(struct cli *cli, struct change *change, uint64_t *ret_version)
{
	struct error err = { 0 };
	struct change_list changes = { .n = 1, .capacity = 1, .items = change };
	enum status status = cli_connect(cli);
	if (status == STATUS_DONE && client_command(cli->client, &changes, ret_version, &err) != 0)
		status = cli_report(&err);
	change_fini(change);
	return status;
}

enum status cli_get_state(struct cli *cli, const struct store **ret_state)
{
	struct error err = { 0 };
	enum status status = cli_connect(cli);
	store_fini(&cli->state);
	if (status == STATUS_DONE && client_get_state(cli->client, &cli->state, &err) != 0)
		status = cli_report(&err);
	*ret_state = &cli->state;
	return status;
}

enum status cli_query(struct cli *cli, struct query query)
{
	struct error err = { 0 };
	enum status status = cli_connect(cli);
	store_fini(&cli->state);
	if (status == STATUS_DONE && client_query(cli->client, query, &cli->state, &err) != 0)
		status = cli_report(&err);
	return status;
}

enum status cli_query_more(struct cli *cli, struct query query)
{
	struct error err = { 0 };
	return client_query_more(cli->client, query, &cli->state, &err) == 0 ? STATUS_DONE : cli_report(&err);
}

enum status cli_query_both(struct cli *cli, struct query first, struct query second)
{
	const enum status status = cli_query(cli, first);
	return status != STATUS_DONE ? status : cli_query_more(cli, second);
}

enum status cli_list_nodes(struct cli *cli, enum node_role role, enum status_detail detail)
{
	struct error err = { 0 };
	// A list of muxes shows no counters of VIPs, so one page of them is enough.
	const struct nodes_request which = { .role = role, .detail = detail, .vip_page = role == ROLE_MUX };
	enum status status = cli_connect(cli);
	node_list_fini(&cli->nodes);
	if (status == STATUS_DONE && client_list_nodes(cli->client, &which, &cli->nodes, &err) != 0)
		status = cli_report(&err);
	return status;
}

void cli_fini(struct cli *cli)
{
	store_fini(&cli->state);
	node_list_fini(&cli->nodes);
	if (cli->client != NULL && cli->context.dir[0] != '\0')
		context_refresh(&cli->context, cli->client);
	client_destroy(cli->client);
	credentials_unref(cli->credentials);
	*cli = (struct cli){ .options = cli->options,
		                 .command = cli->command,
		                 .args = cli->args,
		                 .only_reads = cli->only_reads,
		                 .is_plan = cli->is_plan };
}

enum status cli_parse_addr(const char *what, const char *text, struct ip_addr *ret_addr)
{
	struct error err = { 0 };
	if (typed_addr_parse(text, ret_addr, &err) == 0)
		return STATUS_DONE;
	cli_complain("%s: %s", what, err.text);
	return STATUS_USAGE;
}

static bool prints_yaml;

void cli_choose_yaml(bool is_yaml)
{
	prints_yaml = is_yaml;
}

static void print_document(json_t *document, size_t layout)
{
	document = member_names_in_json(document);
	CHECK(document != NULL); // never less output, with the exit code of success
	if (prints_yaml) {
		fputs(layout == JSON_COMPACT ? "---\n" : "", stdout); // it is one of a stream
		CHECK(yaml_print(document, stdout) || ferror(stdout));
	} else {
		json_dumpf(document, stdout, layout | JSON_PRESERVE_ORDER);
		putchar('\n');
	}
	json_decref(document);
}

void cli_print_json(json_t *document)
{
	print_document(document, JSON_INDENT(2));
}

void cli_print_json_line(json_t *document)
{
	print_document(document, JSON_COMPACT);
}

static void print_nested(json_t *value, int depth)
{
	char *text = json_dumps(value, JSON_INDENT(2) | JSON_PRESERVE_ORDER);
	CHECK(text != NULL);
	const char *line = text;
	for (const char *end; (end = strchr(line, '\n')) != NULL; line = end + 1) {
		fwrite_unlocked(line, 1, (size_t)(end - line) + 1, stdout);
		fwrite_unlocked("        ", 2, (size_t)depth, stdout);
	}
	fputs(line, stdout);
	free(text);
	json_decref(value);
}

void cli_print_item(json_t *item, uint32_t index, int depth)
{
	if (prints_yaml && depth == 0) {
		cli_print_json(json_pack("[o]", item));
		return;
	}
	printf("%c\n%*s", index == 0 ? '[' : ',', 2 * depth + 2, "");
	print_nested(member_names_in_json(item), depth + 1);
}

void cli_end_items(uint32_t n, int depth)
{
	if (n == 0)
		fputs("[]", stdout);
	else if (!prints_yaml || depth > 0)
		printf("\n%*s]", 2 * depth, "");
}

void cli_print_rows(const struct cli *cli, const char *titles, json_t *rows)
{
	if (cli->options->is_json)
		cli_print_json(rows);
	else
		table_print_rows(titles, rows);
}

bool cli_warn_of_uncertain_time(const json_t *answer)
{
	json_t *text = uncertain_time_explain(answer);
	if (text == NULL)
		return false;
	cli_complain("warning: %s", json_string_value(text));
	json_decref(text);
	return true;
}
