#include "manager/clients/api/vips/changes/vip_line.h"

#include <stdcountof.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/model/qualified_name.h"
#include "common/model/traffic.h"
#include "common/model/typed_port.h"
#include "common/model/value_text.h"
#include "manager/clients/api/vips/changes/probe_text.h"
#include "manager/clients/api/vips/changes/vip_options.h"
#include "manager/clients/api/plan/edit.h"

struct parser {
	struct vip_line *line;
	const json_t *args;
	bool has_tcp;
	bool has_udp;
	bool has_range;
	struct error *err;
};

static json_t *endpoints_of(const struct vip_line *line)
{
	return json_object_get(line->document, "endpoints");
}

json_t *vip_line_make_endpoint(const struct typed_ports *typed, bool as_is)
{
	char ports[ENDPOINT_PORTS_BYTES];
	const struct endpoint e = { .port = typed->first, .last_port = typed->last };
	const bool is_tcp = typed->protocol != TRAFFIC_UDP;
	const bool is_range = typed->last != 0;
	const char *protocol = is_tcp ? "tcp" : "udp";
	endpoint_ports_format(&e, ports);
	return json_pack("{s:o, s:s, s:o, s:b}", "name", json_sprintf("%s-%s", protocol, ports), "protocol", protocol,
	                 is_range ? "ports" : "port", is_range ? json_string(ports) : json_integer(e.port), "as_is", as_is);
}

// Adds an endpoint for an item of the form PORT[:TARGET][/PROTOCOL] or FIRST-LAST[/PROTOCOL].
static int take_endpoint(struct parser *p, const char *item)
{
	struct typed_ports typed;
	if (typed_ports_parse(item, &typed, p->err) != 0)
		return ERR_INVALID;
	const bool is_tcp = typed.protocol != TRAFFIC_UDP;
	const bool is_range = typed.last != 0;
	p->line->targets[json_array_size(endpoints_of(p->line))] = typed.target;
	json_array_append_new(endpoints_of(p->line), vip_line_make_endpoint(&typed, json_get_flag(p->args, "as_is")));
	p->has_range |= is_range;
	p->line->has_targets |= typed.target != 0;
	p->has_tcp |= is_tcp;
	p->has_udp |= !is_tcp;
	return 0;
}

// A URL may name a server, but must not ask for more than a connection to it.
static int check_server_url(const struct parser *p, const struct typed_host *host, const char *item)
{
	if (host->path[0] != '\0' && strcmp(host->path, "/") != 0)
		return error_advise(p->err, ERR_INVALID, ERROR_OPTION_PROBE,
		                    "the URL \"%.60s\" has a path, but a VIP forwards whole connections; give a health check's "
		                    "path to --probe",
		                    item);
	if (host->scheme[0] != '\0' && typed_host_port(host) == 0 && host->protocol == 0)
		return error_set(p->err, ERR_INVALID, "the URL \"%.60s\" needs a port, like 10.1.1.11:8080", item);
	if (host->protocol != 0 && !(host->protocol == TRAFFIC_UDP ? p->has_udp : p->has_tcp))
		return error_advise(p->err, ERR_INVALID, ERROR_OPTION_PORT,
		                    "\"%.60s\" names a protocol that no --port has; write it like --port 53/udp", item);
	return 0;
}

static int add_server(struct parser *p, const struct typed_host *host, struct line_server s)
{
	struct vm_name vm;
	if (!host->has_addr && (!vm_name_parse(host->name, &vm) || !text_copy(s.name, sizeof s.name, host->name)))
		return error_set(p->err, ERR_INVALID, "\"%.70s\" is neither an address nor a name", host->name);
	s.addr = host->addr;
	p->line->servers[p->line->n_servers++] = s;
	return 0;
}

static int add_backend(struct parser *p, const char *item, bool is_backup)
{
	struct typed_host host;
	if (typed_host_parse(item, &host, p->err) != 0 || check_server_url(p, &host, item) != 0)
		return ERR_INVALID;
	// Without brackets, 2001:db8::1:80 could be an address with or without a port.
	if (strchr(item, '[') == nullptr && host.has_addr && host.port == 0 && strchr(item, ':') != strrchr(item, ':'))
		return error_set(p->err, ERR_INVALID, "write IPv6 as [ADDRESS] or [ADDRESS]:PORT, got \"%.60s\"", item);
	// A maintenance page often has a port of its own, which is clear if there is only one endpoint.
	const bool overrides_target = is_backup && host.port != 0 && json_array_size(endpoints_of(p->line)) == 1;
	const bool has_target = p->line->has_targets && !overrides_target;
	if (host.port != 0 && has_target)
		return error_advise(p->err, ERR_INVALID, ERROR_OPTION_PORT, "--port names the servers' ports already; omit :%u",
		                    host.port);
	if (host.port != 0 && p->has_range)
		return error_set(p->err, ERR_INVALID,
		                 "with a range, a server gets the port that the client asked for; omit :%u", host.port);
	const uint16_t port = has_target || p->has_range ? 0 : typed_host_port(&host);
	const size_t place = is_backup ? json_array_size(json_object_get(p->args, "to")) : p->line->n_servers;
	const size_t priority = json_get_flag(p->args, "ordered") ? place + 1 : 0;
	if (priority > LIMIT_PRIORITY)
		return error_set(p->err, ERR_LIMIT, "an ordered list has at most %u priorities", LIMIT_PRIORITY);
	return add_server(p, &host,
	                  (struct line_server){ .port = port, .is_backup = is_backup, .priority = (uint8_t)priority });
}

static int take_backend(struct parser *p, const char *item)
{
	return add_backend(p, item, false);
}

static int take_backup(struct parser *p, const char *item)
{
	return add_backend(p, item, true);
}

static int take_snat_dip(struct parser *p, const char *item)
{
	struct typed_host host;
	if (typed_host_parse(item, &host, p->err) != 0)
		return ERR_INVALID;
	if (host.port != 0 || host.scheme[0] != '\0')
		return error_set(p->err, ERR_INVALID, "takes names or addresses without a port, got \"%.60s\"", item);
	return add_server(p, &host, (struct line_server){ .is_for_snat = true });
}

static const struct list_row {
	const char *argument;
	const char *noun;
	size_t limit;
	int (*take)(struct parser *p, const char *item);
} lists[] = {
	{ "port", "ports", LIMIT_ENDPOINTS_PER_VIP, take_endpoint },
	{ "to", "servers", LIMIT_DIPS_PER_ENDPOINT, take_backend },
	{ "backup", "servers", LIMIT_DIPS_PER_ENDPOINT, take_backup },
	{ "snat", "VMs", LIMIT_SNAT_DIPS_PER_VIP, take_snat_dip },
};

static size_t count_items(const json_t *args, const char *argument)
{
	return json_array_size(json_object_get(args, argument));
}

static size_t count_backends(const json_t *args)
{
	return count_items(args, "to") + count_items(args, "backup");
}

static int check_lists(const json_t *args, struct error *err)
{
	for (const struct list_row *l = lists; l < lists + countof(lists); l++) {
		if (count_items(args, l->argument) > l->limit)
			return error_set(err, ERR_LIMIT, "%s: at most %zu %s", l->argument, l->limit, l->noun);
		if (edit_check_words(args, l->argument, err) != 0)
			return ERR_INVALID;
	}
	const size_t n_dips = count_items(args, "port") * count_backends(args) + count_items(args, "snat");
	if (n_dips > LIMIT_DIPS_PER_VIP)
		return error_set(err, ERR_LIMIT,
		                 "to: a VIP has at most %d DIPs, where each backend counts once for each port, got %zu",
		                 LIMIT_DIPS_PER_VIP, n_dips);
	const bool has_ports = count_items(args, "port") > 0;
	const bool has_backends = count_items(args, "to") > 0;
	if (!has_backends && (has_ports || count_items(args, "snat") == 0))
		return error_set(err, ERR_INVALID, "to: is missing");
	if (has_backends && !has_ports)
		return error_set(err, ERR_INVALID, "port: is missing");
	if (json_given(args, "backup_probe") != nullptr && count_items(args, "backup") == 0)
		return error_set(err, ERR_INVALID, "backup_probe: applies only to backups, and none are given");
	const char *const of_endpoints[] = { "probe", "as_is", "backup", "ordered", vip_options_find(args, true) };
	for (size_t i = 0; !has_ports && i < countof(of_endpoints) && of_endpoints[i] != nullptr; i++) {
		const json_t *value = json_given(args, of_endpoints[i]);
		if (value != nullptr && !json_is_false(value) && (!json_is_array(value) || json_array_size(value) > 0))
			return error_advise(err, ERR_INVALID, ERROR_OPTION_PORT, "%s: applies only to the backends of a --port",
			                    of_endpoints[i]);
	}
	return 0;
}

static int take_lists(struct parser *p)
{
	p->line->servers = memory_array(count_backends(p->args) + count_items(p->args, "snat"), sizeof *p->line->servers);
	if (p->line->servers == nullptr)
		return error_set(p->err, ERR_NO_MEMORY, "out of memory");
	if (count_items(p->args, "port") > 0)
		json_object_set_new(p->line->document, "endpoints", json_array());
	for (const struct list_row *l = lists; l < lists + countof(lists); l++) {
		const json_t *items = json_object_get(p->args, l->argument);
		for (size_t i = 0; i < json_array_size(items); i++)
			if (l->take(p, json_string_value(json_array_get(items, i))) != 0)
				return error_prefix(p->err, "%s: ", l->argument);
	}
	return 0;
}

// Without PORT:TARGET, a comma belongs to the probe's path.
static int take_probes(struct vip_line *line, const char *text, struct error *err)
{
	json_auto_t *servers = json_object();
	for (const struct line_server *s = line->servers; s < line->servers + line->n_servers; s++) {
		struct vm_name vm;
		if (!s->is_for_snat)
			json_object_set_new(servers, vm_name_parse(s->name, &vm) ? vm.name : IP_ADDR_TEXT(&s->addr), json_true());
	}
	return probe_text_parse(text, line->has_targets, servers, endpoints_of(line), err);
}

static int take_backup_probe(struct vip_line *line, const char *text, struct error *err)
{
	json_auto_t *backends = json_pack("[{}]");
	if (probe_text_parse(text, false, nullptr, backends, err) != 0)
		return error_rename_field(err, "backup_probe");
	line->backup_probe = json_incref(json_object_get(json_array_get(backends, 0), "probe"));
	return 0;
}

// A slash is a part of the name, so only NAME@TENANT names a tenant.
static int take_name(struct vip_line *line, const json_t *args, struct error *err)
{
	const char *text = json_get_text(args, "name");
	struct qualified_name typed = {};
	const bool has_tenant = strchr(text, '@') != nullptr && qualified_name_parse(text, &typed);
	const char *name = has_tenant ? typed.name : text;
	if (!vip_name_is_valid(name))
		return error_advise(
			err, ERR_INVALID, ERROR_OPTION_ADDRESS,
			"name: " LABEL_WORD_RULE " with at least one letter, got \"%.60s\"; --address sets the address", text);
	json_object_set_new(line->document, "name", json_string(name));
	if (!has_tenant)
		return 0;
	const char *tenant = json_string_value(json_object_get(args, "tenant"));
	if (tenant != nullptr && strcmp(tenant, typed.tenant) != 0)
		return error_set(err, ERR_INVALID, "tenant: differs from that of the name %s", text);
	json_object_set_new(line->document, "tenant", json_string(typed.tenant));
	return 0;
}

static void take_address(const json_t *args, json_t *document)
{
	const bool is_private = json_get_flag(args, "private");
	if (json_given(args, "address") != nullptr)
		json_object_set(document, is_private ? "private" : "vip", json_given(args, "address"));
	else if (is_private)
		json_object_set_new(document, "private", json_string("auto"));
}

int vip_line_parse(struct vip_line *line, const json_t *args, struct error *err)
{
	struct parser p = { .line = line, .args = args, .err = err };
	*line = (struct vip_line){ .document = json_object(), .vip = json_get_addr(args, "address") };
	take_address(args, line->document);
	TRY(take_name(line, args, err));
	if (json_is_null(json_object_get(args, "private")))
		return error_set(err, ERR_INVALID,
		                 "private: is null, so the VIP would be public; give a value, or leave the field out");
	if (json_get_flag(args, "private") && json_given(args, "pool") != nullptr)
		return error_advise(err, ERR_INVALID, ERROR_OPTION_PRIVATE,
		                    "pool: cannot be combined with --private, which uses the network's addresses");
	TRY(check_lists(args, err));
	TRY(take_lists(&p));
	TRY(vip_options_apply(args, line->document, err));
	if (json_given(args, "probe") != nullptr)
		TRY(take_probes(line, json_get_text(args, "probe"), err));
	if (json_given(args, "backup_probe") != nullptr)
		TRY(take_backup_probe(line, json_get_text(args, "backup_probe"), err));
	if (json_given(args, "network") == nullptr)
		return 0;
	const char *tenant = json_string_value(json_object_get(line->document, "tenant"));
	return network_json_parse_name(json_get_text(args, "network"), tenant, &line->network, err);
}

void vip_line_fini(struct vip_line *line)
{
	json_decref(line->document);
	json_decref(line->backup_probe);
	memory_free(line->servers);
}

// `--port 80,443 --to a:8080,a:8443` is a natural guess at mapping two ports.
static int check_repetition(const struct vip_line *line, const struct line_server *s, struct error *err)
{
	for (const struct line_server *other = line->servers; other < s; other++) {
		if (other->is_backup != s->is_backup && other->port == s->port && ip_addr_equal(&other->addr, &s->addr))
			return error_set(err, ERR_INVALID, "backup: %s is also an ordinary backend, and cannot be both",
			                 IP_ADDR_TEXT(&s->addr));
		if (json_array_size(endpoints_of(line)) > 1 && other->port != s->port && ip_addr_equal(&other->addr, &s->addr))
			return error_advise(
				err, ERR_INVALID, ERROR_OPTION_PORT,
				"%s: %s is listed twice; to map several ports, list it once and write --port 80:8080,443:8443",
				line_server_argument(s), IP_ADDR_TEXT(&s->addr));
	}
	return 0;
}

static void append_dip(json_t *object, json_t *dip)
{
	if (json_object_get(object, "dips") == nullptr)
		json_object_set_new(object, "dips", json_array());
	json_array_append_new(json_object_get(object, "dips"), dip);
}

static void add_to_endpoints(struct vip_line *line, const struct line_server *s)
{
	for (size_t i = 0; i < json_array_size(endpoints_of(line)); i++) {
		json_t *endpoint = json_array_get(endpoints_of(line), i);
		const uint16_t target = s->port != 0 ? s->port : line->targets[i];
		json_t *port = target != 0 ? json_integer(target) : json_incref(json_object_get(endpoint, "port"));
		append_dip(endpoint, json_pack("{s:o, s:o*, s:o*, s:o*, s:O*}", "dip", json_from_addr(&s->addr), "port", port,
		                               "backup", s->is_backup && s->priority == 0 ? json_true() : nullptr, "priority",
		                               s->priority != 0 ? json_integer(s->priority) : nullptr, "probe",
		                               s->is_backup ? line->backup_probe : nullptr));
	}
}

int vip_line_add_dips(struct vip_line *line, struct error *err)
{
	if (line->servers[line->n_servers - 1].is_for_snat)
		json_object_set_new(line->document, "snat", json_object());
	for (const struct line_server *s = line->servers; s < line->servers + line->n_servers; s++) {
		if (s->is_for_snat) {
			append_dip(json_object_get(line->document, "snat"), json_from_addr(&s->addr));
			continue;
		}
		TRY(check_repetition(line, s, err));
		add_to_endpoints(line, s);
	}
	return 0;
}
