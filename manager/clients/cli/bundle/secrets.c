#include "manager/clients/cli/bundle/secrets.h"

#include <ctype.h>
#include <stdcountof.h>
#include <string.h>
#include <strings.h>

#include "common/tls/token_text.h"

struct span {
	const char *begin; // NULL: none
	const char *end;
};

static bool begins_with(const char *at, const char *word)
{
	return tolower((unsigned char)at[0]) == word[0] && strncasecmp(at, word, strlen(word)) == 0;
}

// A string that is never closed ends with its line.
static struct span quoted(const char *begin, const char *quote)
{
	const char *end = begin;
	while (*end != '\0' && *end != '\n' && !begins_with(end, quote))
		end += end[0] == '\\' && end[1] != '\0' ? 2 : 1;
	return (struct span){ begin, end };
}

// Behind a name: `": "x"` of JSON, ` "x"` of BIRD, `=x` of arguments, and each of them inside a string.
static struct span value_behind(const char *at)
{
	static const char *const quotes[] = { "\"", "\\\"", "'" };
	at += strspn(at, "\\\"'");
	at += strspn(at, " \t");
	const char separator = *at;
	if (separator == ':')
		at += 1 + strspn(at + 1, " \t\r\n");
	else if (separator == '=')
		at++;
	for (size_t i = 0; i < countof(quotes); i++)
		if (begins_with(at, quotes[i]))
			return quoted(at + strlen(quotes[i]), quotes[i]);
	return separator == '=' ? (struct span){ at, at + strcspn(at, " ,\"\\\n") } : (struct span){};
}

static struct span named_secret(const char *at)
{
	static const char *const names[] = { "password", "passwd", "secret", "token", "\"send\"", "\"expect_data\"" };
	for (size_t i = 0; i < countof(names); i++)
		if (begins_with(at, names[i]))
			return value_behind(at + strlen(names[i]));
	return (struct span){};
}

// The secret that the text at `at` introduces.
static struct span secret_behind(const char *at)
{
	if (begins_with(at, TOKEN_TEXT_PREFIX) &&
	    strspn(at + strlen(TOKEN_TEXT_PREFIX), "0123456789abcdef-") > TOKEN_PIN_BYTES)
		return (struct span){ at, at + strcspn(at, " \"'\\\n") };
	if (begins_with(at, ACCESS_SECRET_PREFIX) &&
	    strspn(at + strlen(ACCESS_SECRET_PREFIX), "0123456789abcdef") >= ACCESS_ID_BYTES)
		return (struct span){ at, at + strcspn(at, " \"'\\\n") };
	if (at[0] == '?' && isalnum((unsigned char)at[1]))
		return (struct span){ at + 1, at + strcspn(at, " \"\\\n") };
	if (begins_with(at, "near '") || begins_with(at, "got '")) {
		const char *begin = strchr(at, '\'') + 1;
		const char *line_end = strchrnul(begin, '\n');
		const char *end = memrchr(begin, '\'', (size_t)(line_end - begin));
		return (struct span){ begin, end != nullptr ? end : line_end };
	}
	if (begins_with(at, "-----begin ") &&
	    memmem(at, strnlen(at, 48), "PRIVATE KEY", strlen("PRIVATE KEY")) != nullptr) {
		const char *last = strstr(at, "-----END ");
		const char *end = last != nullptr ? strstr(last, "KEY-----") : nullptr;
		return (struct span){ at, end != nullptr ? end + strlen("KEY-----") : at + strlen(at) };
	}
	return named_secret(at);
}

static void learn(json_t *known, const char *value, size_t n)
{
	if (n >= SECRETS_SHORTEST)
		json_object_setn_new_nocheck(known, value, n, json_true());
}

void secrets_learn(json_t *known, const char *text)
{
	for (const char *at = text; *at != '\0';) {
		const struct span s = named_secret(at);
		if (s.begin != nullptr)
			learn(known, s.begin, (size_t)(s.end - s.begin));
		at = s.begin != nullptr ? s.end : at + 1;
	}
}

static json_t *replace(json_t *known, const json_t *value)
{
	learn(known, json_string_value(value), json_string_length(value));
	return json_string(SECRETS_MARK);
}

static bool is_public_field_of_peer(const char *field)
{
	static const char *const fields[] = { "name", "address", "as", "multihop", "ttl_security" };
	for (size_t i = 0; i < countof(fields); i++)
		if (strcmp(field, fields[i]) == 0)
			return true;
	return false;
}

void secrets_strip_config(json_t *known, json_t *config)
{
	const json_t *peers = json_object_get(json_object_get(config, "bgp"), "peers");
	json_t *eal = json_object_get(config, "eal");
	for (size_t i = 0; i < json_array_size(peers); i++) {
		json_t *peer = json_array_get(peers, i);
		for (void *at = json_object_iter(peer); at != nullptr; at = json_object_iter_next(peer, at))
			if (!is_public_field_of_peer(json_object_iter_key(at)))
				json_object_iter_set_new(peer, at, replace(known, json_object_iter_value(at)));
	}
	for (size_t i = 1; i < json_array_size(eal); i++) {
		const char *option = json_string_value(json_array_get(eal, i - 1));
		if (option != nullptr && strcmp(option, "--vfio-vf-token") == 0)
			json_array_set_new(eal, i, replace(known, json_array_get(eal, i)));
	}
}

// The longest, since one password may begin with another.
static size_t known_length(json_t *known, const char *text)
{
	size_t longest = 0;
	for (void *at = json_object_iter(known); at != nullptr; at = json_object_iter_next(known, at)) {
		const char *value = json_object_iter_key(at);
		if (value[0] == text[0] && strlen(value) > longest && strncmp(text, value, strlen(value)) == 0)
			longest = strlen(value);
	}
	return longest;
}

// Both ways look at the original text, so that neither hides a secret from the other.
void secrets_write_redacted(json_t *known, const char *text, FILE *out)
{
	struct span by_form = { text, text };
	const char *known_end = text;
	bool was_hidden = false;
	for (const char *at = text; *at != '\0'; at++) {
		const struct span next = at >= by_form.end ? secret_behind(at) : (struct span){};
		const char *end = at + known_length(known, at);
		if (next.begin != nullptr)
			by_form = next;
		if (end > known_end)
			known_end = end;
		const bool is_hidden = at < known_end || (at >= by_form.begin && at < by_form.end);
		if (!is_hidden)
			putc_unlocked(*at, out);
		else if (!was_hidden)
			fputs(SECRETS_MARK, out);
		was_hidden = is_hidden;
	}
}
