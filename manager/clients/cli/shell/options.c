#include "manager/clients/cli/shell/options.h"

#include <string.h>

#include "common/base/quantity.h"
#include "common/base/text.h"

enum { TIMEOUT_MAX_MS = 3600000 };

struct given_option *options_find(const struct options *o, const char *name)
{
	for (uint32_t i = 0; i < o->n_given; i++)
		if (strcmp(o->given[i].row->name, name) == 0)
			return (struct given_option *)&o->given[i];
	return NULL;
}

const char *options_get(const struct options *o, const char *name)
{
	const struct given_option *given = options_find(o, name);
	return given != NULL ? given->value : NULL;
}

bool options_has_one_of(const struct options *o, const char *const *names)
{
	while (*names != NULL && !options_has(o, *names))
		names++;
	return *names != NULL;
}

bool options_is_repeated(const struct options *o, const char *name)
{
	const struct given_option *given = options_find(o, name);
	return given != NULL && given->is_repeated;
}

int options_get_number(const struct options *o, const char *name, uint64_t least, uint64_t most, uint64_t *value,
                       struct error *err)
{
	const char *text = options_get(o, name);
	if (text != NULL && quantity_parse(text, quantity_unit_of(name), least, most, value, err) != 0)
		return error_prefix(err, "%s: ", name);
	return 0;
}

// ---- names ----

enum { MANAGERS, TLS, OUTPUT, TIMEOUT, HELP, VERSION, N_GLOBAL };

const struct parameter global_options[] = {
	[MANAGERS] = OPTION("--managers", "A:P,B:P,...", VALUE_TEXT,
	                    "the managers' addresses or names, with ports (default: ANANTA_MANAGERS, then the context). "
	                    "One is enough, but all find the leader soonest"),
	[TLS] = OPTION("--tls", "DIR", VALUE_TEXT,
	               "the directory of your certificate, key and CA (default: ANANTA_TLS, the context, /etc/ananta/tls)"),
	[OUTPUT] = OPTION("--output", "text|json|yaml", VALUE_TEXT, "the output format (default: text)", .letter = 'o'),
	[TIMEOUT] = OPTION("--timeout", "SECONDS", VALUE_NUMBER,
	                   "the time limit for finding the leader and getting an answer, like 30 or 2m (default: 5). "
	                   "Commands that set up or reset a machine wait longer. With --wait, it limits the wait"),
	[HELP] = FLAG("--help", "print help for anantactl, a noun or a command", .letter = 'h'),
	[VERSION] = FLAG("--version", "print the version"),
	[N_GLOBAL] = { 0 },
};

struct line {
	const struct command *const *tables;
	char **next;
	char **end;
};

static bool is_same(const char *name, const char *typed)
{
	return strcmp(name, typed) == 0;
}

static const struct parameter *find_of_commands(const struct line *l, const char *typed)
{
	EACH_COMMAND (c, l->tables)
		EACH_PARAMETER (p, c->options)
			if (is_same(p->name, typed))
				return p;
	return NULL;
}

static const struct parameter *find_row(const struct options *o, const struct line *l, const char *typed)
{
	EACH_COMMAND (c, l->tables)
		EACH_PARAMETER (p, c->options)
			if (p->other_name != NULL && is_same(p->other_name, typed) && o->n_operands >= 2 &&
			    is_same(c->verb, o->operands[1]))
				return p;
	EACH_PARAMETER (p, global_options)
		if (is_same(p->name, typed))
			return p;
	return find_of_commands(l, typed);
}

// The option's name has the first n bytes of the word.
static const struct parameter *find_long(struct options *o, const struct line *l, const char *word, size_t n,
                                         struct error *err)
{
	char typed[PARAMETER_USAGE_BYTES];
	(void)text_format(typed, sizeof typed, "%.*s", (int)n, word);
	const struct parameter *row = find_row(o, l, typed);
	if (row != NULL)
		return row;
	(void)text_copy(o->unknown, sizeof o->unknown, typed);
	error_set(err, ERR_INVALID, "%.60s: unknown option", word);
	return NULL;
}

// -f is --file, except behind a command whose flag has that letter, as in `events -f`.
static const struct parameter *find_short(const struct options *o, const struct line *l, const char *word)
{
	const struct parameter *found = NULL;
	const bool may_be_flag = word[2] == '\0' && o->n_operands > 0;
	EACH_PARAMETER (p, global_options)
		if (p->letter == word[1])
			return p;
	EACH_COMMAND (c, l->tables) {
		EACH_PARAMETER (p, c->options) {
			if (p->letter == word[1] && p->type != VALUE_NONE)
				found = p;
			else if (p->letter == word[1] && may_be_flag && strcmp(o->operands[0], c->noun) == 0)
				return p;
		}
	}
	return found;
}

// ---- values ----

static int parse_timeout(struct options *o, const char *option, const char *value, struct error *err)
{
	uint64_t ms;
	if (quantity_parse(value, UNIT_TIMEOUT_MS, 1, TIMEOUT_MAX_MS, &ms, err) != 0)
		return error_prefix(err, "%s: ", option);
	o->wait_ms = (uint32_t)ms;
	return 0;
}

static int parse_output(struct options *o, const char *value, struct error *err)
{
	o->is_yaml = strcmp(value, "yaml") == 0;
	o->is_json = o->is_yaml || strcmp(value, "json") == 0;
	if (!o->is_json && strcmp(value, "text") != 0)
		return error_set(err, ERR_INVALID, "-o: must be \"text\", \"json\" or \"yaml\", got \"%.40s\"", value);
	return 0;
}

static int give(struct options *o, const struct parameter *row, const char *value, struct error *err)
{
	struct given_option *earlier = options_find(o, row->name);
	if (earlier == NULL && o->n_given == OPTION_NAMES_MAX)
		return error_set(err, ERR_INVALID, "at most %d different options can be given", OPTION_NAMES_MAX);
	struct given_option *given = earlier != NULL ? earlier : &o->given[o->n_given++];
	*given = (struct given_option){ row, value, .is_repeated = earlier != NULL };
	if (is_same(row->name, "--file")) {
		if (o->n_files == FILES_MAX)
			return error_set(err, ERR_INVALID, "-f: at most %d files and directories can be named", FILES_MAX);
		o->files[o->n_files++] = value;
	}
	return row->type == VALUE_WAIT && value != NULL ? parse_timeout(o, row->name, value, err) : 0;
}

static int take_value(struct options *o, const struct parameter *row, const char *value, struct error *err)
{
	if (o->n_occurrences == OPTION_VALUES_MAX)
		return error_set(err, ERR_INVALID, "at most %d options can be given", OPTION_VALUES_MAX);
	o->occurrences[o->n_occurrences++] = (struct option_value){ row->name, value };
	if (row == &global_options[MANAGERS])
		o->managers = value;
	else if (row == &global_options[TLS])
		o->tls_dir = value;
	else if (row == &global_options[OUTPUT])
		return parse_output(o, value, err);
	else if (row == &global_options[TIMEOUT])
		return parse_timeout(o, row->name, value, err);
	else
		return give(o, row, value, err);
	return 0;
}

// ---- words ----

// "--version 7" is of a VIP, "--version" alone of the program. Behind a command, any word is the value.
static int take_version(struct options *o, struct line *l, const char *value, struct error *err)
{
	const char *next = l->next < l->end ? *l->next : "-";
	if (value == NULL && ((next[0] >= '0' && next[0] <= '9') || (o->n_operands > 0 && next[0] != '-')))
		value = *l->next++;
	o->wants_version = o->wants_version || value == NULL;
	return value != NULL ? take_value(o, find_of_commands(l, "--version"), value, err) : 0;
}

// `value`: what stands in the same word; NULL: nothing.
static int take_option(struct options *o, struct line *l, const char *word, const struct parameter *row,
                       const char *value, struct error *err)
{
	const bool needs_value = row->type != VALUE_NONE && row->type != VALUE_WAIT;
	if (row == &global_options[VERSION])
		return take_version(o, l, value, err);
	if (row->type == VALUE_NONE && value != NULL)
		return error_set(err, ERR_INVALID, "%.60s: takes no value", word);
	if (row == &global_options[HELP]) {
		o->wants_help = true;
		return 0;
	}
	if (needs_value && value == NULL && l->next < l->end && strncmp(*l->next, "--", 2) != 0)
		value = *l->next++;
	if (needs_value && value == NULL)
		return error_set(err, ERR_INVALID, "%.60s: needs a value", word);
	return value != NULL ? take_value(o, row, value, err) : give(o, row, NULL, err);
}

static int take_short(struct options *o, struct line *l, const char *word, struct error *err)
{
	const struct parameter *row = find_short(o, l, word);
	if (row == NULL)
		return error_set(err, ERR_INVALID, "-%c: unknown option", word[1]);
	return take_option(o, l, word, row, word[2] != '\0' ? word + 2 : NULL, err);
}

static int take_long(struct options *o, struct line *l, const char *word, struct error *err)
{
	const size_t n = strcspn(word, "=");
	const struct parameter *row = find_long(o, l, word, n, err);
	if (row == NULL)
		return ERR_INVALID;
	return take_option(o, l, word, row, word[n] == '=' ? word + n + 1 : NULL, err);
}

int options_parse(const struct command *const *tables, int n_words, char **words, struct options *ret_options,
                  struct error *err)
{
	struct options *o = ret_options;
	struct line l = { tables, words, words + n_words };
	bool takes_options = true;
	int code = 0;
	memset(o, 0, sizeof *o);
	while (code == 0 && l.next < l.end) {
		const char *word = *l.next++;
		if (takes_options && strcmp(word, "--") == 0)
			takes_options = false;
		else if (takes_options && word[0] == '-' && word[1] != '\0')
			code = word[1] == '-' ? take_long(o, &l, word, err) : take_short(o, &l, word, err);
		else if (o->n_operands == OPERANDS_MAX)
			code = error_set(err, ERR_INVALID, "at most %d words can be given; name the directory of the files",
			                 OPERANDS_MAX);
		else
			o->operands[o->n_operands++] = word;
	}
	// How long to wait for an answer; but with --wait, for what is waited for.
	o->timeout_ms = DEFAULT_TIMEOUT_MS;
	if (o->wait_ms != 0 && (o->wait_ms < DEFAULT_TIMEOUT_MS || !options_has(o, "--wait")))
		o->timeout_ms = o->wait_ms;
	return code;
}
