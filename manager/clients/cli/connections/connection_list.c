// anantactl connection list and close: the connections that the hosts track.
#include "manager/clients/cli/connections/connection_list.h"

#include <sys/param.h>

#include "manager/clients/cli/shell/binding.h"
#include "manager/clients/cli/shell/member_names.h"
#include "manager/clients/cli/shell/shared_rows.h"
#include "manager/clients/cli/shell/table.h"

static const char *format_end(const json_t *connection, const char *addr_field, const char *port_field)
{
	const struct ip_addr addr = json_get_addr(connection, addr_field);
	return member_name_of_addr(&addr, (uint16_t)json_get_number(connection, port_field));
}

// The cell stays empty if the backend sees the same addresses as the other columns show.
static void add_backend_view(struct table *t, const json_t *c)
{
	char text[2 * MEMBER_TEXT_BYTES + 32] = "";
	const bool as_is = json_get_flag(c, "as_is");
	const char *remote = format_end(c, "remote_at_vm", "remote_port_at_vm");
	const char *local = format_end(c, as_is ? "vip" : "dip", "dip_port");
	const char *arrow = strcmp(json_get_text(c, "direction"), "inbound") == 0 ? "->" : "<-";
	if (as_is || strcmp(remote, format_end(c, "remote", "remote_port")) != 0)
		text_format(text, sizeof text, "%s%s%s", remote, arrow, local);
	table_add(t, text);
}

// `fate` says what became of those hosts' connections.
static void print_missing_hosts(const json_t *result, const char *fate)
{
	const json_t *missing = json_object_get(result, "missing");
	const unsigned long long n_unnamed = json_get_number(result, "hosts_missing") - json_array_size(missing);
	for (size_t i = 0; i < json_array_size(missing); i++)
		cli_complain("warning: the connections of %s %s: %s", json_get_text(json_array_get(missing, i), "host"), fate,
		             json_get_text(json_array_get(missing, i), "reason"));
	if (n_unnamed > 0)
		cli_complain("warning: the connections of %llu other host%s %s; --vip or --dip asks fewer hosts", n_unnamed,
		             n_unnamed == 1 ? "" : "s", fate);
}

static void add_row(struct table *t, const json_t *c)
{
	char age[24];
	char idle[24];
	text_format(age, sizeof age, "%llus%s", (unsigned long long)json_get_number(c, "age_s"),
	            json_get_flag(c, "age_is_exact") ? "" : "+");
	text_format(idle, sizeof idle, "%llus", (unsigned long long)json_get_number(c, "idle_s"));
	table_add(t, json_get_text(c, "protocol"));
	table_add(t, json_get_text(c, "direction"));
	table_add(t, format_end(c, "remote", "remote_port"));
	table_add(t, format_end(c, "vip", "vip_port"));
	table_add(t, format_end(c, "dip", "dip_port"));
	table_add(t, json_get_text(c, "state"));
	table_add(t, age);
	table_add(t, idle);
	table_add(t, json_get_text(c, "host"));
	add_backend_view(t, c);
}

// Makes the page's counts those of the whole list. A host that is missing from any page is missing from the list.
static void add_counts(json_t *list, json_t *page)
{
	const bool misses_more = json_get_number(page, "hosts_missing") > json_get_number(list, "hosts_missing");
	const char *key;
	json_t *value;
	json_object_foreach(page, key, value)
	{
		const bool is_of_hosts = strstr(key, "hosts_") == key || strcmp(key, "missing") == 0;
		const bool is_latest = strcmp(key, "next") == 0 || strcmp(key, "left_out") == 0;
		if (json_object_get(list, key) == nullptr || is_latest || (is_of_hosts && misses_more))
			json_object_set(list, key, value);
	}
}

// Fetches pages until the list ends or has `limit` connections. They go into the table, or else into `list`.
static enum status fetch_pages(struct cli *cli, uint64_t limit, struct table *t, json_t *list)
{
	do {
		json_auto_t *page = nullptr;
		json_object_set_new(cli->args, "limit", json_integer((json_int_t)MIN(limit, PAGE_ITEMS_MAX)));
		const enum status status = cli_perform(cli, "connection.list", &page);
		if (page == nullptr)
			return status;
		json_t *connections = json_object_get(page, "connections");
		for (size_t i = 0; t != nullptr && i < json_array_size(connections); i++)
			add_row(t, json_array_get(connections, i));
		if (t == nullptr)
			json_array_extend(json_object_get(list, "connections"), connections);
		limit -= MIN(limit, json_array_size(connections));
		add_counts(list, page);
		json_object_set(cli->args, "cursor", json_object_get(page, "next"));
	} while (limit > 0 && json_given(list, "next") != nullptr);
	return STATUS_DONE;
}

static enum status list_connections(struct cli *cli, const char *operand)
{
	const uint64_t limit = json_get_number(cli->args, "limit");
	json_auto_t *list = json_pack("{s:[]}", "connections");
	struct table *t = table_create("PROTOCOL DIRECTION REMOTE VIP BACKEND STATE <AGE <IDLE HOST ?BACKEND-SEES");
	const enum status status =
		fetch_pages(cli, limit != 0 ? limit : UINT64_MAX, cli->options->is_json ? nullptr : t, list);
	if (status == STATUS_DONE && cli->options->is_json)
		cli_print_json(json_incref(list));
	else if (status == STATUS_DONE)
		table_print(t, stdout);
	table_destroy(t);
	if (status != STATUS_DONE)
		return status;
	const unsigned long long n_left_out = json_get_number(list, "left_out");
	const unsigned long long n_kernel_only = json_get_number(list, "kernel_only");
	const bool is_cut_unasked =
		n_left_out > 0 && json_given(list, "next") == nullptr && (limit == 0 || limit > PAGE_ITEMS_MAX);
	fflush(stdout);
	if (is_cut_unasked)
		cli_complain("warning: %llu more left out, because the leader cannot list them; narrow the filter", n_left_out);
	else if (n_left_out > 0 && !cli->options->is_json)
		cli_complain("%llu more left out; narrow the filter, or raise --limit", n_left_out);
	if (n_kernel_only > 0 && !cli->options->is_json)
		cli_complain("%llu single UDP queries of any client are only in the kernel, and not listed", n_kernel_only);
	print_missing_hosts(list, "are missing");
	return is_cut_unasked || json_get_number(list, "hosts_missing") > 0 ? STATUS_UNREACHABLE : STATUS_DONE;
}

enum status connection_close_report(const struct cli *cli, const json_t *result)
{
	const unsigned long long n = json_get_number(result, "closed");
	if (!cli->options->is_json)
		printf("%s %llu connection%s\n", cli->is_plan ? "would close" : "closed", n, n == 1 ? "" : "s");
	fflush(stdout);
	print_missing_hosts(result, cli->is_plan ? "are not counted" : "may still be open");
	if (json_get_number(result, "hosts_missing") > 0)
		return STATUS_UNREACHABLE;
	return cli->is_plan && n > 0 ? STATUS_CHANGES : STATUS_DONE;
}

static enum status close_connections(struct cli *cli, const char *operand)
{
	struct api_call call;
	json_auto_t *result = nullptr;
	const enum status status = cli_try(cli, "connection.close", json_copy(cli->args), &call, &result);
	if (status != STATUS_DONE)
		return status;
	if (call.err.code != 0)
		return cli_report_argument(cli, &call.err);
	if (cli->options->is_json)
		cli_print_json(json_incref(result));
	return connection_close_report(cli, result);
}

// clang-format off
#define OPTIONS_FILTER(presence_) \
	OPTION("--vip", "VIP[:PORT]", VALUE_VIP_PLACE, "only this VIP", .presence = (presence_), .completion = OFFER_VIP), \
	OPTION("--dip", "ADDRESS", VALUE_CLIENT, "only this backend, with or without :PORT, or this prefix", \
	       .presence = (presence_), .completion = OFFER_DIP), \
	OPTION("--client", "ADDRESS", VALUE_CLIENT, "only this remote end, in the same form", .presence = (presence_)), \
	OPTION("--protocol", "PROTOCOL", VALUE_TEXT, "only tcp, udp, icmp, icmp6 or this protocol number", \
	       .words = WORDS_OF_PROTOCOLS), \
	OPTION("--direction", "inbound|outbound", VALUE_TEXT, "only this direction")

const struct command connection_list_commands[] = {
	{ "connection", "list", READS, TOPIC_OBSERVE,
	  "list inbound and SNAT connections, with their backend, state and age; open ones come first",
	  "connection list --vip 203.0.113.10:80", .operation = "connection.list", .run = list_connections,
	  .refuses_empty_values = true,
	  OPTIONS(OPTIONS_FILTER(OPTIONAL),
	          OPTION("--state", "STATE", VALUE_TEXT, "only open, closed or remembered ones, or those in this state",
	                 .words = "open|closed|established|remembered"),
	          OPTION("--limit", "N", VALUE_LIMIT, "list only the first N")) },
	{ "connection", "close", CHANGES, TOPIC_OBSERVE, "close connections, with a reset to both ends",
	  "connection close --dip 10.1.1.11", .operation = "connection.close", .run = close_connections,
	  OPTIONS(OPTIONS_FILTER(ONE_OF),
	          FLAG("--all", "close the connections of all VIPs, backends and clients", .presence = ONE_OF),
	          OPTION_DRY_RUN) },
	{ 0 },
};
// clang-format on
