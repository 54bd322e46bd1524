#include "manager/clients/api/vips/changes/probe_text.h"

#include <string.h>

#include "common/base/list_reader.h"
#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/model/fields.h"
#include "common/model/typed_port.h"
#include "common/model/value_text.h"

static int set_text(json_t *object, const char *key, const char *text, struct error *err)
{
	if (json_object_set_new(object, key, json_string(text)) != 0)
		return error_set(err, ERR_INVALID, "is not valid UTF-8");
	return 0;
}

// Returns true if the host of a probe's URL stands for the server that is probed.
static bool is_server_itself(const json_t *servers, const struct typed_host *host)
{
	if (json_object_get(servers, host->has_addr ? IP_ADDR_TEXT(&host->addr) : host->name) != nullptr)
		return true;
	if (host->has_addr)
		return !ip_addr_is_usable(&host->addr); // 127.0.0.1, ::1 or 0.0.0.0
	return host->name[0] == '\0' || strcasecmp(host->name, "localhost") == 0;
}

// Reads a probe in the form of a URL. A probe goes to each server, so any other host name in the URL becomes the name
// that the probe sends.
static int read_probe_url(const char *text, const json_t *servers, json_t *probe, struct error *err)
{
	char path[LIST_ITEM_BYTES];
	struct typed_host host;
	if (typed_host_parse(text, &host, err) != 0)
		return ERR_INVALID;
	const bool is_server = is_server_itself(servers, &host);
	if (!is_server && host.has_addr)
		return error_set(err, ERR_INVALID,
		                 "a probe goes to each server, not to the address in \"%.60s\"; write it like "
		                 "http://localhost:8080/healthz",
		                 text);
	if (host.port != 0)
		json_object_set_new(probe, "port", json_integer(host.port));
	if (!is_server && set_text(probe, "name", host.name, err) != 0)
		return ERR_INVALID;
	const char *rest = host.path + (host.path[0] == '/');
	text_format(path, sizeof path, "/%.*s", (int)strcspn(rest, "#"), rest);
	return path[1] != '\0' ? set_text(probe, "path", path, err) : 0;
}

// Reads the [:PORT][/PATH] after the type of a probe. "http:/healthz" is accepted too.
static int read_probe_suffix(const char *text, json_t *probe, struct error *err)
{
	char number[NAME_BYTES];
	uint16_t port = 0;
	text += text[0] == ':';
	const char *path = text + strcspn(text, "/");
	text_format(number, sizeof number, "%.*s", (int)(path - text), text);
	if (number[0] != '\0' && typed_port_parse(number, &port, err) != 0)
		return ERR_INVALID;
	if (port != 0)
		json_object_set_new(probe, "port", json_integer(port));
	return path[0] != '\0' ? set_text(probe, "path", path, err) : 0;
}

static int set_probe(const char *text, const json_t *servers, json_t *endpoint, struct error *err)
{
	char type[32];
	const char *suffix = text + strcspn(text, ":/");
	text_format(type, sizeof type, "%.*s", (int)(suffix - text), text);
	const struct field_word *word = field_word_parse(probe_type_words, type);
	if (word == nullptr)
		return error_set(err, ERR_INVALID, "must be %s, got \"%.40s\"", FIELD_WORDS_TEXT(probe_type_words), text);
	json_t *probe = json_pack("{s:s}", "type", word->text);
	const int code = strncmp(suffix, "://", 3) == 0 ? read_probe_url(text, servers, probe, err)
	                                                : read_probe_suffix(suffix, probe, err);
	json_object_set_new(endpoint, "probe", probe);
	return code;
}

static int set_listed_probes(const char *text, const json_t *servers, json_t *endpoints, struct error *err)
{
	TRY(list_check_complete(text, err));
	if (list_count(text) != json_array_size(endpoints))
		return error_set(err, ERR_INVALID, "lists %zu probes for %zu ports; give one for all, or one for each",
		                 list_count(text), json_array_size(endpoints));
	for (struct list_reader l = { .rest = text }; list_next(&l);)
		TRY(set_probe(l.item, servers, json_array_get(endpoints, l.n_items - 1), err));
	return 0;
}

int probe_text_parse(const char *text, bool may_be_list, const json_t *servers, json_t *endpoints, struct error *err)
{
	int code = 0;
	if (may_be_list && json_array_size(endpoints) > 1 && list_count(text) > 1)
		code = set_listed_probes(text, servers, endpoints, err);
	else
		for (size_t i = 0; code == 0 && i < json_array_size(endpoints); i++)
			code = set_probe(text, servers, json_array_get(endpoints, i), err);
	return code != 0 ? error_prefix(err, "probe: ") : 0;
}
