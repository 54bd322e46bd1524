#include "manager/cli/shell/options.h"

#include <string.h>

#include "common/base/quantity.h"
#include "common/base/text.h"

enum { DEFAULT_TIMEOUT_MS = 5000, TIMEOUT_MAX_MS = 3600000 };

// In the order of their bits. Each says the name, and whether there is a value. A comma marks a list.
static const char *const usages[OPTION_BITS] = { "-f FILE",
	                                             "--name VM",
	                                             "--dip ADDRESS",
	                                             "--interface NAME",
	                                             "--mac MAC",
	                                             "--agent-socket PATH",
	                                             "--vip ADDRESS",
	                                             "--at TIME",
	                                             "--wait[=SECONDS]",
	                                             "--follow",
	                                             "--object TEXT",
	                                             "--if-version N",
	                                             "--dry-run",
	                                             "--prune",
	                                             "--tenant NAME",
	                                             "--version N",
	                                             "--to N",
	                                             "--via ADDRESS",
	                                             "--authority DIR",
	                                             "--days N",
	                                             "--api ADDRESS:PORT",
	                                             "--raft ADDRESS:PORT",
	                                             "--digest",
	                                             "--once",
	                                             "--on-overload WHAT",
	                                             "--vhost-user PATH",
	                                             "--watch",
	                                             "--local",
	                                             "--listen ADDRESS[:PORT]",
	                                             "--protocol PROTOCOL",
	                                             "--client ADDRESS",
	                                             "--port N",
	                                             "--node NAME",
	                                             "--seconds N",
	                                             "--packets N",
	                                             "--snaplen BYTES",
	                                             "--groups NAME,...",
	                                             "--egress-pps N",
	                                             "--egress-bps N",
	                                             "--prefixes PREFIX,...",
	                                             "--vip-prefixes PREFIX,...",
	                                             "--tenants NAME,...",
	                                             "--verbs VERB,...",
	                                             "--address ADDRESS[,ADDRESS]",
	                                             "--max-dips N",
	                                             "--max-vips N",
	                                             "--max-endpoints N",
	                                             "--max-ports N",
	                                             "--max-groups N",
	                                             "--since TIME",
	                                             "--who ROLE[/NAME]",
	                                             "--dns ADDRESS[,ADDRESS]",
	                                             "--gateway ADDRESS/LENGTH",
	                                             "--tail N",
	                                             "--as-is",
	                                             "--direct",
	                                             "--outside ADDRESS[,ADDRESS]",
	                                             "--outside-ports N",
	                                             "--incoming",
	                                             "--max-mb N",
	                                             "--take-interface",
	                                             "--may-defer",
	                                             "--all",
	                                             "--verbose",
	                                             "--count N",
	                                             "--yes",
	                                             "--rest DURATION",
	                                             "--owner NAME",
	                                             "--selector LABEL,...",
	                                             "--take-over",
	                                             "--roles ROLE,...",
	                                             "--ttl DURATION",
	                                             "--uses N",
	                                             "--pool NAME",
	                                             "--announce HOW",
	                                             "--labels KEY=VALUE,...",
	                                             "--probe TYPE[:PORT][/PATH]",
	                                             "--when-all-down WHAT",
	                                             "--token TOKEN",
	                                             "--token-file FILE",
	                                             "--replace",
	                                             "--nodes machines|vms",
	                                             "--role ROLE",
	                                             "--url URL",
	                                             "--restore FILE",
	                                             "--clear-omitted",
	                                             "--free",
	                                             "--new-ca",
	                                             "--keep-tokens",
	                                             "--force",
	                                             "--skip-joined",
	                                             "--endpoint NAME",
	                                             "--weight N",
	                                             "--read-only",
	                                             "--overlap DURATION",
	                                             "--network NAME",
	                                             "--private",
	                                             "--subnet PREFIX,...",
	                                             "--max-addresses N",
	                                             "--max-networks N",
	                                             "--between VM,...",
	                                             "--reserve",
	                                             "--serve all|holder" };

static unsigned bit_index(option_set bit)
{
	return (unsigned)((uint64_t)bit != 0 ? __builtin_ctzll((uint64_t)bit)
	                                     : 64 + __builtin_ctzll((uint64_t)(bit >> 64)));
}

const char *option_usage(option_set bit)
{
	return usages[bit_index(bit)];
}

const char *options_get(const struct options *o, option_set bit)
{
	return o->values[bit_index(bit)];
}

int options_get_number(const struct options *o, option_set bit, uint64_t least, uint64_t most, uint64_t *value,
                       struct error *err)
{
	char name[OPTION_NAME_BYTES];
	const char *text = options_get(o, bit);
	option_name(option_usage(bit), name);
	if (text != NULL && quantity_parse(text, quantity_unit_of(name), least, most, value, err) != 0)
		return error_prefix(err, "%s: ", name);
	return 0;
}

int options_get_limit(const struct options *o, option_set bit, uint32_t *limit, struct error *err)
{
	uint64_t value = *limit;
	struct error why;
	if (options_has(o, bit) && strcmp(options_get(o, bit), "none") == 0)
		value = 0;
	else if (options_get_number(o, bit, 1, UINT32_MAX, &value, &why) != 0)
		return error_set(err, ERR_INVALID, "%s; \"none\" means no limit", why.text);
	*limit = (uint32_t)value;
	return 0;
}

// ---- names ----

enum {
	MANAGERS = OPTION_BITS,
	TLS,
	OUTPUT,
	TIMEOUT,
	HELP,
	VERSION,
	N_OPTIONS,
	NO_OPTION = -1
}; // behind the indexes of the bits

const struct global_option global_options[] = {
	{ "--managers A:P,B:P,...", "the managers' addresses or names, with ports (default: ANANTA_MANAGERS, then the "
	                            "context). One is enough, but all find the leader soonest" },
	{ "--tls DIR",
	  "the directory of your certificate, key and CA (default: ANANTA_TLS, the context, /etc/ananta/tls)" },
	{ "-o text|json", "the output format (default: text)" },
	{ "--timeout SECONDS", "the time limit for finding the leader and getting an answer, like 30 or 2m (default: 5). "
	                       "With --wait, it limits the wait" },
	{ "--help", "print help for anantactl, a noun or a command" },
	{ "--version", "print the version" },
	{ 0 },
};

static const char *usage_at(int index)
{
	return index < OPTION_BITS ? usages[index] : global_options[index - OPTION_BITS].usage;
}

const char *option_name(const char *usage, char *buf)
{
	if (usage[1] != '-')
		usage = usage[1] == 'f' ? "--file" : "--output";
	(void)text_format(buf, OPTION_NAME_BYTES, "%.*s", (int)strcspn(usage, " ["), usage);
	return buf;
}

// Version 0.1.0 took any abbreviation that fitted one of its options only. Later options are never reached by one.
static bool may_be_shortened(int index)
{
	return index >= OPTION_BITS || (index <= (int)bit_index(OPTION_ON_OVERLOAD) && OPTION_BIT(index) != OPTION_VERSION);
}

static int find_long(struct options *o, const char *word, size_t n, struct error *err)
{
	char name[OPTION_NAME_BYTES];
	char typed[OPTION_NAME_BYTES];
	int shortened = NO_OPTION;
	int n_shortened = 0;
	int like = NO_OPTION;
	(void)text_format(typed, sizeof typed, "%.*s", (int)n, word);
	for (int i = N_OPTIONS - 1; i >= 0; i--) {
		const bool begins = strncmp(option_name(usage_at(i), name), word, n) == 0;
		if (begins && name[n] == '\0')
			return i;
		if (begins && may_be_shortened(i)) {
			shortened = i;
			n_shortened++;
		}
		like = begins || (like == NO_OPTION && text_is_like(typed + 2, name + 2)) ? i : like;
	}
	if (n_shortened == 1) {
		(void)text_format(o->warning, sizeof o->warning, "%s is read as %s; write it in full", typed,
		                  option_name(usage_at(shortened), name));
		return shortened;
	}
	if (like != NO_OPTION && n_shortened == 0)
		error_set(err, ERR_INVALID, "%.60s: unknown option; did you mean %s?", word, option_name(usage_at(like), name));
	else
		error_set(err, ERR_INVALID, "%.60s: unknown option", word);
	return NO_OPTION;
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
	o->is_json = strcmp(value, "json") == 0;
	if (!o->is_json && strcmp(value, "text") != 0)
		return error_set(err, ERR_INVALID, "-o: must be \"text\" or \"json\", got \"%.40s\"", value);
	return 0;
}

static int give(struct options *o, option_set bit, const char *value, struct error *err)
{
	o->repeated |= o->given & bit;
	o->given |= bit;
	o->values[bit_index(bit)] = value;
	if (bit == OPTION_FILE && o->n_files == FILES_MAX)
		return error_set(err, ERR_INVALID, "-f: at most %d files and directories can be named", FILES_MAX);
	if (bit == OPTION_FILE)
		o->files[o->n_files++] = value;
	return bit == OPTION_WAIT && value != NULL ? parse_timeout(o, "--wait", value, err) : 0;
}

static int take_value(struct options *o, int index, const char *value, struct error *err)
{
	if (o->n_occurrences == OPTION_VALUES_MAX)
		return error_set(err, ERR_INVALID, "at most %d options can be given", OPTION_VALUES_MAX);
	o->occurrences[o->n_occurrences++] = (struct option_value){ (uint32_t)index, value };
	switch (index) {
	case MANAGERS: o->managers = value; return 0;
	case TLS: o->tls_dir = value; return 0;
	case OUTPUT: return parse_output(o, value, err);
	case TIMEOUT: return parse_timeout(o, "--timeout", value, err);
	default: return give(o, OPTION_BIT(index), value, err);
	}
}

// ---- words ----

struct line {
	char **next;
	char **end;
};

// "--version 7" is of a VIP, "--version" alone of the program. Behind a command, any word is the value.
static int take_version(struct options *o, struct line *l, const char *value, struct error *err)
{
	const char *next = l->next < l->end ? *l->next : "-";
	if (value == NULL && ((next[0] >= '0' && next[0] <= '9') || (o->n_operands > 0 && next[0] != '-')))
		value = *l->next++;
	o->wants_version = o->wants_version || value == NULL;
	return value != NULL ? take_value(o, (int)bit_index(OPTION_VERSION), value, err) : 0;
}

// `value`: what stands in the same word; NULL: nothing.
static int take_option(struct options *o, struct line *l, const char *word, int index, const char *value,
                       struct error *err)
{
	const char *behind = usage_at(index) + strcspn(usage_at(index), " [");
	if (index == VERSION)
		return take_version(o, l, value, err);
	if (*behind == '\0' && value != NULL)
		return error_set(err, ERR_INVALID, "%.60s: takes no value", word);
	if (index == HELP) {
		o->wants_help = true;
		return 0;
	}
	if (*behind == ' ' && value == NULL && l->next < l->end && strncmp(*l->next, "--", 2) != 0)
		value = *l->next++;
	if (*behind == ' ' && value == NULL)
		return error_set(err, ERR_INVALID, "%.60s: needs a value", word);
	if (value == NULL)
		return give(o, OPTION_BIT(index), NULL, err);
	return take_value(o, index, value, err);
}

static int take_short(struct options *o, struct line *l, const char *word, struct error *err)
{
	const char *value = word[2] != '\0' ? word + 2 : NULL;
	if (word[1] == 'f' && value == NULL && o->n_operands > 0 && strcmp(o->operands[0], "events") == 0)
		return give(o, OPTION_FOLLOW, NULL, err);
	if (word[1] == 'f')
		return take_option(o, l, word, (int)bit_index(OPTION_FILE), value, err);
	if (word[1] == 'o' || word[1] == 'h')
		return take_option(o, l, word, word[1] == 'o' ? OUTPUT : HELP, value, err);
	return error_set(err, ERR_INVALID, "-%c: unknown option", word[1]);
}

static int take_long(struct options *o, struct line *l, const char *word, struct error *err)
{
	const size_t n = strcspn(word, "=");
	const int index = find_long(o, word, n, err);
	return index == NO_OPTION ? ERR_INVALID : take_option(o, l, word, index, word[n] == '=' ? word + n + 1 : NULL, err);
}

int options_parse(int n_words, char **words, struct options *ret_options, struct error *err)
{
	struct options *o = ret_options;
	struct line l = { words, words + n_words };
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
	if (o->wait_ms != 0 && (o->wait_ms < DEFAULT_TIMEOUT_MS || !options_has(o, OPTION_WAIT)))
		o->timeout_ms = o->wait_ms;
	return code;
}
