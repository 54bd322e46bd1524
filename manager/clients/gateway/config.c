#include "manager/clients/gateway/config.h"

#include "common/base/scope.h"
#include "common/io/json/json_text.h"
#include "common/io/node/node_config.h"
#include "common/model/limits.h"
#include "common/model/typed_addr.h"

static uint32_t read_number(struct json_reader *r, const char *field, uint32_t least, uint32_t most, uint64_t value)
{
	json_reader_u64_or(r, field, least, most, &value);
	return (uint32_t)value;
}

static bool read_text(struct json_reader *r, const char *field, char *buf, size_t size)
{
	json_reader_string_or(r, field, buf, size);
	if (json_reader_has(r, field) && buf[0] == '\0')
		json_reader_fail(r, field, "must not be empty");
	return json_reader_has(r, field) && r->err->code == 0;
}

static void read_limits(struct json_reader *outer, struct gateway_limits *l)
{
	struct json_reader r;
	json_t *given = json_reader_object(outer, "limits", false);
	json_auto_t *object = given != nullptr ? json_incref(given) : json_object();
	json_reader_init(&r, object, "limits.", outer->err);
	l->body_bytes = read_number(&r, "body_bytes", 1024, DOCUMENT_BYTES_MAX, DOCUMENT_BYTES_MAX);
	l->requests_per_s = read_number(&r, "requests_per_s", 1, 1000000, 5000);
	l->failures_per_s = read_number(&r, "failures_per_s", 1, 10000, 10);
	l->connections = read_number(&r, "connections", 8, 65536, 2048);
	l->request_ms = read_number(&r, "request_ms", 100, 600000, 30000);
	l->managers_ms = read_number(&r, "managers_ms", 100, 60000, 10000);
	const int code = json_reader_finish(&r);
	(void)code; // `outer` has it, too
}

static void read_certificate(struct json_reader *r, struct gateway_config *c)
{
	text_format(c->certificate, sizeof c->certificate, "%s/tls.crt", c->tls_dir);
	text_format(c->key, sizeof c->key, "%s/tls.key", c->tls_dir);
	const bool has_certificate = read_text(r, "certificate", c->certificate, sizeof c->certificate);
	if (has_certificate != read_text(r, "key", c->key, sizeof c->key))
		json_reader_fail(r, has_certificate ? "key" : "certificate",
		                 "is missing; \"certificate\" and \"key\" go together");
	else if (has_certificate && c->is_plain)
		json_reader_fail(r, "certificate", "has no use with \"plain\"; remove one of the two");
}

static bool is_url(const char *text, const char *scheme)
{
	const size_t n = strlen(scheme);
	return strncmp(text, scheme, n) == 0 && strcspn(text + n, ":/") > 0 && strpbrk(text, " \t\r\n?#@") == nullptr;
}

static void read_addresses(struct json_reader *r, struct gateway_config *c)
{
	char text[IP_ENDPOINT_TEXT_BYTES] = "";
	struct error why = {};
	// Tokens cross a network in the clear only if the file says so.
	c->listen = (struct http_listen){ .is_everywhere = !c->is_plain, .port = GATEWAY_LISTEN_PORT };
	if (c->is_plain)
		c->listen.addr = ip_addr_from_v4(htonl(INADDR_LOOPBACK));
	if (read_text(r, "listen", text, sizeof text) && http_listen_parse(text, 0, &c->listen, &why) != 0)
		json_reader_fail(r, "listen", "%s", why.text);
	if (read_text(r, "url", c->url, sizeof c->url) && !is_url(c->url, "https://") &&
	    !(c->is_plain && is_url(c->url, "http://")))
		json_reader_fail(r, "url", "must be like https://HOST:PORT, or http://HOST:PORT with \"plain\", got \"%s\"",
		                 c->url);
}

static void read_proxies(struct json_reader *r, struct proxies *trusted)
{
	const char *field = "trusted_proxies";
	const json_t *list = json_reader_array(r, field, false);
	struct error why = {};
	if (json_array_size(list) > PROXIES_MAX)
		json_reader_fail(r, field, "must have at most %d entries; use prefixes", PROXIES_MAX);
	for (; trusted->n < json_array_size(list) && r->err->code == 0; trusted->n++) {
		const char *text = json_reader_element(r, field, list, trusted->n);
		struct ip_prefix *prefix = &trusted->items[trusted->n];
		if (text != nullptr && typed_prefix_parse(text, prefix, &why) != 0)
			json_reader_fail(r, field, "%s", why.text);
		else if (prefix->bits == 0)
			json_reader_fail(r, field, "%s would let every caller choose its address; list only the proxies", text);
	}
}

int gateway_config_read(json_t *root, struct gateway_config *ret_config, struct error *err)
{
	struct json_reader r;
	struct gateway_config c = { .tls_dir = CREDENTIALS_DIR };
	*err = (struct error){};
	json_reader_init(&r, root, "", err);
	c.managers.n = node_config_read_managers(&r, c.managers.items);
	(void)read_text(&r, "tls", c.tls_dir, sizeof c.tls_dir);
	json_reader_bool_or(&r, "plain", &c.is_plain);
	read_addresses(&r, &c);
	read_proxies(&r, &c.trusted_proxies);
	sign_on_config_read(&r, &c.sign_on);
	if (c.sign_on.n_rules > 0 && c.trusted_proxies.n == 0)
		json_reader_fail(&r, "trusted_proxies", "must name the proxy for \"sign_on\"");
	read_certificate(&r, &c);
	(void)read_text(&r, "console", c.console, sizeof c.console);
	c.n_workers = read_number(&r, "workers", 4, 128, 16);
	read_limits(&r, &c.limits);
	TRY(json_reader_finish(&r));
	*ret_config = c;
	return 0;
}

int gateway_config_read_file(const char *path, struct gateway_config *ret_config, struct error *err)
{
	json_auto_t *root = nullptr;
	TRY(json_read_file(path, LIMIT_CONFIG_FILE_BYTES, &root, err));
	if (gateway_config_read(root, ret_config, err) != 0)
		return error_prefix(err, "%s: ", path);
	return 0;
}
