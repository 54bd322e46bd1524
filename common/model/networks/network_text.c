#include "common/model/networks/network_text.h"

#include "common/model/networks/member_name.h"

static void append(char *buf, size_t size, const char *text, size_t n)
{
	const size_t used = strlen(buf);
	(void)text_format(buf + used, size - used, "%.*s", (int)n, text);
}

const char *network_text_rewrite(const char *text, char *buf, size_t size, network_format_fn format, void *user)
{
	struct text_part part;
	struct ip_addr addr;
	buf[0] = '\0';
	for (; text_find_plain_addr(text, &part, &addr); text += part.at + part.n) {
		char member[MEMBER_TEXT_BYTES];
		append(buf, size, text, part.at);
		if (format(&addr, member, user))
			append(buf, size, member, strlen(member));
		else
			append(buf, size, text + part.at, part.n);
	}
	append(buf, size, text, strlen(text));
	return buf;
}
