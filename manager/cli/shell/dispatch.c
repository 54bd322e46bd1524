#include "manager/cli/shell/dispatch.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/text.h"
#include "common/model/objects/compatibility.h"
#include "manager/api/table/openapi.h"
#include "manager/cli/shell/help.h"
#include "manager/cli/shell/member_operands.h"
#include "manager/cli/shell/option_values.h"
#include "manager/cli/shell/private_io.h"
#include "manager/cli/shell/terminal.h"
#include "manager/cli/shell/vip_operands.h"

static enum status show_version(struct cli *cli, const char *operand)
{
	if (cli != NULL && cli->options->is_json)
		cli_print_json(json_pack("{s:s}", "version", ANANTA_VERSION));
	else
		printf("anantactl %s\n", ANANTA_VERSION);
	return STATUS_DONE;
}

static const struct command version_commands[] = {
	{ "version", NULL, NULL, 0, 0, "print the version of anantactl", "version", show_version },
	{ 0 },
};

const struct command *const dispatch_table[] = { status_commands,     doctor_commands,
	                                             site_commands,       server_commands,
	                                             context_commands,    vip_create_commands,
	                                             vip_commands,        pool_commands,
	                                             snat_commands,       mux_commands,
	                                             host_commands,       dip_commands,
	                                             vm_commands,         network_commands,
	                                             resolver_commands,   group_commands,
	                                             cluster_commands,    settings_commands,
	                                             event_commands,      top_commands,
	                                             apply_commands,      export_commands,
	                                             token_commands,      access_commands,
	                                             kubernetes_commands, kubernetes_node_commands,
	                                             pki_commands,        standing_commands,
	                                             issuer_commands,     grant_commands,
	                                             audit_commands,      fastpath_commands,
	                                             metrics_commands,    capture_commands,
	                                             connection_commands, explain_commands,
	                                             version_commands,    NULL };

// ---- finding ----

// Alone, each is its noun's `list`.
static const char *const plurals[][2] = { { "vips", "vip" },     { "muxes", "mux" },    { "hosts", "host" },
	                                      { "dips", "dip" },     { "groups", "group" }, { "tenants", "tenant" },
	                                      { "grants", "grant" }, { "pools", "pool" },   { "networks", "network" },
	                                      { NULL, NULL } };

// The first that the noun has is meant.
static const char *const synonyms[][2] = { { "ls", "list" },    { "get", "show" },      { "describe", "show" },
	                                       { "rm", "delete" },  { "rm", "remove" },     { "del", "delete" },
	                                       { "del", "remove" }, { "delete", "remove" }, { "remove", "delete" },
	                                       { NULL, NULL } };

static const char *singular(const char *noun)
{
	for (size_t i = 0; plurals[i][0] != NULL; i++)
		if (strcmp(plurals[i][0], noun) == 0)
			return plurals[i][1];
	return noun;
}

// Of a noun that is a command alone, whatever word follows.
static const struct command *find_exactly(const char *noun, const char *verb)
{
	for (const struct command *const *group = dispatch_table; *group != NULL; group++)
		for (const struct command *c = *group; c->noun != NULL; c++)
			if (strcmp(c->noun, noun) == 0 && (c->verb == NULL || (verb != NULL && strcmp(c->verb, verb) == 0)))
				return c;
	return NULL;
}

const struct command *dispatch_find(const char *noun, const char *verb, int *ret_n_words)
{
	const struct command *c = find_exactly(singular(noun), verb == NULL && singular(noun) != noun ? "list" : verb);
	for (size_t i = 0; c == NULL && verb != NULL && synonyms[i][0] != NULL; i++)
		if (strcmp(synonyms[i][0], verb) == 0)
			c = find_exactly(singular(noun), synonyms[i][1]);
	*ret_n_words = c != NULL && c->verb != NULL && verb != NULL ? 2 : 1;
	return c;
}

// "list, show, apply". False: there is no such noun.
static bool list_verbs(const char *noun, char *buf, size_t size)
{
	buf[0] = '\0';
	for (const struct command *const *group = dispatch_table; *group != NULL; group++)
		for (const struct command *c = *group; c->noun != NULL; c++)
			if (c->verb != NULL && strcmp(c->noun, singular(noun)) == 0)
				(void)text_format(buf + strlen(buf), size - strlen(buf), "%s%s", buf[0] != '\0' ? ", " : "", c->verb);
	return buf[0] != '\0';
}

// One word is misspelled and the other is right, or the two are swapped.
static bool may_be_meant(const struct command *c, const char *noun, const char *verb, bool is_noun_known)
{
	if (c->verb == NULL || verb == NULL)
		return c->verb == NULL && !is_noun_known && text_is_like(noun, c->noun);
	if (is_noun_known)
		return strcmp(singular(noun), c->noun) == 0 && text_is_like(verb, c->verb);
	return (text_is_like(noun, c->noun) && strcmp(verb, c->verb) == 0) ||
	       (strcmp(singular(verb), c->noun) == 0 && strcmp(noun, c->verb) == 0);
}

static enum status complain_unknown(const char *noun, const char *verb)
{
	char asked[COMMAND_NAME_BYTES];
	char name[COMMAND_NAME_BYTES];
	char verbs[ERROR_TEXT_BYTES];
	const bool is_noun_known = list_verbs(noun, verbs, sizeof verbs);
	(void)text_format(asked, sizeof asked, "%s%s%s", noun, verb != NULL ? " " : "", verb != NULL ? verb : "");
	for (const struct command *const *group = dispatch_table; *group != NULL; group++) {
		for (const struct command *c = *group; c->noun != NULL; c++) {
			if (may_be_meant(c, noun, verb, is_noun_known)) {
				cli_complain("unknown command \"%s\"; did you mean `anantactl %s`?", asked, command_name(c, name));
				return STATUS_USAGE;
			}
		}
	}
	if (is_noun_known && verb == NULL)
		cli_complain("%s: a subcommand is missing; try `anantactl %s --help`", noun, noun);
	else if (is_noun_known)
		cli_complain("unknown command \"%s\"; %s has: %s", asked, singular(noun), verbs);
	else
		cli_complain("unknown command \"%s\"; try `anantactl --help`", asked);
	return STATUS_USAGE;
}

// ---- running ----

static enum status show_openapi(void)
{
	struct error err = { 0 };
	json_t *description = NULL;
	if (openapi_make(&description, &err) != 0)
		return cli_report(&err);
	cli_print_json(description);
	return STATUS_DONE;
}

static enum status show_help(const char *noun, const char *verb)
{
	char verbs[ERROR_TEXT_BYTES];
	int n_words;
	const struct command *c = noun != NULL ? dispatch_find(noun, verb, &n_words) : NULL;
	if (noun == NULL)
		help_print_all(dispatch_table);
	else if (c != NULL)
		help_print_command(c);
	else if (strcmp(noun, "man") == 0)
		help_print_manual(dispatch_table);
	else if (strcmp(noun, "markdown") == 0)
		help_print_markdown(dispatch_table);
	else if (strcmp(noun, "openapi") == 0)
		return show_openapi();
	else if (verb == NULL && list_verbs(noun, verbs, sizeof verbs))
		help_print_noun(dispatch_table, noun);
	else
		return complain_unknown(noun, verb);
	return STATUS_DONE;
}

static enum status check_options(const struct command *c, const struct options *o)
{
	char name[COMMAND_NAME_BYTES];
	command_name(c, name);
	for (option_set bit = 1; bit < OPTION_BIT(OPTION_BITS); bit <<= 1) {
		if ((c->required & bit) != 0 && (o->given & bit) == 0) {
			cli_complain("%s: %s is missing; try `anantactl %s --help`", name, help_option_usage(c, bit), name);
			return STATUS_USAGE;
		}
		if ((o->given & bit) != 0 && ((c->required | c->optional) & bit) == 0) {
			cli_complain("%s: %s is not an option of this command", name, option_usage(bit));
			return STATUS_USAGE;
		}
	}
	return STATUS_DONE;
}

// "CLIENT VIP" are two.
static int count_operands(const struct command *c)
{
	int n = c->operand != NULL;
	for (const char *at = c->operand; at != NULL && *at != '\0'; at++)
		n += *at == ' ';
	return n;
}

// Is the output all that it is for? Others have made their change, whatever becomes of the sentence that says so.
static bool only_prints(const struct command *c, const struct options *o)
{
	static const char *const verbs[] = { "list",   "show", "history", "whohad", "lookup",
		                                 "status", "plan", "check",   "inspect" };
	if (c->verb == NULL)
		return (c->optional & (OPTION_DRY_RUN | OPTION_YES)) == 0 || options_has(o, OPTION_DRY_RUN);
	for (size_t i = 0; i < sizeof verbs / sizeof *verbs; i++)
		if (strcmp(c->verb, verbs[i]) == 0)
			return true;
	return options_has(o, OPTION_DRY_RUN);
}

static bool only_reads(const struct command *c, const struct options *o)
{
	const bool plans = options_has(o, OPTION_DRY_RUN) || (c->verb != NULL && strcmp(c->verb, "plan") == 0);
	return only_prints(c, o) && !plans;
}

// A cluster whose managers do not answer counts as a current one.
static bool keeps_earlier_release(struct cli *cli)
{
	return cli_query(cli, query_all(OBJECT_CLUSTER, 0)) == STATUS_DONE &&
	       compatibility_release(&cli->state, cli->state.settings.compatibility) != COMPATIBILITY_CURRENT;
}

static enum status run_command(const struct command *c, int n_words, const struct options *o)
{
	char name[COMMAND_NAME_BYTES];
	const int n_wanted = n_words + count_operands(c);
	const bool takes_many = c->operand != NULL && strstr(c->operand, "...") != NULL;
	if (c->operand != NULL && c->operand[0] != '[' && !takes_many && o->n_operands < n_wanted) {
		cli_complain("%s: %s is missing", command_name(c, name), c->operand);
		return STATUS_USAGE;
	}
	enum status status = check_options(c, o);
	if (status != STATUS_DONE)
		return status;
	if (o->n_operands > n_wanted && !takes_many) {
		cli_complain("%s: \"%.60s\" is one argument too many; try `anantactl %s --help`", command_name(c, name),
		             o->operands[n_wanted], name);
		return STATUS_USAGE;
	}
	struct options resolved = *o;
	struct vip_operands room;
	struct cli cli = { .options = &resolved, .only_reads = only_reads(c, o) };
	struct member_operands members = { 0 };
	char *lists = NULL;
	if (strcmp(c->noun, "network") != 0) // those print private addresses themselves
		private_io_begin(&cli, &cli.client, o->is_json);
	const bool may_lift = option_values_would_lift(c, n_words, o) && keeps_earlier_release(&cli);
	status = option_values_check_empty(c, n_words, o, cli.only_reads, may_lift);
	if (status == STATUS_DONE)
		status = option_values_merge(c, &resolved, &lists);
	if (status == STATUS_DONE)
		status = option_values_clear_lists(&cli, c, n_words, &resolved);
	if (status == STATUS_DONE)
		status = member_operands_resolve(&cli, c, n_words, &resolved, &members);
	if (status == STATUS_DONE)
		status = vip_operands_resolve(c, n_words, &resolved, &room);
	if (status == STATUS_DONE)
		status = c->run(&cli, resolved.operands[n_words]);
	private_io_end();
	cli_fini(&cli);
	member_operands_fini(&members);
	memory_free(lists);
	return status;
}

static enum status finish(enum status status, bool is_output_all)
{
	return !terminal_finish() && is_output_all && status == STATUS_DONE ? STATUS_USAGE : status;
}

enum status dispatch_run(const struct options *options)
{
	const char *noun = options->operands[0];
	const char *verb = options->operands[1];
	int n_words = 0;
	const struct command *c = noun != NULL ? dispatch_find(noun, verb, &n_words) : NULL;
	if (options->wants_version && c != NULL && ((c->optional & OPTION_VERSION) != 0 || c->required == OPTION_TO)) {
		cli_complain("%s", (c->optional & OPTION_VERSION) != 0
		                       ? "--version: needs a value here"
		                       : "--version is not an option of this command; use --to N");
		return STATUS_USAGE;
	}
	if (options->wants_version)
		return finish(show_version(NULL, NULL), true);
	if (noun != NULL && strcmp(noun, "help") == 0)
		return finish(show_help(verb, options->operands[2]), true);
	if (options->wants_help)
		return finish(show_help(noun, verb), true);
	if (noun == NULL) {
		cli_complain("a command is missing; try `anantactl --help`");
		return STATUS_USAGE;
	}
	return c != NULL ? finish(run_command(c, n_words, options), only_prints(c, options)) : complain_unknown(noun, verb);
}
