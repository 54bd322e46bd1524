#include "common/model/networks/network_text.h"

static bool is_digit(char c)
{
	return c >= '0' && c <= '9';
}

static bool is_alphanumeric(char c)
{
	return is_digit(c) || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

// The length of the address that the text begins with; 0: it begins with none. A port or punctuation may follow.
static size_t read_address(const char *text, struct ip_addr *ret_addr)
{
	char word[IP_ADDR_TEXT_BYTES];
	size_t n = strspn(text, "0123456789.");
	if (memchr(text, '.', n) == NULL)
		n = strspn(text, "0123456789abcdef:");
	if (is_alphanumeric(text[n]) || text[n] == '%' || (text[n] == '/' && is_digit(text[n + 1])))
		return 0;
	if (n < 2 || n >= sizeof word)
		return 0;
	memcpy(word, text, n);
	word[n] = '\0';
	if (ip_addr_parse(word, ret_addr, NULL) == 0)
		return n;
	if (is_alphanumeric(word[--n]))
		return 0;
	word[n] = '\0';
	return ip_addr_parse(word, ret_addr, NULL) == 0 ? n : 0;
}

// The length of the word or the single other character that the text begins with. No address begins inside a word.
static size_t read_other(const char *text)
{
	size_t n = 1;
	while (is_alphanumeric(text[0]) && (is_alphanumeric(text[n]) || text[n] == '.' || text[n] == ':'))
		n++;
	return n;
}

const char *network_text_rewrite(const char *text, char *buf, size_t size, network_format_fn format, void *user)
{
	size_t used = 0;
	while (*text != '\0' && used + 1 < size) {
		char member[MEMBER_TEXT_BYTES];
		struct ip_addr addr;
		size_t n_read = read_address(text, &addr);
		const bool is_replaced = n_read > 0 && format(&addr, member, user);
		if (n_read == 0)
			n_read = read_other(text);
		size_t n = is_replaced ? strlen(member) : n_read;
		if (n > size - 1 - used)
			n = size - 1 - used;
		memcpy(buf + used, is_replaced ? member : text, n);
		used += n;
		text += n_read;
	}
	buf[used] = '\0';
	return buf;
}
