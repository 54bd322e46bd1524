#include "manager/clients/cli/shell/option_values.h"

#include <string.h>

#include "common/base/list_reader.h"
#include "common/base/memory.h"
#include "common/base/text.h"
#include "manager/clients/cli/shell/call.h"

static enum empty_rule rule_of(const struct parameter *p, const char *operand)
{
	return p->on_empty_for != nullptr ? p->on_empty_for(operand != nullptr ? operand : "") : p->on_empty;
}

static bool is_clearable_list(const struct parameter *p, const char *operand)
{
	return p->is_list && rule_of(p, operand) != EMPTY_REFUSED && rule_of(p, operand) != EMPTY_PASSED;
}

// ---- empty values ----

// Returns true if a value has no items. With unset variables, "$A,$B" is as empty as "$A".
static bool is_empty(const char *text)
{
	return list_count(text) == 0;
}

static enum status refuse_empty(const struct command *c, const char *name)
{
	cli_complain("%s: %s is empty, as when a variable is unset; give a value", COMMAND_NAME_TEXT(c), name);
	return STATUS_USAGE;
}

// Warns of an empty --managers or --tls, or refuses it. It falls back to the default, which may be another cluster or a
// certificate with more rights.
static enum status check_connection(const struct command *c, const struct options *o, const char *name)
{
	if (options_has_any(o, "--prune", "--take-over", "--yes"))
		return refuse_empty(c, name);
	cli_complain("warning: %s is empty, so this machine's default is used", name);
	return STATUS_DONE;
}

// Warns of a list like "web1,$UNSET". It has always been read as "web1", so it is not refused.
static void warn_of_empty_item(const struct option_value *v)
{
	if (!is_empty(v->text) && !list_is_none(v->text) && list_check_complete(v->text, nullptr) != 0)
		cli_complain("warning: %s has an empty item, which is ignored; is a variable unset?", v->name);
}

enum status option_values_check_empty(const struct command *c, const char *operand, const struct options *o)
{
	enum status status = STATUS_DONE;
	for (uint32_t i = 0; status == STATUS_DONE && i < o->n_occurrences; i++) {
		const struct option_value *v = &o->occurrences[i];
		const struct parameter *p = command_option(c, v->name);
		if (p != nullptr && p->is_list)
			warn_of_empty_item(v);
		if (!is_empty(v->text))
			continue;
		if (p == nullptr)
			status = check_connection(c, o, v->name);
		else if (rule_of(p, operand) != EMPTY_CLEARS && rule_of(p, operand) != EMPTY_PASSED)
			status = refuse_empty(c, v->name);
	}
	return status;
}

// ---- "none" ----

// Released versions read `--tenants none` as a name. It stays one unless the managers say that no such tenant exists.
static enum status find_tenant_none(struct cli *cli, bool *ret_may_exist)
{
	struct api_call call;
	json_auto_t *tenant = nullptr;
	const enum status status = cli_try(cli, "tenant.show", json_pack("{s:s}", "tenant", "none"), &call, &tenant);
	*ret_may_exist = call.err.code != ERR_NOT_FOUND;
	return status;
}

static void warn_of_none_as_name(const struct parameter *p, const char *list)
{
	for (struct list_reader l = { .rest = list }; list_next(&l);)
		if (strcmp(l.item, "none") == 0)
			cli_complain("warning: %s: \"none\" is read as a name here; '[]' clears the list", p->name);
}

// Replaces *value, which is "none" or "[]", with the empty list, unless "none" may be a name here.
static enum status clear_list(struct cli *cli, const struct parameter *p, enum empty_rule rule, const char **value)
{
	const bool is_word = text_is_name(*value);
	const bool needs_brackets = rule == EMPTY_NEEDS_BRACKETS;
	enum status status = STATUS_DONE;
	bool is_name = is_word && (p->type == VALUE_TENANT || p->type == VALUE_OWN_GROUP); // cli_perform tries the group
	if (is_word && needs_brackets && !is_name) {
		cli_complain("%s: an empty list may allow any address here; write '[]' if you mean that", p->name);
		return STATUS_USAGE;
	}
	if (is_word && !needs_brackets && p->type == VALUE_TENANT)
		status = find_tenant_none(cli, &is_name);
	if (!is_name)
		*value = "";
	return status;
}

enum status option_values_clear_lists(struct cli *cli, const struct command *c, const char *operand, struct options *o)
{
	EACH_PARAMETER (p, c->options) {
		struct given_option *given = options_find(o, p->name);
		if (given == nullptr || !is_clearable_list(p, operand))
			continue;
		const bool is_none = list_is_none(given->value);
		const enum status status = is_none ? clear_list(cli, p, rule_of(p, operand), &given->value) : STATUS_DONE;
		if (status != STATUS_DONE)
			return status;
		if (p->type == VALUE_TENANT || (p->type == VALUE_OWN_GROUP && !is_none))
			warn_of_none_as_name(p, given->value);
	}
	return STATUS_DONE;
}

// ---- repeated options ----

// Warns if an option is repeated with different values. A value may be a secret, so the warning does not quote it.
static void warn_of_lost_values(const struct options *o, const char *name)
{
	const char *previous = nullptr;
	bool differs = false;
	for (uint32_t i = 0; i < o->n_occurrences; i++) {
		const struct option_value *v = &o->occurrences[i];
		if (strcmp(v->name, name) != 0)
			continue;
		differs = differs || (previous != nullptr && strcmp(previous, v->text) != 0);
		previous = v->text;
	}
	if (differs)
		cli_complain("warning: %s is given more than once, and only the last value counts", name);
}

// Joins the values of a repeated option into `list`, and returns the byte behind its terminator. "none" cannot be added
// to: it replaces the values before it, and a later value replaces it.
static char *join_list(const struct options *o, const char *name, bool takes_none, char *list)
{
	char *end = list;
	bool has_none = false;
	for (uint32_t i = 0; i < o->n_occurrences; i++) {
		const struct option_value *v = &o->occurrences[i];
		if (strcmp(v->name, name) != 0 || is_empty(v->text))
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
		warn_of_lost_values(o, name);
	return end + 1;
}

enum status option_values_merge(const struct command *c, const char *operand, struct options *o, char **ret_lists)
{
	size_t n_bytes = 1;
	for (uint32_t i = 0; i < o->n_occurrences; i++)
		n_bytes += strlen(o->occurrences[i].text) + 1;
	char *next = memory_array(n_bytes, 1);
	if (next == nullptr)
		return cli_report(&(struct error){ .code = ERR_NO_MEMORY, .text = "out of memory" });
	*ret_lists = next;
	EACH_PARAMETER (p, c->options) {
		if (!options_is_repeated(o, p->name) || p->is_many)
			continue;
		if (p->is_list) {
			options_find(o, p->name)->value = next;
			*next = '\0';
			next = join_list(o, p->name, is_clearable_list(p, operand), next);
		} else {
			warn_of_lost_values(o, p->name);
		}
	}
	// --managers does not add up: a second one overrides an alias, and the first may name another cluster.
	EACH_PARAMETER (p, global_options)
		if (p->type != VALUE_NONE)
			warn_of_lost_values(o, p->name);
	return STATUS_DONE;
}
