#include "manager/cli/create/vip_line.h"

#include <string.h>

#include "common/base/list_reader.h"
#include "common/model/fields.h"
#include "common/model/traffic.h"
#include "common/model/typed_addr.h"
#include "common/model/typed_port.h"

#define EJECT_AFTER 3

struct parser {
	struct vip_line *line;
	const struct options *options;
	bool has_tcp;
	bool has_udp;
	bool has_range;
	bool has_target; // an item of --port names the servers' port
	size_t n_probes; // of a list, so far
	struct error *err;
};

// Ends the text at the separator, and returns the rest. NULL: there is none.
static char *cut_at(char *text, char separator)
{
	char *at = strchr(text, separator);
	if (at != NULL)
		*at++ = '\0';
	return at;
}

static int set_text(json_t *object, const char *key, const char *text, struct error *err)
{
	if (json_object_set_new(object, key, json_string(text)) != 0)
		return error_set(err, ERR_INVALID, "is not valid UTF-8");
	return 0;
}

static json_t *endpoints_of(const struct vip_line *line)
{
	return json_object_get(line->document, "endpoints");
}

// Probes of a VM or of kube-proxy go to the DIP, where an as_is service may not answer. Its clients' connections show its health instead.
static void set_default_check(json_t *endpoint, bool as_is)
{
	if (as_is)
		json_object_set_new(endpoint, "eject_after", json_integer(EJECT_AFTER));
	else
		json_object_set_new(endpoint, "probe", json_pack("{s:s}", "type", "tcp"));
}

// PORT[:TARGET][/PROTOCOL], or FIRST-LAST[/PROTOCOL]
static int take_endpoint(struct parser *p, char *item)
{
	char ports[ENDPOINT_PORTS_BYTES];
	struct typed_ports typed;
	if (typed_ports_parse(item, &typed, p->err) != 0)
		return ERR_INVALID;
	if (json_array_size(endpoints_of(p->line)) == LIMIT_ENDPOINTS_PER_VIP)
		return error_set(p->err, ERR_LIMIT, "at most %d ports", LIMIT_ENDPOINTS_PER_VIP);
	const struct endpoint e = { .port = typed.first, .last_port = typed.last };
	const bool is_tcp = typed.protocol != TRAFFIC_UDP;
	const bool is_range = typed.last != 0;
	const char *protocol = is_tcp ? "tcp" : "udp";
	p->line->targets[json_array_size(endpoints_of(p->line))] = typed.target;
	endpoint_ports_format(&e, ports);
	json_t *endpoint =
		json_pack("{s:o, s:s, s:o, s:b}", "name", json_sprintf("%s-%s", protocol, ports), "protocol", protocol,
	              is_range ? "ports" : "port", is_range ? json_string(ports) : json_integer(e.port), "as_is",
	              options_has(p->options, "--as-is"));
	if (is_tcp && !is_range && !options_has(p->options, "--probe"))
		set_default_check(endpoint, options_has(p->options, "--as-is"));
	json_array_append_new(endpoints_of(p->line), endpoint);
	p->has_range |= is_range;
	p->has_target |= typed.target != 0;
	p->has_tcp |= is_tcp;
	p->has_udp |= !is_tcp;
	return 0;
}

// A URL may name a server, but must not ask for more than a connection to it.
static int check_server_url(const struct parser *p, const struct typed_host *host, const char *item)
{
	if (host->path[0] != '\0' && strcmp(host->path, "/") != 0)
		return error_set(p->err, ERR_INVALID,
		                 "the URL \"%.60s\" has a path, but a VIP forwards whole connections; give a health check's "
		                 "path to --probe",
		                 item);
	if (host->scheme[0] != '\0' && typed_host_port(host) == 0 && host->protocol == 0)
		return error_set(p->err, ERR_INVALID, "the URL \"%.60s\" needs a port, like 10.1.1.11:8080", item);
	if (host->protocol != 0 && !(host->protocol == TRAFFIC_UDP ? p->has_udp : p->has_tcp))
		return error_set(p->err, ERR_INVALID,
		                 "\"%.60s\" names a protocol that no --port has; write it like --port 53/udp", item);
	return 0;
}

static int take_server(struct parser *p, char *item)
{
	struct typed_host host;
	if (p->line->n_servers == LIMIT_DIPS_PER_ENDPOINT)
		return error_set(p->err, ERR_LIMIT, "at most %d servers", LIMIT_DIPS_PER_ENDPOINT);
	struct line_server *s = &p->line->servers[p->line->n_servers++];
	if (typed_host_parse(item, &host, p->err) != 0 || check_server_url(p, &host, item) != 0)
		return ERR_INVALID;
	// Without brackets, 2001:db8::1:80 could be an address with or without a port.
	if (strchr(item, '[') == NULL && host.has_addr && host.port == 0 && strchr(item, ':') != strrchr(item, ':'))
		return error_set(p->err, ERR_INVALID, "write IPv6 as [ADDRESS] or [ADDRESS]:PORT, got \"%.60s\"", item);
	if (host.port != 0 && p->has_target)
		return error_set(p->err, ERR_INVALID, "--port names the servers' ports already; omit :%u", host.port);
	if (host.port != 0 && p->has_range)
		return error_set(p->err, ERR_INVALID,
		                 "with a range, a server gets the port that the client asked for; omit :%u", host.port);
	s->addr = host.addr;
	s->port = p->has_target || p->has_range ? 0 : typed_host_port(&host);
	if (!host.has_addr && (!text_is_name(host.name) || !text_copy(s->name, sizeof s->name, host.name)))
		return error_set(p->err, ERR_INVALID, "\"%.70s\" is neither an address nor a name", host.name);
	return 0;
}

static int take_label(struct parser *p, char *item)
{
	json_t *labels = json_object_get(p->line->document, "labels");
	const char *value = cut_at(item, '=');
	if (value == NULL)
		return error_set(p->err, ERR_INVALID, "a label is KEY=VALUE, got \"%.60s\"", item);
	if (json_object_get(labels, item) != NULL)
		return error_set(p->err, ERR_INVALID, "\"%.60s\" is given twice", item);
	return set_text(labels, item, value, p->err);
}

static int name_option(struct parser *p, const char *option)
{
	return error_prefix(p->err, "%s: ", option);
}

static int take_items(struct parser *p, const char *text, int (*take)(struct parser *p, char *item))
{
	int code = list_check_complete(text, p->err);
	for (struct list_reader l = { .rest = text }; code == 0 && list_next(&l);)
		code = take(p, l.item);
	return code;
}

static int take_list(struct parser *p, const char *option, int (*take)(struct parser *p, char *item))
{
	const char *text = options_get(p->options, option);
	return text != NULL && take_items(p, text, take) != 0 ? name_option(p, option) : 0;
}

// Does the host of a probe's URL stand for the server that is probed?
static bool is_server_itself(const struct vip_line *line, const struct typed_host *host)
{
	for (const struct line_server *s = line->servers; s < line->servers + line->n_servers; s++)
		if (host->has_addr ? ip_addr_equal(&s->addr, &host->addr) : strcmp(s->name, host->name) == 0)
			return true;
	if (host->has_addr)
		return !ip_addr_is_usable(&host->addr); // 127.0.0.1, ::1 or 0.0.0.0
	return host->name[0] == '\0' || strcasecmp(host->name, "localhost") == 0;
}

// A probe goes to each server. Another name in the URL becomes the name that the probe sends.
static int read_probe_url(struct parser *p, const char *text, json_t *probe)
{
	char path[LIST_ITEM_BYTES];
	struct typed_host host;
	if (typed_host_parse(text, &host, p->err) != 0)
		return ERR_INVALID;
	const bool is_server = is_server_itself(p->line, &host);
	if (!is_server && host.has_addr)
		return error_set(p->err, ERR_INVALID,
		                 "a probe goes to each server, not to the address in \"%.60s\"; write it like "
		                 "http://localhost:8080/healthz",
		                 text);
	if (host.port != 0)
		json_object_set_new(probe, "port", json_integer(host.port));
	if (!is_server && set_text(probe, "name", host.name, p->err) != 0)
		return ERR_INVALID;
	const char *rest = host.path + (host.path[0] == '/');
	(void)text_format(path, sizeof path, "/%.*s", (int)strcspn(rest, "#"), rest);
	return path[1] != '\0' ? set_text(probe, "path", path, p->err) : 0;
}

// [:PORT][/PATH]. "http:/healthz" is accepted, too.
static int read_probe_suffix(struct parser *p, const char *text, json_t *probe)
{
	char number[NAME_BYTES];
	uint16_t port = 0;
	text += text[0] == ':';
	const char *path = text + strcspn(text, "/");
	(void)text_format(number, sizeof number, "%.*s", (int)(path - text), text);
	if (number[0] != '\0' && typed_port_parse(number, &port, p->err) != 0)
		return ERR_INVALID;
	if (port != 0)
		json_object_set_new(probe, "port", json_integer(port));
	return path[0] != '\0' ? set_text(probe, "path", path, p->err) : 0;
}

// TYPE[:PORT][/PATH], a URL, or "none".
static int set_probe(struct parser *p, json_t *endpoint, const char *text)
{
	if (strcmp(text, "none") == 0)
		return 0;
	char type[32];
	char words[FIELD_WORDS_BYTES];
	const char *suffix = text + strcspn(text, ":/");
	(void)text_format(type, sizeof type, "%.*s", (int)(suffix - text), text);
	const struct field_word *word = field_word_parse(probe_type_words, type);
	if (word == NULL)
		return error_set(p->err, ERR_INVALID, "must be \"none\", %s, got \"%.40s\"",
		                 field_words_format(probe_type_words, words), text);
	json_t *probe = json_pack("{s:s}", "type", word->text);
	const int code =
		strncmp(suffix, "://", 3) == 0 ? read_probe_url(p, text, probe) : read_probe_suffix(p, suffix, probe);
	json_object_set_new(endpoint, "probe", probe);
	return code;
}

static int take_next_probe(struct parser *p, char *item)
{
	json_t *endpoint = json_array_get(endpoints_of(p->line), p->n_probes++);
	return endpoint != NULL ? set_probe(p, endpoint, item) : 0;
}

// One probe for all ports, or a list with one for each. Without PORT:TARGET, a comma belongs to the probe's path.
static int take_probes(struct parser *p, const char *text)
{
	const size_t n_endpoints = json_array_size(endpoints_of(p->line));
	if (options_is_repeated(p->options, "--probe") && (p->has_target || options_is_repeated(p->options, "--port")))
		return error_set(p->err, ERR_INVALID,
		                 "is given twice; write one list, such as --port 80:8080,443:8443 --probe http,tls");
	if (p->has_target && n_endpoints > 1 && list_count(text) > 1) {
		const int code = take_items(p, text, take_next_probe);
		if (code != 0 || p->n_probes == n_endpoints)
			return code;
		return error_set(p->err, ERR_INVALID, "lists %zu probes for %zu ports; give one for all, or one for each",
		                 p->n_probes, n_endpoints);
	}
	for (size_t i = 0; i < n_endpoints; i++)
		if (set_probe(p, json_array_get(endpoints_of(p->line), i), text) != 0)
			return p->err->code;
	return 0;
}

// The reader of the document checks their values.
static int take_fields(struct parser *p)
{
	static const struct {
		const char *option;
		const char *field;
	} rows[] = {
		{ "--address", "vip" },       { "--pool", "pool" },   { "--tenant", "tenant" },
		{ "--announce", "announce" }, { "--serve", "serve" }, { "--when-all-down", "when_all_down" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		const char *text = options_get(p->options, rows[i].option);
		const bool is_private = strcmp(rows[i].option, "--address") == 0 && options_has(p->options, "--private");
		if (is_private && text == NULL)
			text = "auto";
		if (text != NULL && set_text(p->line->document, is_private ? "private" : rows[i].field, text, p->err) != 0)
			return name_option(p, rows[i].option);
	}
	return 0;
}

int vip_line_parse(struct vip_line *line, const char *name, const struct options *o, struct error *err)
{
	struct parser p = { .line = line, .options = o, .err = err };
	const char *probe = options_get(o, "--probe");
	memset(line, 0, sizeof *line);
	if (!vip_name_is_valid(name))
		return error_set(
			err, ERR_INVALID,
			"NAME: " LABEL_WORD_RULE " with at least one letter, got \"%.60s\"; --address sets the address", name);
	if (options_has(o, "--private") && options_has(o, "--pool"))
		return error_set(err, ERR_INVALID,
		                 "--pool: cannot be combined with --private, which uses the network's addresses");
	line->document = json_pack("{s:s, s:[], s:{}}", "name", name, "endpoints", "labels");
	if (take_list(&p, "--port", take_endpoint) != 0 || take_list(&p, "--to", take_server) != 0 ||
	    take_list(&p, "--labels", take_label) != 0)
		return err->code;
	if (probe != NULL && take_probes(&p, probe) != 0)
		return name_option(&p, "--probe");
	if (options_has(o, "--address") && typed_addr_parse(options_get(o, "--address"), &line->vip, err) != 0)
		return name_option(&p, "--address");
	return take_fields(&p);
}

void vip_line_fini(struct vip_line *line)
{
	json_decref(line->document);
}

void vip_line_add_dips(struct vip_line *line)
{
	char text[IP_ADDR_TEXT_BYTES];
	for (size_t i = 0; i < json_array_size(endpoints_of(line)); i++) {
		json_t *endpoint = json_array_get(endpoints_of(line), i);
		json_t *dips = json_array();
		for (const struct line_server *s = line->servers; s < line->servers + line->n_servers; s++) {
			const uint16_t target = s->port != 0 ? s->port : line->targets[i];
			json_t *port = target != 0 ? json_integer(target) : json_incref(json_object_get(endpoint, "port"));
			json_array_append_new(dips, json_pack("{s:s, s:o*}", "dip", ip_addr_format(&s->addr, text), "port", port));
		}
		json_object_set_new(endpoint, "dips", dips);
	}
}
