#include "manager/client/manager_names.h"

#include <netdb.h>
#include <nss.h>
#include <string.h>

#include "common/base/text.h"

#define WORD_BYTES 272 // the longest name of DNS, and a port

static void add(struct manager_names *names, const struct ip_addr *addr, uint16_t port)
{
	char text[IP_ENDPOINT_TEXT_BYTES];
	ip_endpoint_format(addr, port, text);
	for (uint32_t i = 0; i < names->n; i++)
		if (strcmp(names->items[i], text) == 0)
			return;
	if (names->n < REPLICAS_MAX)
		(void)text_copy(names->items[names->n++], ENDPOINT_TEXT_BYTES, text);
}

static void look_up(struct manager_names *names, const char *name, uint16_t port)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
	struct addrinfo *found;
	__nss_configure_lookup("hosts", "files dns"); // a program in one file cannot load the machine's other modules
	const int code = getaddrinfo(name, NULL, &hints, &found);
	if (code != 0) {
		error_set(&names->unknown, ERR_UNAVAILABLE, "\"%.60s\": %s", name, gai_strerror(code));
		return;
	}
	for (const struct addrinfo *a = found; a != NULL; a = a->ai_next) {
		char text[NI_MAXHOST];
		struct ip_addr addr;
		if (getnameinfo(a->ai_addr, a->ai_addrlen, text, sizeof text, NULL, 0, NI_NUMERICHOST) == 0 &&
		    ip_addr_parse(text, &addr, NULL) == 0)
			add(names, &addr, port);
	}
	freeaddrinfo(found);
}

static int read_word(struct manager_names *names, char *word, struct error *err)
{
	struct ip_addr addr;
	uint16_t port;
	uint64_t number;
	if (strstr(word, "://") != NULL)
		return error_set(err, ERR_INVALID, "\"%.60s\" is a URL; write ADDRESS:PORT or NAME:PORT", word);
	if (strchr(word, ';') != NULL)
		return error_set(err, ERR_INVALID, "are separated by commas, not by \";\"");
	if (ip_endpoint_parse(word, &addr, &port, err) == 0) {
		add(names, &addr, port);
		return 0;
	}
	char *colon = strchr(word, ':');
	if (colon == NULL || !text_parse_u64(colon + 1, 1, UINT16_MAX, &number))
		return ERR_INVALID;
	*colon = '\0';
	if (!text_is_host_name(word) || word[strspn(word, "0123456789.")] == '\0')
		return ERR_INVALID;
	*err = (struct error){ 0 };
	look_up(names, word, (uint16_t)number);
	return 0;
}

int manager_names_read(const char *list, struct manager_names *ret_names, struct error *err)
{
	*ret_names = (struct manager_names){ 0 };
	uint32_t n_words = 0;
	for (const char *at = list + strspn(list, ", "); *at != '\0'; at += strspn(at, ", ")) {
		char word[WORD_BYTES];
		const size_t n = strcspn(at, ", ");
		if (++n_words > REPLICAS_MAX)
			return error_set(err, ERR_INVALID, "at most %d can be given", REPLICAS_MAX);
		if (!text_format(word, sizeof word, "%.*s", (int)n, at))
			return error_set(err, ERR_INVALID, "\"%.60s...\" is too long", word);
		if (read_word(ret_names, word, err) != 0)
			return ERR_INVALID;
		at += n;
	}
	if (n_words == 0)
		return error_set(err, ERR_INVALID, "the list is empty");
	return ret_names->n > 0 ? 0 : error_set(err, ERR_UNAVAILABLE, "%s", ret_names->unknown.text);
}
