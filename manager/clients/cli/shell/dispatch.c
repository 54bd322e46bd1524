#include "manager/clients/cli/shell/dispatch.h"

#include <string.h>
#include <unistd.h>

#include "common/base/scope.h"
#include "common/base/text.h"
#include "manager/clients/api/base/private_addresses.h"
#include "manager/clients/api/facts/copy_source.h"
#include "manager/clients/api/table/openapi.h"
#include "manager/clients/cli/shell/binding.h"
#include "manager/clients/cli/shell/help.h"
#include "manager/clients/cli/shell/member_names.h"
#include "manager/clients/cli/shell/option_places.h"
#include "manager/clients/cli/shell/option_values.h"
#include "manager/clients/cli/shell/other_words.h"
#include "manager/clients/cli/shell/terminal.h"
#include "manager/clients/cli/shell/typed_names.h"
#include "manager/clients/cli/shell/unused_input.h"

static enum status show_version(struct cli *cli, const char *operand)
{
	if (cli != nullptr && cli->options->is_json)
		cli_print_json(json_pack("{s:s}", "version", ANANTA_VERSION));
	else
		printf("anantactl %s\n", ANANTA_VERSION);
	return STATUS_DONE;
}

// clang-format off
static const struct command version_commands[] = {
	{ "version", nullptr, READS, TOPIC_OBSERVE, "print the version of anantactl", "version", .run = show_version },
	{ 0 },
};
// clang-format on

const struct command *const dispatch_table[] = { status_commands,
	                                             doctor_commands,
	                                             site_commands,
	                                             server_commands,
	                                             probe_commands,
	                                             context_commands,
	                                             vip_create_commands,
	                                             vip_commands,
	                                             pool_commands,
	                                             snat_commands,
	                                             mux_commands,
	                                             host_commands,
	                                             dip_commands,
	                                             vm_commands,
	                                             network_commands,
	                                             resolver_commands,
	                                             group_commands,
	                                             cluster_commands,
	                                             settings_commands,
	                                             event_commands,
	                                             top_commands,
	                                             apply_commands,
	                                             export_commands,
	                                             token_commands,
	                                             access_commands,
	                                             kubernetes_commands,
	                                             kubernetes_node_commands,
	                                             pki_commands,
	                                             standing_commands,
	                                             issuer_commands,
	                                             grant_commands,
	                                             audit_commands,
	                                             fastpath_commands,
	                                             metrics_commands,
	                                             capture_commands,
	                                             connection_commands,
	                                             connection_list_commands,
	                                             explain_commands,
	                                             router_commands,
	                                             version_commands,
	                                             nullptr };

// ---- finding ----

// A plural without a verb stands for its noun's `list`.
static const char *const plurals[][2] = { { "vips", "vip" },       { "muxes", "mux" },    { "hosts", "host" },
	                                      { "dips", "dip" },       { "groups", "group" }, { "tenants", "tenant" },
	                                      { "grants", "grant" },   { "pools", "pool" },   { "networks", "network" },
	                                      { "servers", "server" }, { "vms", "vm" },       { "tokens", "token" },
	                                      { nullptr, nullptr } };

// A typed verb stands for the first of its synonyms that the noun has.
static const char *const synonyms[][2] = { { "ls", "list" },    { "get", "show" },      { "describe", "show" },
	                                       { "rm", "delete" },  { "rm", "remove" },     { "del", "delete" },
	                                       { "del", "remove" }, { "delete", "remove" }, { "remove", "delete" },
	                                       { nullptr, nullptr } };

static const char *singular(const char *noun)
{
	for (size_t i = 0; plurals[i][0] != nullptr; i++)
		if (strcmp(plurals[i][0], noun) == 0)
			return plurals[i][1];
	return noun;
}

// Finds the command with this noun and verb. A command that has no verb matches whatever word follows its noun.
static const struct command *find_exactly(const char *noun, const char *verb)
{
	EACH_COMMAND (c, dispatch_table)
		if (strcmp(c->noun, noun) == 0 && (c->verb == nullptr || (verb != nullptr && strcmp(c->verb, verb) == 0)))
			return c;
	return nullptr;
}

const struct command *dispatch_find(const char *noun, const char *verb, int *ret_n_words)
{
	const struct command *c = find_exactly(singular(noun), verb == nullptr && singular(noun) != noun ? "list" : verb);
	for (size_t i = 0; c == nullptr && verb != nullptr && synonyms[i][0] != nullptr; i++)
		if (strcmp(synonyms[i][0], verb) == 0)
			c = find_exactly(singular(noun), synonyms[i][1]);
	*ret_n_words = c != nullptr && c->verb != nullptr && verb != nullptr ? 2 : 1;
	return c;
}

// Writes the verbs of a noun, as in "list, show, apply". Returns false if there is no such noun.
static bool list_verbs(const char *noun, char *buf, size_t size)
{
	buf[0] = '\0';
	EACH_COMMAND (c, dispatch_table)
		if (c->verb != nullptr && strcmp(c->noun, singular(noun)) == 0)
			text_format(buf + strlen(buf), size - strlen(buf), "%s%s", buf[0] != '\0' ? ", " : "", c->verb);
	return buf[0] != '\0';
}

// Returns true if two adjacent letters are swapped, as in "vpi" for "vip". text_is_like counts that as two typos, which
// is too many for a short word.
static bool has_letters_swapped(const char *typed, const char *word)
{
	size_t i = 0;
	while (typed[i] != '\0' && typed[i] == word[i])
		i++;
	return typed[i] != '\0' && word[i] != '\0' && typed[i] == word[i + 1] && typed[i + 1] == word[i] &&
	       strcmp(typed + i + 2, word + i + 2) == 0;
}

// Rates how well the typed word matches: 3 for an equal word or a synonym, 2 for a typo or another tool's word, 1 for a
// prefix, and 0 if the words differ.
static int rate_word(const char *typed, const char *word)
{
	if (strcmp(singular(typed), word) == 0)
		return 3;
	for (size_t i = 0; synonyms[i][0] != nullptr; i++)
		if (strcmp(synonyms[i][0], typed) == 0 && strcmp(synonyms[i][1], word) == 0)
			return 3;
	if (other_words_has_verb(word, typed) || text_is_like(typed, word) || has_letters_swapped(typed, word))
		return 2;
	return strlen(typed) >= 3 && strncmp(typed, word, strlen(typed)) == 0;
}

// Rates how likely the user meant this command, from 0 for not at all. Either word may have a typo, and the two may be
// swapped.
static int rate_command(const struct command *c, const char *noun, const char *verb)
{
	if (c->verb == nullptr)
		return 3 * rate_word(noun, c->noun);
	if (verb == nullptr)
		return 0;
	const int in_order = rate_word(noun, c->noun) * rate_word(verb, c->verb);
	const int swapped = rate_word(verb, c->noun) * rate_word(noun, c->verb);
	return in_order > swapped ? in_order : swapped;
}

// Writes the most likely command, such as "vip list", or "help NOUN" if only the noun fits. Returns false if nothing is
// like the words.
static bool suggest_command(const char *noun, const char *verb, bool is_noun_known, char buf[COMMAND_NAME_BYTES])
{
	int best = 0;
	if (verb != nullptr && singular(verb) != verb && rate_word(noun, "show") == 3) // "get vips"
		noun = "list";
	EACH_COMMAND (c, dispatch_table) {
		const bool is_of_other_noun = is_noun_known && strcmp(c->noun, singular(noun)) != 0;
		if (!is_of_other_noun && rate_command(c, noun, verb) > best) {
			best = rate_command(c, noun, verb);
			command_name(c, buf);
		}
	}
	EACH_COMMAND (c, dispatch_table)
		if (best == 0 && !is_noun_known && rate_word(noun, c->noun) > 0)
			best = text_format(buf, COMMAND_NAME_BYTES, "help %s", c->noun);
	return best > 0;
}

// Writes the nouns that have this verb, as in "mux, host, dip". Returns false if there is none.
static bool list_nouns(const char *verb, char *buf, size_t size)
{
	buf[0] = '\0';
	EACH_COMMAND (c, dispatch_table)
		if (c->verb != nullptr && rate_word(verb, c->verb) == 3)
			text_format(buf + strlen(buf), size - strlen(buf), "%s%s", buf[0] != '\0' ? ", " : "", c->noun);
	return buf[0] != '\0';
}

static enum status refuse_unknown(const char *const *operands)
{
	const char *noun = operands[0];
	const char *verb = operands[1];
	char asked[COMMAND_NAME_BYTES];
	char meant[COMMAND_NAME_BYTES];
	char words[ERROR_TEXT_BYTES];
	const bool is_noun_known = list_verbs(noun, words, sizeof words);
	text_format(asked, sizeof asked, "%s%s%s", noun, verb != nullptr ? " " : "", verb != nullptr ? verb : "");
	if (other_words_suggest(dispatch_table, operands, meant) || suggest_command(noun, verb, is_noun_known, meant))
		cli_complain("unknown command \"%s\"; did you mean `anantactl %s`?", asked, meant);
	else if (is_noun_known && verb == nullptr)
		cli_complain("%s: a subcommand is missing; try `anantactl %s --help`", noun, noun);
	else if (is_noun_known)
		cli_complain("unknown command \"%s\"; %s has: %s", asked, singular(noun), words);
	else if (list_nouns(noun, words, sizeof words))
		cli_complain("unknown command \"%s\"; the noun comes first, and these have `%s`: %s", asked, noun, words);
	else
		cli_complain("unknown command \"%s\"; try `anantactl --help`", asked);
	return STATUS_USAGE;
}

// Returns the option among `rows` that is most like the typed one, or `best` if none is more like it than *rating.
static const struct parameter *find_like_option(const struct parameter *rows, const char *typed,
                                                const struct parameter *best, int *rating)
{
	EACH_PARAMETER (p, rows) {
		const char *name = p->name + strlen("--");
		int own = text_is_like(typed, name) || has_letters_swapped(typed, name);
		if (strncmp(typed, name, strlen(typed)) == 0 || other_words_has_option(name, typed))
			own = 2;
		if (own > *rating) {
			*rating = own;
			best = p;
		}
	}
	return best;
}

// Prints the error, with advice that fits the command. `c` may be NULL, and `option` may be "".
static enum status refuse_option(const struct command *c, const char *option, const char *complaint)
{
	int rating = 0;
	char commands[ERROR_TEXT_BYTES];
	const struct parameter *like = nullptr;
	if (option[0] != '\0') {
		like = find_like_option(c != nullptr ? c->options : nullptr, option + strlen("--"), nullptr, &rating);
		like = find_like_option(global_options, option + strlen("--"), like, &rating);
	}
	if (like != nullptr)
		cli_complain("%s; did you mean %s?", complaint, like->name);
	else if (c != nullptr && option[0] != '\0' && strstr(c->example, " set ") != nullptr &&
	         strchr(c->example, '=') != nullptr)
		cli_complain("%s; set a field as in `anantactl %s`", complaint, c->example);
	else if (c != nullptr && option[0] != '\0' &&
	         other_words_suggest(dispatch_table, (const char *[]){ c->noun, option + strlen("--"), nullptr },
	                             commands) &&
	         strchr(commands, '=') != nullptr)
		cli_complain("%s; set it with `anantactl %s`", complaint, commands);
	else if (c != nullptr && option_places_list(dispatch_table, option, c->noun, commands) == 1)
		cli_complain("%s, but of %s; try `anantactl %s --help`", complaint, commands, COMMAND_NAME_TEXT(c));
	else if (c != nullptr)
		cli_complain("%s; try `anantactl %s --help`", complaint, COMMAND_NAME_TEXT(c));
	else
		cli_complain("%s; try `anantactl --help`", complaint);
	return STATUS_USAGE;
}

enum status dispatch_refuse(const struct options *options, const struct error *err)
{
	int n_words;
	if (options->n_operands == 0)
		return refuse_option(nullptr, options->unknown, err->text);
	const struct command *c = dispatch_find(options->operands[0], options->operands[1], &n_words);
	if (c == nullptr && options->n_operands > 1) { // the command is the earlier fault, and may be another tool's
		(void)refuse_unknown(options->operands);
		cli_complain("%s", err->text);
		return STATUS_USAGE;
	}
	return refuse_option(c, options->unknown, err->text);
}

// ---- running ----

static enum status show_openapi(void)
{
	struct error err = {};
	json_t *description = nullptr;
	if (openapi_make(&description, &err) != 0)
		return cli_report(&err);
	cli_print_json(description);
	return STATUS_DONE;
}

static enum status show_help(const char *const *operands)
{
	const char *noun = operands[0];
	const char *verb = operands[1];
	char verbs[ERROR_TEXT_BYTES];
	int n_words;
	const struct command *c = noun != nullptr ? dispatch_find(noun, verb, &n_words) : nullptr;
	if (noun == nullptr && isatty(STDOUT_FILENO)) // scripts read the whole list from a pipe
		help_print_overview(dispatch_table);
	else if (noun == nullptr || strcmp(noun, "all") == 0)
		help_print_all(dispatch_table);
	else if (c != nullptr)
		help_print_command(c);
	else if (strcmp(noun, "man") == 0)
		help_print_manual(dispatch_table);
	else if (strcmp(noun, "markdown") == 0)
		help_print_markdown(dispatch_table);
	else if (strcmp(noun, "openapi") == 0)
		return show_openapi();
	else if (verb == nullptr && list_verbs(noun, verbs, sizeof verbs))
		help_print_noun(dispatch_table, noun);
	else
		return refuse_unknown(operands);
	return STATUS_DONE;
}

// Writes the options of which the command needs one, as in "--tenant, --groups or --egress-pps". Returns false if the
// command has no such options, or if one of them is given.
static bool list_missing_choice(const struct command *c, const struct options *o, char *buf, size_t size)
{
	const char *last = nullptr;
	buf[0] = '\0';
	EACH_PARAMETER (p, c->options) {
		if (p->presence != ONE_OF)
			continue;
		if (options_has(o, p->name))
			return false;
		if (last != nullptr)
			text_format(buf + strlen(buf), size - strlen(buf), "%s%s", buf[0] != '\0' ? ", " : "", last);
		last = p->name;
	}
	return last != nullptr && text_format(buf + strlen(buf), size - strlen(buf), " or %s", last);
}

static enum status check_options(const struct command *c, const struct options *o)
{
	char name[COMMAND_NAME_BYTES];
	char text[ERROR_TEXT_BYTES];
	command_name(c, name);
	for (const struct given_option *given = o->given; given < o->given + o->n_given; given++) {
		if (command_option(c, given->row->name) == nullptr) {
			char usage[PARAMETER_USAGE_BYTES];
			text_format(text, sizeof text, "%s: %s is not an option of this command", name,
			            parameter_usage(given->row, usage));
			return refuse_option(c, given->row->name, text);
		}
	}
	EACH_PARAMETER (p, c->options) {
		if (p->presence != REQUIRED || options_has(o, p->name))
			continue;
		const char *object = c->operands != nullptr ? o->operands[2] : nullptr;
		if (strcmp(p->name, "--to") == 0 && find_exactly(c->noun, "history") != nullptr)
			cli_complain("%s: --to N is missing; `anantactl %s history%s%.130s` lists the versions", name, c->noun,
			             object != nullptr ? " " : "", object != nullptr ? object : "");
		else
			cli_complain("%s: %s is missing; try `anantactl %s --help`", name, parameter_usage(p, text), name);
		return STATUS_USAGE;
	}
	if (!list_missing_choice(c, o, text, sizeof text))
		return STATUS_DONE;
	cli_complain("%s: needs %s", name, text);
	return STATUS_USAGE;
}

// Checks the number of operands. A command that takes any number of operands reports the missing ones itself.
static enum status check_operands(const struct command *c, const char *const *operands)
{
	char name[COMMAND_NAME_BYTES];
	EACH_PARAMETER (p, c->operands)
		if (p->is_many)
			return STATUS_DONE;
	EACH_PARAMETER (p, c->operands) {
		if (*operands == nullptr && p->presence == REQUIRED) {
			cli_complain("%s: %s is missing", command_name(c, name), p->name);
			return STATUS_USAGE;
		}
		operands += *operands != nullptr;
	}
	if (*operands == nullptr)
		return STATUS_DONE;
	cli_complain("%s: \"%.60s\" is one argument too many; try `anantactl %s --help`", command_name(c, name), *operands,
	             name);
	return STATUS_USAGE;
}

static enum effect effect_of(const struct command *c, const struct options *o)
{
	return options_has(o, "--dry-run") ? PLANS : c->effect;
}

// Reports an answer that came from a manager's own copy of the state. Even "not found" may be out of date there, so the
// exit code is always the one for a missing leader.
static enum status report_copy(const struct cli *cli, enum status status)
{
	char text[COPY_SOURCE_TEXT_BYTES];
	if (cli->client == nullptr || client_copy_source(cli->client).manager == 0)
		return status;
	(void)fflush(stdout);
	if (!cli->command->reports_outage)
		cli_complain("%s", copy_source_format(client_copy_source(cli->client), text));
	return STATUS_UNREACHABLE;
}

static enum status run_command(const struct command *c, int n_words, const struct options *o)
{
	struct options resolved = *o;
	const char **operands = resolved.operands + n_words;
	if (check_options(c, o) != STATUS_DONE || check_operands(c, operands) != STATUS_DONE)
		return STATUS_USAGE;
	unused_input_warn(c, o, operands);
	option_places_begin(dispatch_table, c);
	struct cli cli = { .options = &resolved,
		               .command = c,
		               .args = json_object(),
		               .only_reads = effect_of(c, o) == READS,
		               .is_plan = effect_of(c, o) == PLANS };
	json_auto_t *addresses = json_array();
	SCOPED_MEMORY char *lists = nullptr;
	enum status status = STATUS_DONE;
	if (!c->has_private_addresses)
		member_names_begin(
			(struct member_source){ &cli.client, private_format_dip, private_show_text, private_show_json });
	if (!cli.only_reads || c->refuses_empty_values)
		status = option_values_check_empty(c, operands[0], o);
	if (status == STATUS_DONE)
		status = option_values_merge(c, operands[0], &resolved, &lists);
	if (status == STATUS_DONE)
		status = option_values_clear_lists(&cli, c, operands[0], &resolved);
	if (status == STATUS_DONE)
		status = typed_names_resolve(&cli, &resolved, operands, addresses);
	if (status == STATUS_DONE && c->operation != nullptr)
		status = binding_read(&cli, operands);
	if (status == STATUS_DONE)
		status = c->run != nullptr ? c->run(&cli, operands[0]) : binding_run(&cli);
	status = report_copy(&cli, status);
	member_names_end();
	cli_fini(&cli);
	if (status == STATUS_DONE)
		unused_input_warn_of_connection(o);
	json_decref(cli.args);
	return status;
}

static enum status finish_output(enum status status, bool is_output_all)
{
	return !terminal_finish() && is_output_all && status == STATUS_DONE ? STATUS_USAGE : status;
}

// `--version` without a value would print the program's version, where the user has meant an object's.
static bool refuse_bare_version(const struct command *c)
{
	const struct parameter *to = command_option(c, "--to");
	if (command_option(c, "--version") != nullptr)
		cli_complain("--version: needs a value here");
	else if (to != nullptr && to->type == VALUE_NUMBER)
		cli_complain("--version is not an option of this command; use --to N");
	else
		return false;
	return true;
}

enum status dispatch_run(const struct options *options)
{
	const char *noun = options->operands[0];
	const char *verb = options->operands[1];
	int n_words = 0;
	cli_choose_yaml(options->is_yaml);
	const struct command *c = noun != nullptr ? dispatch_find(noun, verb, &n_words) : nullptr;
	if (options->wants_version && c != nullptr && refuse_bare_version(c))
		return STATUS_USAGE;
	if (options->wants_version && noun != nullptr)
		cli_complain("warning: --version prints the version of anantactl, so the command is not run");
	if (noun != nullptr && options->n_operands > 3 && strcmp(noun, "help") == 0)
		cli_complain("warning: help ignores the words from \"%.60s\" on", options->operands[3]);
	if (options->wants_version)
		return finish_output(show_version(nullptr, nullptr), true);
	if (noun != nullptr && strcmp(noun, "help") == 0)
		return finish_output(show_help(options->operands + 1), true);
	if (options->wants_help)
		return finish_output(show_help(options->operands), true);
	if (noun == nullptr && isatty(STDOUT_FILENO))
		help_print_overview(dispatch_table);
	else if (noun == nullptr)
		cli_complain("a command is missing; try `anantactl --help`");
	if (noun == nullptr)
		return STATUS_USAGE;
	if (c == nullptr)
		return refuse_unknown(options->operands);
	return finish_output(run_command(c, n_words, options), effect_of(c, options) != CHANGES);
}
