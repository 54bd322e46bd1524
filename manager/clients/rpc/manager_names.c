#include "manager/clients/rpc/manager_names.h"

#include <netdb.h>
#include <nss.h>
#include <string.h>

#include "common/base/list_reader.h"
#include "common/base/text.h"
#include "common/model/typed_port.h"

static void add_endpoint(struct manager_names *names, const struct ip_addr *addr, uint16_t port)
{
	char text[IP_ENDPOINT_TEXT_BYTES];
	ip_endpoint_format(addr, port, text);
	for (uint32_t i = 0; i < names->n; i++)
		if (strcmp(names->items[i], text) == 0)
			return;
	if (names->n + names->n_kept_free < REPLICAS_MAX)
		text_copy(names->items[names->n++], ENDPOINT_TEXT_BYTES, text);
	else
		error_set(&names->unknown, ERR_LIMIT, "the names have more than %d addresses, so %s is left out", REPLICAS_MAX,
		          text);
}

static void resolve_name(struct manager_names *names, const char *name, uint16_t port)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
	struct addrinfo *found;
	__nss_configure_lookup("hosts", "files dns"); // a program in one file cannot load the machine's other modules
	const int code = getaddrinfo(name, nullptr, &hints, &found);
	if (code != 0) {
		error_set(&names->unknown, ERR_UNAVAILABLE, "\"%.60s\": %s", name, gai_strerror(code));
		return;
	}
	for (const struct addrinfo *a = found; a != nullptr; a = a->ai_next) {
		char text[NI_MAXHOST];
		struct ip_addr addr;
		if (getnameinfo(a->ai_addr, a->ai_addrlen, text, sizeof text, nullptr, 0, NI_NUMERICHOST) == 0 &&
		    ip_addr_parse(text, &addr, nullptr) == 0)
			add_endpoint(names, &addr, port);
	}
	freeaddrinfo(found);
}

static int read_word(struct manager_names *names, const char *word, struct error *err)
{
	struct typed_host host;
	if (strstr(word, "://") != nullptr)
		return error_set(err, ERR_INVALID, "\"%.60s\" is a URL; write ADDRESS:PORT or NAME:PORT", word);
	if (strchr(word, ';') != nullptr)
		return error_set(err, ERR_INVALID, "are separated by commas, not by \";\"");
	if (typed_endpoint_parse(word, &host, err) != 0)
		return ERR_INVALID;
	const bool is_name = text_is_host_name(host.name) && host.name[strspn(host.name, "0123456789")] != '\0';
	if (host.protocol != 0 || !(host.has_addr || is_name))
		return error_set(err, ERR_INVALID, "\"%.60s\" is not of the form ADDRESS:PORT", word);
	if (host.has_addr)
		add_endpoint(names, &host.addr, host.port);
	else
		resolve_name(names, host.name, host.port);
	return 0;
}

int manager_names_read(const char *list, struct manager_names *ret_names, struct error *err)
{
	*ret_names = (struct manager_names){};
	struct list_reader l = { .rest = list };
	const size_t n_words = list_count(list);
	while (list_next(&l)) {
		if (l.n_items > REPLICAS_MAX)
			return error_set(err, ERR_INVALID, "at most %d can be given", REPLICAS_MAX);
		ret_names->n_kept_free = (uint32_t)(n_words - l.n_items);
		if (read_word(ret_names, l.item, err) != 0)
			return ERR_INVALID;
	}
	if (l.n_items == 0)
		return error_set(err, ERR_INVALID, "the list is empty");
	return ret_names->n > 0 ? 0 : error_set(err, ERR_UNAVAILABLE, "%s", ret_names->unknown.text);
}
