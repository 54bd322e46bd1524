#include "manager/clients/cli/pools/announce_options.h"

#include <string.h>

#include "manager/clients/cli/shell/binding.h"

enum { BY_SEGMENT = 1, BY_BGP = 2, BY_NONE = 4 };

// The first word for a single method is the document's.
static const struct field_word ways[] = {
	ANNOUNCE_WORDS(BY_BGP, BY_SEGMENT),
	{ "both", BY_SEGMENT | BY_BGP },
	{ "none", BY_NONE },
	{ "default", 0 },
	{ nullptr, 0 },
};

static const struct detail {
	const char *option;
	const char *field;
	uint64_t methods;
	const char *needs;
} details[] = {
	{ "--muxes", "muxes", BY_SEGMENT | BY_BGP, "segment, bgp or both" },
	{ "--interfaces", "interfaces", BY_SEGMENT | BY_BGP, "segment, bgp or both" },
	{ "--peers", "peers", BY_BGP, "bgp or both" },
	{ "--communities", "communities", BY_BGP, "bgp or both" },
	{ 0 },
};

static json_t *make_list(const struct options *o, uint64_t methods)
{
	json_t *list = json_array();
	for (uint64_t method = BY_SEGMENT; method <= BY_NONE; method *= 2) {
		if ((methods & method) == 0)
			continue;
		json_t *advertisement = json_pack("{s:s}", "by", field_word_of(ways, method)->text);
		for (const struct detail *d = details; d->option != nullptr; d++)
			if ((d->methods & method) != 0)
				cli_put_list(advertisement, d->field, options_get(o, d->option));
		json_array_append_new(list, advertisement);
	}
	return list;
}

static int parse_list(const char *text, json_t **ret_list, struct error *err)
{
	json_error_t problem;
	if (text[strspn(text, " \t\r\n")] != '[')
		return error_set(err, ERR_INVALID, "--announce: must be %s, or a JSON list, got \"%s\"", FIELD_WORDS_TEXT(ways),
		                 text);
	*ret_list = json_loads(text, JSON_REJECT_DUPLICATES, &problem);
	if (*ret_list == nullptr)
		return error_set(err, ERR_INVALID, "--announce: line %d, column %d: %s", problem.line, problem.column,
		                 problem.text);
	return 0;
}

int announce_options_read(const struct options *o, json_t **ret_list, struct error *err)
{
	const char *text = options_get(o, "--announce");
	const struct field_word *way = text != nullptr ? field_word_parse(ways, text) : nullptr;
	for (const struct detail *d = details; d->option != nullptr; d++)
		if (options_has(o, d->option) && (way == nullptr || (way->value & d->methods) == 0))
			return error_set(err, ERR_INVALID, "%s needs --announce %s", d->option, d->needs);
	if (text != nullptr && way == nullptr)
		return parse_list(text, ret_list, err);
	*ret_list = way != nullptr ? make_list(o, way->value) : nullptr;
	return 0;
}

void announce_options_assign(const struct options *o, json_t *assignments)
{
	for (const struct detail *d = details; d->option != nullptr; d++)
		if (options_has(o, d->option))
			json_array_append_new(assignments, json_sprintf("announce%s.%s=%s", d->methods == BY_BGP ? "[bgp]" : "",
			                                                d->field, cli_shown(options_get(o, d->option))));
}
