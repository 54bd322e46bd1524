#include "common/model/routes/community.h"

#include <stdcountof.h>
#include <string.h>

#include "common/base/text.h"

#define LARGE_PREFIX "large:" // as MetalLB writes it

// IANA's names, and those of FRR, IOS and Junos.
static const struct {
	const char *name;
	uint16_t value; // behind 65535
} well_known[] = {
	{ "graceful-shutdown", 0 },
	{ "gshut", 0 },
	{ "accept-own", 1 },
	{ "blackhole", 666 },
	{ "no-export", 65281 },
	{ "no-advertise", 65282 },
	{ "no-export-subconfed", 65283 },
	{ "local-as", 65283 },
	{ "no-peer", 65284 },
	{ "nopeer", 65284 },
};

static bool parse_name(const char *text, struct community *ret_community)
{
	char name[COMMUNITY_TEXT_BYTES];
	if (!text_copy(name, sizeof name, text))
		return false;
	for (char *c = name; (c = strchr(c, '_')) != nullptr;)
		*c = '-';
	for (size_t i = 0; i < countof(well_known); i++) {
		if (strcasecmp(name, well_known[i].name) == 0) {
			*ret_community = (struct community){ .parts = { UINT16_MAX, well_known[i].value } };
			return true;
		}
	}
	return false;
}

bool community_parse(const char *text, struct community *ret_community)
{
	char copy[COMMUNITY_TEXT_BYTES];
	struct community c = {};
	uint32_t n = 0;
	if (parse_name(text, ret_community))
		return true;
	if (strncmp(text, LARGE_PREFIX, strlen(LARGE_PREFIX)) == 0)
		text += strlen(LARGE_PREFIX);
	if (!text_copy(copy, sizeof copy, text))
		return false;
	for (char *part = copy, *next; part != nullptr; part = next) {
		uint64_t value;
		next = strchr(part, ':');
		if (next != nullptr)
			*next++ = '\0';
		if (n == 3 || !text_parse_u64(part, 0, UINT32_MAX, &value))
			return false;
		c.parts[n++] = (uint32_t)value;
	}
	c.is_large = n == 3;
	*ret_community = c;
	return c.is_large || (n == 2 && c.parts[0] <= UINT16_MAX && c.parts[1] <= UINT16_MAX);
}

const char *community_format(const struct community *c, char buf[COMMUNITY_TEXT_BYTES])
{
	if (c->is_large)
		text_format(buf, COMMUNITY_TEXT_BYTES, "%u:%u:%u", c->parts[0], c->parts[1], c->parts[2]);
	else
		text_format(buf, COMMUNITY_TEXT_BYTES, "%u:%u", c->parts[0], c->parts[1]);
	return buf;
}
