#include "manager/clients/cli/shell/option_places.h"

#include <string.h>

#include "common/base/prose.h"
#include "common/base/text.h"

static const struct command *const *all_tables;
static const struct command *running_command;

uint32_t option_places_list(const struct command *const *tables, const char *option, const char *noun,
                            char buf[ERROR_TEXT_BYTES])
{
	uint32_t n = 0;
	buf[0] = '\0';
	EACH_COMMAND (c, tables)
		if (command_option(c, option) != nullptr && (noun == nullptr || strcmp(c->noun, noun) == 0))
			prose_append(buf, ERROR_TEXT_BYTES, "%s`%s`", n++ > 0 ? ", " : "", COMMAND_NAME_TEXT(c));
	return n;
}

void option_places_begin(const struct command *const *tables, const struct command *running)
{
	all_tables = tables;
	running_command = running;
}

const char *option_places_explain(const char *option)
{
	static char sentence[ERROR_TEXT_BYTES];
	char commands[ERROR_TEXT_BYTES];
	const struct command *c = running_command;
	if (c == nullptr || command_option(c, option) != nullptr)
		return "";
	if (option_places_list(all_tables, option, c->noun, commands) == 0 &&
	    option_places_list(all_tables, option, nullptr, commands) == 0)
		return "";
	text_format(sentence, sizeof sentence, ". `%s` lacks %s, which is an option of %s", COMMAND_NAME_TEXT(c), option,
	            commands);
	return sentence;
}
