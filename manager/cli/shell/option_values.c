#include "manager/cli/shell/option_values.h"

#include <string.h>

#include "common/base/list_reader.h"
#include "common/base/memory.h"
#include "common/base/text.h"
#include "manager/cli/shell/call.h"
#include "manager/cli/shell/help.h"

#define DIP_POLICY (OPTION_TENANT | OPTION_GROUPS)
#define CLEARABLE_LISTS \
	(OPTION_GROUPS | OPTION_PREFIXES | OPTION_VIP_PREFIXES | OPTION_TENANTS | OPTION_OUTSIDE | OPTION_DNS)
#define RESTRICTIONS (OPTION_PREFIXES | OPTION_TENANTS) // of a placer, and of `kubernetes add`
#define SWEEPING_OPTIONS (OPTION_PRUNE | OPTION_TAKE_OVER | OPTION_YES)

// A rule applies if the command's name and first operand begin with its words.
struct rule {
	const char *command; // NULL ends a list
	option_set options;
};

// In these commands an empty value means "none".
// A placer's grant and the prefixes of `kubernetes add` have no row, since they allow everything when they are empty.
static const struct rule clearing_options[] = {
	{ "pool ", OPTION_TENANTS },
	{ "host set", OPTION_PREFIXES | OPTION_TENANTS | OPTION_OUTSIDE },
	{ "host attach", DIP_POLICY },
	{ "vm start", DIP_POLICY },
	{ "dip set", DIP_POLICY },
	{ "grant set", OPTION_VIP_PREFIXES | OPTION_VERBS },
	{ "grant set tenant/", OPTION_PREFIXES },
	{ "grant set agent/", OPTION_PREFIXES | OPTION_TENANTS },
	{ 0 },
};

// Before 0.4.0 an empty value lifted these restrictions, and it still does in a cluster that keeps such a release.
static const struct rule lifting_options[] = {
	{ "grant set placer/", RESTRICTIONS },
	{ "kubernetes add", OPTION_PREFIXES },
	{ 0 },
};

// These commands refuse an empty value themselves, with the exit code that they were released with.
static const struct rule checked_options[] = {
	{ "vip create", OPTION_POOL | OPTION_TENANT },
	{ "kubernetes add", OPTION_POOL },
	{ "cluster add", OPTION_API | OPTION_RAFT },
	{ 0 },
};

static const char *name_at(uint32_t index, char buf[OPTION_NAME_BYTES])
{
	if (index >= OPTION_BITS)
		return option_name(global_options[index - OPTION_BITS].usage, buf);
	return option_name(option_usage(OPTION_BIT(index)), buf);
}

// ---- empty values ----

// "$A,$B" is as empty as "$A".
static bool is_empty(const char *text)
{
	return list_count(text) == 0;
}

static option_set find_options(const struct rule *rules, const struct command *c, const char *operand)
{
	char name[COMMAND_NAME_BYTES];
	char line[2 * COMMAND_NAME_BYTES];
	option_set options = 0;
	(void)text_format(line, sizeof line, "%s %s", command_name(c, name), operand != NULL ? operand : "");
	for (const struct rule *r = rules; r->command != NULL; r++)
		if (strncmp(line, r->command, strlen(r->command)) == 0)
			options |= r->options;
	return options;
}

static enum status refuse_empty(const struct command *c, uint32_t index)
{
	char command[COMMAND_NAME_BYTES];
	char name[OPTION_NAME_BYTES];
	cli_complain("%s: %s is empty, as when a variable is unset; give a value", command_name(c, command),
	             name_at(index, name));
	return STATUS_USAGE;
}

// An empty --managers or --tls falls back to the default, which may be another cluster or a certificate with more rights.
static enum status check_connection(const struct command *c, const struct options *o, uint32_t index)
{
	char name[OPTION_NAME_BYTES];
	if (options_has(o, SWEEPING_OPTIONS))
		return refuse_empty(c, index);
	cli_complain("warning: %s is empty, so this machine's default is used", name_at(index, name));
	return STATUS_DONE;
}

static bool lifts(const struct command *c, const char *operand, uint32_t index)
{
	return index < OPTION_BITS && (find_options(lifting_options, c, operand) & OPTION_BIT(index)) != 0;
}

bool option_values_would_lift(const struct command *c, int n_words, const struct options *o)
{
	for (const struct option_value *v = o->occurrences; v < o->occurrences + o->n_occurrences; v++)
		if (is_empty(v->text) && lifts(c, o->operands[n_words], v->index))
			return true;
	return false;
}

static void warn_of_lifting(uint32_t index)
{
	char name[OPTION_NAME_BYTES];
	cli_complain("warning: %s is empty, which lifts the restriction; write '[]' if you mean that",
	             name_at(index, name));
}

// "web1,$UNSET" has always passed for "web1", so it only gets a warning.
static void warn_of_empty_item(const struct command *c, const struct option_value *v)
{
	if (v->index >= OPTION_BITS || is_empty(v->text) || !option_values_is_list(c, OPTION_BIT(v->index)))
		return;
	const char *usage = help_option_usage(c, OPTION_BIT(v->index));
	if (!list_is_none(v->text) && list_check_complete(v->text, NULL) != 0)
		cli_complain("warning: %.*s has an empty item, which is ignored; is a variable unset?",
		             (int)strcspn(usage, " "), usage);
}

enum status option_values_check_empty(const struct command *c, int n_words, const struct options *o, bool only_reads,
                                      bool may_lift)
{
	// The output of `export` goes to `apply --prune`, which would delete everything that is missing from it.
	if (only_reads && strcmp(c->noun, "export") != 0)
		return STATUS_DONE;
	const char *operand = o->operands[n_words];
	const option_set passed = find_options(clearing_options, c, operand) | find_options(checked_options, c, operand);
	enum status status = STATUS_DONE;
	for (uint32_t i = 0; status == STATUS_DONE && i < o->n_occurrences; i++) {
		const struct option_value *v = &o->occurrences[i];
		warn_of_empty_item(c, v);
		if (!is_empty(v->text))
			continue;
		if (v->index >= OPTION_BITS)
			status = check_connection(c, o, v->index);
		else if (may_lift && lifts(c, operand, v->index))
			warn_of_lifting(v->index);
		else if ((passed & OPTION_BIT(v->index)) == 0)
			status = refuse_empty(c, v->index);
	}
	return status;
}

// ---- "none" ----

// Released versions read `--tenants none` as a name. It stays one unless the managers say that no such tenant exists.
static enum status find_tenant_none(struct cli *cli, bool *ret_may_exist)
{
	struct api_call call;
	json_t *tenant = NULL;
	const enum status status = cli_try(cli, "tenant.show", json_pack("{s:s}", "tenant", "none"), &call, &tenant);
	json_decref(tenant);
	*ret_may_exist = call.err.code != ERR_NOT_FOUND;
	return status;
}

static void warn_of_none_as_name(const struct options *o, option_set bit)
{
	char name[OPTION_NAME_BYTES];
	for (struct list_reader l = { .rest = options_get(o, bit) }; options_has(o, bit) && list_next(&l);)
		if (strcmp(l.item, "none") == 0)
			cli_complain("warning: %s: \"none\" is read as a name here; '[]' clears the list",
			             option_name(option_usage(bit), name));
}

// Where an empty list may allow everything, "none" must not ask for that. Among tenants it stays a name.
static enum status keep_restriction(option_set bit)
{
	if (bit == OPTION_TENANTS)
		return STATUS_DONE;
	cli_complain("--prefixes: an empty list may allow any address here; write '[]' if you mean that");
	return STATUS_USAGE;
}

enum status option_values_clear_lists(struct cli *cli, const struct command *c, int n_words, struct options *o)
{
	const option_set clearing = find_options(clearing_options, c, o->operands[n_words]);
	enum status status = STATUS_DONE;
	for (uint32_t index = 0; status == STATUS_DONE && index < OPTION_BITS; index++) {
		const option_set bit = OPTION_BIT(index);
		if (((clearing | RESTRICTIONS) & bit) == 0 || !option_values_is_list(c, bit) || !list_is_none(o->values[index]))
			continue;
		const bool may_be_name = text_is_name(o->values[index]);
		if (may_be_name && (clearing & bit) == 0) {
			status = keep_restriction(bit);
			continue;
		}
		bool is_name = may_be_name && bit == OPTION_GROUPS; // node_call finds out whether the group exists
		if (may_be_name && bit == OPTION_TENANTS)
			status = find_tenant_none(cli, &is_name);
		if (!is_name)
			o->values[index] = "";
	}
	if (status == STATUS_DONE)
		warn_of_none_as_name(o, OPTION_TENANTS);
	if (status == STATUS_DONE && !list_is_none(options_get(o, OPTION_GROUPS)))
		warn_of_none_as_name(o, OPTION_GROUPS);
	return status;
}

// ---- repeated options ----

bool option_values_is_list(const struct command *c, option_set bit)
{
	return strchr(help_option_usage(c, bit), ',') != NULL;
}

static bool reads_all_files(const struct command *c)
{
	return strcmp(c->noun, "context") != 0 && strcmp(c->noun, "pki") != 0;
}

// The value may be a secret, so the warning does not quote it.
static void warn_of_lost_values(const struct options *o, uint32_t index)
{
	char name[OPTION_NAME_BYTES];
	const char *previous = NULL;
	bool differs = false;
	for (uint32_t i = 0; i < o->n_occurrences; i++) {
		const struct option_value *v = &o->occurrences[i];
		if (v->index != index)
			continue;
		differs = differs || (previous != NULL && strcmp(previous, v->text) != 0);
		previous = v->text;
	}
	if (differs)
		cli_complain("warning: %s is given more than once, and only the last value counts", name_at(index, name));
}

// Returns the byte behind the list's terminator. "none" cannot be added to: it replaces the values before it, and a
// later value replaces it.
static char *join_list(const struct options *o, uint32_t index, char *list)
{
	const bool takes_none = (OPTION_BIT(index) & CLEARABLE_LISTS) != 0;
	char *end = list;
	bool has_none = false;
	for (uint32_t i = 0; i < o->n_occurrences; i++) {
		const struct option_value *v = &o->occurrences[i];
		if (v->index != index || is_empty(v->text))
			continue;
		if (takes_none && (list_is_none(v->text) || list_is_none(list))) {
			has_none = true;
			end = list;
		}
		if (end > list)
			*end++ = ',';
		end = stpcpy(end, v->text);
	}
	if (has_none)
		warn_of_lost_values(o, index);
	return end + 1;
}

enum status option_values_merge(const struct command *c, struct options *o, char **ret_lists)
{
	size_t n_bytes = 1;
	for (uint32_t i = 0; i < o->n_occurrences; i++)
		n_bytes += strlen(o->occurrences[i].text) + 1;
	char *next = memory_array(n_bytes, 1);
	if (next == NULL)
		return cli_report(&(struct error){ .code = ERR_NO_MEMORY, .text = "out of memory" });
	*ret_lists = next;
	for (uint32_t index = 0; index < OPTION_BITS; index++) {
		const option_set bit = OPTION_BIT(index);
		if ((o->repeated & bit) == 0 || (bit == OPTION_FILE && reads_all_files(c)))
			continue;
		if (option_values_is_list(c, bit)) {
			o->values[index] = next;
			*next = '\0';
			next = join_list(o, index, next);
		} else {
			warn_of_lost_values(o, index);
		}
	}
	// --managers does not add up: a second one overrides an alias, and the first may name another cluster.
	for (uint32_t i = 0; global_options[i].usage != NULL; i++)
		warn_of_lost_values(o, OPTION_BITS + i);
	return STATUS_DONE;
}
