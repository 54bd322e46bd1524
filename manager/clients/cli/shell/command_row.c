#include "manager/clients/cli/shell/command_row.h"

#include <string.h>

#include "common/base/text.h"

const char *command_name(const struct command *c, char buf[COMMAND_NAME_BYTES])
{
	if (c->verb == nullptr)
		text_copy(buf, COMMAND_NAME_BYTES, c->noun);
	else
		text_format(buf, COMMAND_NAME_BYTES, "%s %s", c->noun, c->verb);
	return buf;
}

const struct parameter *command_option(const struct command *c, const char *name)
{
	EACH_PARAMETER (p, c->options)
		if (strcmp(p->name, name) == 0)
			return p;
	return nullptr;
}

static bool is_option(const struct parameter *p)
{
	return p->name[0] == '-';
}

const char *parameter_usage(const struct parameter *p, char buf[PARAMETER_USAGE_BYTES])
{
	const size_t size = PARAMETER_USAGE_BYTES;
	if (!is_option(p))
		text_format(buf, size, p->presence == REQUIRED ? "%s%s" : "[%s%s]", p->name, p->is_many ? "..." : "");
	else if (p->type == VALUE_NONE)
		text_copy(buf, size, p->name);
	else if (p->type == VALUE_WAIT)
		text_format(buf, size, "%s[=%s]", p->name, p->placeholder);
	else if (p->letter != '\0')
		text_format(buf, size, "-%c %s", p->letter, p->placeholder);
	else
		text_format(buf, size, "%s %s", p->name, p->placeholder);
	return buf;
}

const char *parameter_argument(const struct parameter *p, char buf[PARAMETER_USAGE_BYTES])
{
	buf[0] = '\0';
	if (p->argument != nullptr)
		text_copy(buf, PARAMETER_USAGE_BYTES, p->argument);
	else if (is_option(p))
		text_copy(buf, PARAMETER_USAGE_BYTES, p->name + strlen("--"));
	for (char *dash = buf; (dash = strchr(dash, '-')) != nullptr;)
		*dash = '_';
	return buf;
}
