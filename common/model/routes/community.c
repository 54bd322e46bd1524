#include "common/model/routes/community.h"

#include <string.h>

#include "common/base/text.h"

bool community_parse(const char *text, struct community *ret_community)
{
	char copy[sizeof "4294967295:4294967295:4294967295"];
	struct community c = { 0 };
	uint32_t n = 0;
	if (!text_copy(copy, sizeof copy, text))
		return false;
	for (char *part = copy, *next; part != NULL; part = next) {
		uint64_t value;
		next = strchr(part, ':');
		if (next != NULL)
			*next++ = '\0';
		if (n == 3 || !text_parse_u64(part, 0, UINT32_MAX, &value))
			return false;
		c.parts[n++] = (uint32_t)value;
	}
	c.is_large = n == 3;
	*ret_community = c;
	return c.is_large || (n == 2 && c.parts[0] <= UINT16_MAX && c.parts[1] <= UINT16_MAX);
}
