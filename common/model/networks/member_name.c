#include "common/model/networks/member_name.h"

#define DIGITS "0123456789"
#define HEX_DIGITS DIGITS "abcdefABCDEF"
#define ALPHANUMERICS DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define NAME_CHARACTERS ALPHANUMERICS "._-"

static bool is_one_of(char c, const char *set)
{
	return c != '\0' && strchr(set, c) != nullptr;
}

static bool copy_part(char *buf, size_t size, const char *text, size_t n)
{
	if (n >= size)
		return false;
	memcpy(buf, text, n);
	buf[n] = '\0';
	return true;
}

// As strspn, but it stops where no address can go on. Otherwise a text like 1:1:1:... would take quadratic time.
static size_t span_addr(const char *text, const char *characters)
{
	size_t n = 0;
	while (n < 2 * (size_t)IP_ADDR_TEXT_BYTES && is_one_of(text[n], characters))
		n++;
	return n;
}

// Returns the length of the address with which the text begins, or 0. A full stop or a colon may follow it.
static size_t read_addr(const char *text, struct ip_addr *ret_addr)
{
	char copy[IP_ADDR_TEXT_BYTES];
	size_t n = span_addr(text, DIGITS ".");
	if (memchr(text, '.', n) == nullptr)
		n = span_addr(text, HEX_DIGITS ":");
	if (n < 2)
		return 0;
	while (n > 1 && text[n - 1] == '.')
		n--;
	if (n > 1 && text[n - 1] == ':' && text[n - 2] != ':')
		n--;
	if (!copy_part(copy, sizeof copy, text, n) || strpbrk(copy, ".:") == nullptr)
		return 0;
	return ip_addr_parse(copy, ret_addr, nullptr) == 0 ? n : 0;
}

// Returns the length of the word, the terminal's escape sequence or the other character with which the text begins.
static size_t read_other(const char *text)
{
	if (text[0] == '\033' && text[1] == '[') {
		const size_t n = 2 + strspn(text + 2, DIGITS ";");
		return text[n] != '\0' ? n + 1 : n;
	}
	return is_one_of(text[0], ALPHANUMERICS) ? strspn(text, ALPHANUMERICS ".") : 1;
}

// Finds the next address from part->at on, which is not part of a longer word.
static bool find_addr(const char *text, struct text_part *part, struct ip_addr *ret_addr)
{
	for (size_t i = part->at; text[i] != '\0'; i += read_other(text + i)) {
		const size_t n = is_one_of(text[i], HEX_DIGITS) ? read_addr(text + i, ret_addr) : 0;
		if (n > 0 && !is_one_of(text[i + n], ALPHANUMERICS)) {
			*part = (struct text_part){ i, n };
			return true;
		}
	}
	return false;
}

// Returns the length of the name with which the text begins, or 0.
static size_t read_name(const char *text, char ret_name[NAME_BYTES])
{
	const size_t n = strspn(text, NAME_CHARACTERS);
	return copy_part(ret_name, NAME_BYTES, text, n) && text_is_name(ret_name) ? n : 0;
}

// Returns the length of the "%NETWORK" or "%NETWORK@TENANT" with which the text begins, or 0.
static size_t read_network(const char *text, struct member_name *name)
{
	const size_t n_network = text[0] == '%' ? read_name(text + 1, name->network) : 0;
	if (n_network == 0)
		return 0;
	const size_t n = 1 + n_network;
	name->tenant[0] = '\0';
	if (text[n] != '@')
		return n;
	const size_t n_tenant = read_name(text + n + 1, name->tenant);
	return n_tenant > 0 ? n + 1 + n_tenant : 0;
}

bool member_name_find(const char *text, struct text_part *ret_part, struct member_name *ret_name)
{
	struct member_name name;
	if (strchr(text, '%') == nullptr)
		return false;
	for (struct text_part part = {}; find_addr(text, &part, &name.address); part.at += part.n) {
		const bool is_in_word = part.at > 0 && is_one_of(text[part.at - 1], NAME_CHARACTERS);
		const size_t n = read_network(text + part.at + part.n, &name);
		if (n > 0 && !is_in_word && ip_addr_is_usable(&name.address)) {
			*ret_part = (struct text_part){ part.at, part.n + n };
			*ret_name = name;
			return true;
		}
	}
	return false;
}

bool member_name_parse(const char *text, struct member_name *ret_name)
{
	struct text_part part;
	struct member_name name;
	if (!member_name_find(text, &part, &name) || part.n != strlen(text))
		return false;
	*ret_name = name;
	return true;
}

bool text_find_plain_addr(const char *text, struct text_part *ret_part, struct ip_addr *ret_addr)
{
	struct ip_addr addr;
	for (struct text_part part = {}; find_addr(text, &part, &addr); part.at += part.n) {
		const char *rest = text + part.at + part.n;
		const bool is_prefix = rest[0] == '/' && is_one_of(rest[1], DIGITS);
		if (!is_prefix && rest[0] != '%') {
			*ret_part = part;
			*ret_addr = addr;
			return true;
		}
	}
	return false;
}
