#include "common/model/typed_addr.h"

#include <string.h>

#include "common/base/bytes.h"
#include "common/base/text.h"

static bool has_leading_zero(const char *text)
{
	for (const char *at = text; *at != '\0'; at++)
		if ((at == text || at[-1] == '.') && at[0] == '0' && at[1] >= '0' && at[1] <= '9')
			return true;
	return false;
}

static const char *find_cause(const char *text)
{
	struct ip_addr addr;
	uint16_t port;
	for (const char *at = text; *at != '\0'; at++)
		if ((unsigned char)*at > '~' || (*at < ' ' && *at != '\t'))
			return ": it contains an invisible or non-ASCII character";
	if (strstr(text, "://") != nullptr)
		return ": it is a URL";
	if (ip_endpoint_parse(text, &addr, &port, nullptr) == 0)
		return ": leave out the port";
	if (strchr(text, '/') != nullptr && strchr(strchr(text, '/'), '.') != nullptr)
		return ": write the prefix length instead of a netmask, like /24";
	if (strchr(text, '%') != nullptr)
		return ": leave out the zone, from % on";
	if (strpbrk(text, " \t,;") != nullptr)
		return ": it contains a space or a separator";
	if (text[strspn(text, "0123456789.-")] == '\0' && strchr(text, '-') != nullptr)
		return ": it is a range";
	if (text[strspn(text, "0123456789.")] == '\0')
		return has_leading_zero(text) ? ": a leading zero may mean octal; leave it out" : "";
	return text_is_host_name(text) && strchr(text, '.') != nullptr ? ": names are not looked up here" : "";
}

int typed_prefix_parse_any(const char *text, struct ip_prefix *ret_prefix, struct error *err)
{
	char line[IP_PREFIX_TEXT_BYTES + sizeof "[]"];
	const size_t n = strcspn(text, "\r\n"); // the end of a line, as from a file of Windows or a block of YAML
	if (text[n + strspn(text + n, "\r\n")] == '\0' && n < sizeof line &&
	    text_format(line, sizeof line, "%.*s", (int)n, text))
		text = line;
	char bare[IP_PREFIX_TEXT_BYTES];
	const char *end = text[0] == '[' ? strchr(text, ']') : nullptr;
	const bool has_brackets = end != nullptr && (end[1] == '\0' || end[1] == '/') && strchr(text, ':') != nullptr &&
	                          text_format(bare, sizeof bare, "%.*s%s", (int)(end - text - 1), text + 1, end + 1);
	if (ip_prefix_parse(has_brackets ? bare : text, ret_prefix, err) == 0)
		return 0;
	const char *cause = find_cause(text);
	return cause[0] != '\0' ? error_set(err, ERR_INVALID, "\"%.60s\" is not an IP address%s", text, cause)
	                        : ERR_INVALID;
}

int typed_addr_parse(const char *text, struct ip_addr *ret_addr, struct error *err)
{
	struct ip_prefix p;
	if (typed_prefix_parse_any(text, &p, err) != 0)
		return ERR_INVALID;
	if (p.bits != (ip_addr_is_v4(&p.addr) ? 32 : 128))
		return error_set(err, ERR_INVALID, "\"%.60s\" is not an IP address: it is a prefix; leave out \"/%u\"", text,
		                 p.bits);
	*ret_addr = p.addr;
	return 0;
}

bool typed_prefix_lacks_length(const char *text)
{
	struct ip_prefix p;
	if (strchr(text, '/') != nullptr || typed_prefix_parse_any(text, &p, nullptr) != 0)
		return false;
	return ip_addr_is_v4(&p.addr) ? p.addr.bytes[15] == 0 : load64(p.addr.bytes + 8) == 0;
}

int typed_prefix_parse(const char *text, struct ip_prefix *ret_prefix, struct error *err)
{
	struct ip_prefix p;
	if (typed_prefix_parse_any(text, &p, err) != 0)
		return ERR_INVALID;
	if (typed_prefix_lacks_length(text))
		return error_set(err, ERR_INVALID,
		                 "\"%.60s\" looks like a network; add its length, or /%u for this one address", text, p.bits);
	*ret_prefix = p;
	return 0;
}
