#include "manager/clients/cli/vips/vip_view.h"

#include <stdcountof.h>
#include <string.h>

#include "common/model/conditions/conditions.h"
#include "manager/clients/cli/shell/member_names.h"
#include "manager/clients/cli/shell/table.h"
#include "manager/clients/cli/addresses/dip_view.h"
#include "manager/clients/cli/vips/traffic_view.h"
#include "manager/clients/documents/json_values.h"

static unsigned get_unsigned(const json_t *object, const char *field)
{
	return (unsigned)json_get_number(object, field);
}

static bool is_word(const json_t *object, const char *field, const char *word)
{
	return strcmp(json_get_text(object, field), word) == 0;
}

// ---- the head ----

static void print_naming(const json_t *status)
{
	static const char *const fields[] = { "name", "pool", "owner" };
	json_t *labels = json_object_get(status, "labels");
	for (size_t i = 0; i < countof(fields); i++)
		if (json_given(status, fields[i]) != nullptr)
			printf("%-8s %s\n", fields[i], json_get_text(status, fields[i]));
	for (void *at = json_object_iter(labels); at != nullptr; at = json_object_iter_next(labels, at))
		printf("label    %s=%s\n", json_object_iter_key(at), json_string_value(json_object_iter_value(at)));
}

static void print_policies(const json_t *document, const json_t *segment)
{
	const json_t *endpoints = json_object_get(document, "endpoints");
	if (is_word(document, "when_all_down", "refuse"))
		puts("down     new connections are refused when all backends of an endpoint are unhealthy");
	if (is_word(document, "when_all_down", "withdraw"))
		puts("down     muxes withdraw the VIP when the backends of all endpoints are down");
	for (size_t i = 0; i < json_array_size(endpoints); i++)
		if (json_get_flag(json_array_get(endpoints, i), "as_is"))
			printf("as_is    endpoint %s delivers with the VIP as the destination\n",
			       json_get_text(json_array_get(endpoints, i), "name"));
	for (size_t i = 0; i < json_array_size(endpoints); i++)
		if (is_word(json_array_get(endpoints, i), "balance", "load"))
			printf("balance  endpoint %s passes new connections from busy backends to others\n",
			       json_get_text(json_array_get(endpoints, i), "name"));
	if (is_word(document, "serve", "holder"))
		puts("serve    holder: only the server that holds the address gets new connections");
	if (segment != nullptr)
		printf("announce segment: %s\n", json_get_text(segment, "text"));
	else if (is_word(document, "announce", "bgp") || is_word(document, "announce", "segment"))
		printf("announce %s\n", json_get_text(document, "announce"));
}

static void print_announcers(const json_t *status)
{
	const json_t *muxes = json_object_get(status, "routed_by");
	const json_t *gap = json_object_get(status, "announce_gap");
	if (muxes != nullptr) {
		printf("announce bgp: from%s", json_array_size(muxes) == 0 ? " no mux" : "");
		for (size_t i = 0; i < json_array_size(muxes); i++)
			printf("%s %s", i > 0 ? "," : "", json_string_value(json_array_get(muxes, i)));
		putchar('\n');
	}
	if (gap != nullptr)
		printf("warning  %s%s\n",
		       json_get_flag(gap, "announced") ? "" : "no mux announces it: ", json_get_text(gap, "text"));
}

static void print_servers(const json_t *status)
{
	const json_t *document = json_object_get(status, "document");
	const json_t *servers = json_object_get(status, "servers");
	if (json_get_text(document, "sync_group")[0] != '\0')
		printf("group    %s\n", json_get_text(document, "sync_group"));
	if (json_get_text(document, "prefer")[0] != '\0')
		printf("prefer   %s\n", json_get_text(document, "prefer"));
	if (is_word(document, "on_failover", "close"))
		puts("failover connections to a backend that becomes unhealthy or a standby are closed");
	if (is_word(document, "failback", "manual"))
		puts("failback manual: the priority that serves goes on serving when a better one returns");
	if (is_word(document, "after_drain", "close"))
		puts("drain    connections that outlast the drain time are closed");
	if (is_word(document, "connection_log", "all"))
		puts("log      agents log its connections");
	if (is_word(document, "self_source", "vip"))
		puts("self     a server that calls itself sees the VIP as the client");
	if (is_word(document, "assign_address", "active"))
		puts("assigned each active server has the VIP on an interface");
	for (size_t i = 0; i < json_array_size(servers); i++) {
		const json_t *server = json_array_get(servers, i);
		printf("%-8s %s%s%s\n", json_get_text(server, "role"), json_get_text(server, "name"),
		       json_given(server, "blocker") != nullptr ? ": " : "", json_get_text(server, "blocker"));
	}
	if (json_given(status, "servers_limit") != nullptr)
		printf("limit    no single, lasting active server: %s\n", json_get_text(status, "servers_limit"));
}

static void print_away(const json_t *marks)
{
	for (size_t i = 0; i < json_array_size(marks); i++) {
		const json_t *m = json_array_get(marks, i);
		printf("away     %s since %s%s%s: %s\n", json_get_text(m, "what"), json_get_text(m, "since"),
		       json_given(m, "until") != nullptr ? ", until " : "", json_get_text(m, "until"),
		       member_names_in_field(m, "cause"));
	}
}

static void print_open_ports(const json_t *ports)
{
	for (size_t i = 0; i < json_array_size(ports); i++) {
		const json_t *port = json_array_get(ports, i);
		const char *separator = i == 0 ? "open     " : ", ";
		if (json_is_integer(json_object_get(port, "protocol")))
			printf("%sprotocol %u", separator, get_unsigned(port, "protocol"));
		else
			printf("%s%s", separator,
			       json_given(port, "protocol") != nullptr ? json_get_text(port, "protocol") : "any");
		if (json_is_integer(json_object_get(port, "ports")))
			printf(" %u", get_unsigned(port, "ports"));
		else if (json_given(port, "ports") != nullptr)
			printf(" %s", json_get_text(port, "ports"));
		if (json_given(port, "prefix") != nullptr)
			printf(" from %s", json_get_text(port, "prefix"));
	}
	if (json_array_size(ports) > 0)
		putchar('\n');
}

static void print_vm(const json_t *document, const json_t *vm)
{
	const json_t *config = json_object_get(document, "vm");
	const size_t n_access =
		json_array_size(json_object_get(config, "allow")) + json_array_size(json_object_get(config, "deny"));
	printf("vm       %s", member_name_of_field(vm, "dip"));
	if (json_given(vm, "host") != nullptr)
		printf(" (%s on %s)", json_get_text(vm, "name"), json_get_text(vm, "host"));
	printf(", %s%s%s\n", json_get_flag(config, "as_is") ? "as it is" : "translated",
	       json_get_flag(config, "dhcp") ? ", by DHCP" : "",
	       json_get_flag(config, "direct") ? ", announced by its host" : "");
	if (get_unsigned(config, "prefix_length") != 0)
		printf("prefix   %s/%u\n", json_get_text(document, "vip"), get_unsigned(config, "prefix_length"));
	print_open_ports(json_object_get(config, "open"));
	if (n_access > 0)
		printf("access   %zu prefixes in \"allow\" and \"deny\"\n", n_access);
	if (json_given(vm, "trouble") != nullptr)
		printf("down     %s\n", member_names_in_field(vm, "trouble"));
}

// ---- endpoints ----

// Returns the open connections of an endpoint's backend. `traffic` is that of the whole VIP.
static uint64_t count_open(const json_t *traffic, const json_t *endpoint, const json_t *dip)
{
	const json_t *endpoints = json_object_get(traffic, "endpoints");
	for (size_t i = 0; i < json_array_size(endpoints); i++) {
		if (!is_word(json_array_get(endpoints, i), "name", json_get_text(endpoint, "name")))
			continue;
		const json_t *dips = json_object_get(json_array_get(endpoints, i), "dips");
		for (size_t k = 0; k < json_array_size(dips); k++)
			if (is_word(json_array_get(dips, k), "dip", json_get_text(dip, "dip")))
				return json_get_number(json_array_get(dips, k), "open");
	}
	return 0;
}

static void add_dip(struct table *t, const json_t *traffic, json_t *endpoint, json_t *dip)
{
	json_auto_t *row = json_copy(dip);
	if (json_given(dip, "drained_since") != nullptr && count_open(traffic, endpoint, dip) > 0)
		json_object_set_new(row, "drained_since", json_string("draining"));
	json_object_set(row, "of", endpoint);
	if (dip_view_is_server(row))
		json_object_del(row, "vm");
	if (json_given(dip, "port") == nullptr)
		json_object_set(row, "port", json_object_get(endpoint, "ports"));
	if (json_get_flag(dip, "backup"))
		json_object_set_new(row, "role", json_string("backup"));
	if (get_unsigned(dip, "priority") > 2)
		json_object_set_new(row, "role", json_sprintf("priority-%u", get_unsigned(dip, "priority")));
	json_object_set(row, "own_probe", json_object_get(json_object_get(dip, "probe"), "text"));
	if (get_unsigned(dip, "start_percent") < 100)
		json_object_set_new(row, "weight",
		                    json_sprintf("%u*%u%%", get_unsigned(dip, "weight"), get_unsigned(dip, "start_percent")));
	table_add_row(t, row);
}

static bool lists_a_server(const json_t *endpoints)
{
	for (size_t i = 0; i < json_array_size(endpoints); i++) {
		const json_t *dips = json_object_get(json_array_get(endpoints, i), "dips");
		for (size_t k = 0; k < json_array_size(dips); k++)
			if (dip_view_is_server(json_array_get(dips, k)))
				return true;
	}
	return false;
}

#define DIP_TITLES(vm)                                                                                    \
	"ENDPOINT=of.name PROTOCOL=of.protocol <PORT=of.ports @BACKEND=dip <BACKEND-PORT=port <WEIGHT ?ROLE " \
	"?PROBE=own_probe HOST " vm " DRAINED=drained_since ~HEALTH=health_text"

static void print_dips(const json_t *endpoints, const json_t *traffic)
{
	struct table *t = table_create(lists_a_server(endpoints) ? DIP_TITLES("?VM") : DIP_TITLES("VM"));
	for (size_t i = 0; i < json_array_size(endpoints); i++) {
		const json_t *dips = json_object_get(json_array_get(endpoints, i), "dips");
		for (size_t k = 0; k < json_array_size(dips); k++)
			add_dip(t, traffic, json_array_get(endpoints, i), json_array_get(dips, k));
	}
	putchar('\n');
	table_print(t, stdout);
	table_destroy(t);
}

// Returns a row for each endpoint that has the field `part`: a copy of that field, with the endpoint's name added.
static json_t *collect_endpoint_rows(const json_t *endpoints, const char *part)
{
	json_t *rows = json_array();
	for (size_t i = 0; i < json_array_size(endpoints); i++) {
		const json_t *e = json_array_get(endpoints, i);
		if (json_given(e, part) == nullptr)
			continue;
		json_t *row = json_copy(json_object_get(e, part));
		json_object_set(row, "endpoint", json_object_get(e, "name"));
		json_array_append_new(rows, row);
	}
	return rows;
}

static void print_paragraph(const char *titles, json_t *rows)
{
	if (json_array_size(rows) > 0) {
		putchar('\n');
		table_print_rows(titles, json_incref(rows));
	}
	json_decref(rows);
}

static const char *describe_fate(const json_t *verdict)
{
	if (is_word(verdict, "new_connections", "refused"))
		return "refusing new connections";
	if (is_word(verdict, "new_connections", "sent to all"))
		return "sending to all";
	return is_word(verdict, "new_connections", "unanswered") ? "new connections get no answer"
	                                                         : "sending to the same backends as before";
}

static void print_down(const json_t *endpoints, const json_t *status)
{
	for (size_t i = 0, n = 0; i < json_array_size(endpoints); i++) {
		const json_t *e = json_array_get(endpoints, i);
		const json_t *v = json_object_get(e, "verdict");
		if (json_given(v, "new_connections") == nullptr)
			continue;
		printf("%sendpoint %s: all down (%u of %u unhealthy, %u on hosts that are gone, %u drained",
		       n++ == 0 ? "\n" : "", json_get_text(e, "name"), get_unsigned(v, "unhealthy"), get_unsigned(e, "n_dips"),
		       get_unsigned(v, "host_gone"), get_unsigned(v, "drained"));
		if (get_unsigned(v, "detached") + get_unsigned(v, "port_closed") > 0)
			printf(", %u detached, %u with their port closed", get_unsigned(v, "detached"),
			       get_unsigned(v, "port_closed"));
		printf("): %s\n", describe_fate(v));
	}
	if (json_get_flag(json_object_get(status, "health"), "withdrawn") && json_given(status, "route") == nullptr)
		puts("\nthe VIP is withdrawn: no mux announces it until a backend is back");
}

static void print_limits(const json_t *endpoints)
{
	json_auto_t *rows = json_array();
	for (size_t i = 0; i < json_array_size(endpoints); i++) {
		json_t *e = json_array_get(endpoints, i);
		if (json_given(e, "max_connections") != nullptr || json_given(e, "max_client_connections") != nullptr)
			json_array_append(rows, e);
	}
	print_paragraph("ENDPOINT=name <MAX-CONNECTIONS <MAX-CLIENT-CONNECTIONS", json_incref(rows));
}

static void print_backups(const json_t *endpoints, const json_t *document)
{
	for (size_t i = 0, n = 0; i < json_array_size(endpoints); i++) {
		const json_t *e = json_array_get(endpoints, i);
		const json_t *v = json_object_get(e, "verdict");
		if (get_unsigned(v, "backups_serving") == 0)
			continue;
		printf("%sendpoint %s: backups serve, because ", n++ == 0 ? "\n" : "", json_get_text(e, "name"));
		if (is_word(document, "failback", "manual"))
			puts("failback is manual; `anantactl vip set --failback auto` fails back");
		else if (get_unsigned(e, "min_backends") > 1)
			printf("fewer than %u other backends are eligible\n", get_unsigned(e, "min_backends"));
		else
			puts("no other backend is eligible");
	}
}

static void print_generations(const json_t *endpoints)
{
	json_auto_t *rows = collect_endpoint_rows(endpoints, "generations");
	bool has_by_client = false;
	for (size_t i = 0; i < json_array_size(rows); i++)
		has_by_client |= get_unsigned(json_array_get(rows, i), "by_client") > 0;
	print_paragraph(has_by_client ? "ENDPOINT <GENERATIONS=count <BY-CLIENT SINCE <BACKENDS=dips <EARLIER OLDEST-GOES"
	                              : "ENDPOINT <GENERATIONS=count SINCE <BACKENDS=dips <EARLIER OLDEST-GOES",
	                json_incref(rows));
	for (size_t i = 0; i < json_array_size(rows); i++) {
		const json_t *row = json_array_get(rows, i);
		if (get_unsigned(row, "merged") > 0)
			printf("%s: older generations are merged; agents search %u backends for their connections\n",
			       json_get_text(row, "endpoint"), get_unsigned(row, "merged"));
		const uint32_t n_moved = get_unsigned(row, "moved");
		if (n_moved > 0)
			printf("%s: %u %s connections from before a change\n", json_get_text(row, "endpoint"), n_moved,
			       n_moved == 1 ? "backend keeps" : "backends keep");
	}
}

// ---- the whole ----

static void print_snat(const json_t *policy, const json_t *snat)
{
	putchar('\n');
	if (json_get_flag(policy, "as_is"))
		puts("as_is    snat translates only the connections that its DIPs open from the VIP");
	printf("snat     range_size %u, first_port %u, prealloc_ports %u, max_ports_per_dip %u, idle_s %u\n",
	       get_unsigned(policy, "range_size"), get_unsigned(policy, "first_port"), get_unsigned(snat, "prealloc_ports"),
	       get_unsigned(policy, "max_ports_per_dip"), get_unsigned(policy, "idle_s"));
	print_paragraph("@SNAT-DIP=dip HOST VM", json_incref(json_object_get(snat, "dips")));
}

static void print_advice(const json_t *status)
{
	const char *away = json_get_text(json_object_get(status, "health"), "away");
	const json_t *advice = json_object_get(status, "advice");
	const json_t *verdict = json_object_get(json_object_get(status, "health"), "verdict");
	const json_t *route = json_object_get(status, "route");
	if (away[0] != '\0')
		printf("\nthe VIP is %s; `anantactl vip restore %s` ends that\n", away, member_name_of_field(status, "vip"));
	if (json_given(verdict, "cause") != nullptr)
		printf("\nthe VIP is %s: %s\n  %s\n", json_get_text(verdict, "state"), member_names_in_field(verdict, "text"),
		       member_names_in_field(verdict, "repair"));
	if (route != nullptr && !is_word(verdict, "cause", fault_rows[FAULT_VIP_UNDELIVERED].word))
		printf("\n%s%s\n", is_word(route, "what", "covered") ? "the VIP is withdrawn, but " : "",
		       json_get_text(route, "text"));
	if (advice != nullptr)
		puts("\nno packets yet: no mux has forwarded one for this VIP");
	for (size_t i = 0; i < json_array_size(advice); i++)
		printf("  %s\n", member_names_in(json_string_value(json_array_get(advice, i))));
}

void vip_view_print(const json_t *status)
{
	const json_t *document = json_object_get(status, "document");
	const json_t *endpoints = json_object_get(status, "endpoints");
	printf("vip      %s\ntenant   %s\ndrain_s  %u\n", member_name_of_field(status, "vip"),
	       json_get_text(status, "tenant"), get_unsigned(document, "drain_s"));
	print_naming(status);
	const json_t *health = json_object_get(status, "health");
	if (json_given(health, "observed") != nullptr)
		printf("live     %s: %s\n", json_get_text(status, "state"), member_names_in_field(health, "observed"));
	print_policies(document, json_object_get(status, "segment"));
	print_announcers(status);
	print_servers(status);
	print_away(json_object_get(status, "away"));
	if (json_is_false(json_object_get(document, "fastpath")))
		puts("fastpath off");
	if (json_get_flag(document, "reserved"))
		puts("reserved yes: the tenant keeps the address while nothing uses it");
	if (json_given(status, "vm") != nullptr)
		print_vm(document, json_object_get(status, "vm"));
	if (json_array_size(endpoints) > 0) {
		print_dips(endpoints, json_object_get(status, "traffic"));
		print_paragraph("ENDPOINT PROBE=text <INTERVAL-MS <TIMEOUT-MS <UP <DOWN",
		                collect_endpoint_rows(endpoints, "probe"));
		print_limits(endpoints);
		print_down(endpoints, status);
		print_backups(endpoints, json_object_get(status, "document"));
		print_generations(endpoints);
	}
	if (json_given(status, "snat") != nullptr)
		print_snat(json_object_get(document, "snat"), json_object_get(status, "snat"));
	traffic_view_print(status);
	print_advice(status);
}

void vip_view_print_move(const json_t *result)
{
	const char *vip = member_name_of_field(result, "vip");
	if (is_word(result, "result", "moved"))
		printf("vip %s moved from %s to %s\n", vip, json_get_text(result, "from"), json_get_text(result, "to"));
	else
		printf("vip %s is already active on %s\n", vip, json_get_text(result, "to"));
}
