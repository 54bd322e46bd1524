// anantactl mux ..., anantactl host list|show|remove: the nodes, as they say of themselves.
#include <string.h>

#include "manager/cli/commands/grant_commands.h"
#include "manager/cli/commands/host_commands.h"
#include "manager/cli/shell/table.h"
#include "common/io/utc.h"
#include "common/io/status_report.h"
#include "manager/api/facts/host_nodes.h"
#include "manager/api/facts/host_reach.h"
#include "manager/cli/views/mux_drain.h"
#include "manager/cli/views/path_table.h"
#include "manager/api/facts/segment_view.h"
#include "manager/cli/views/session_table.h"
#include "manager/cli/views/trouble_table.h"
#include "manager/api/facts/vm_address.h"
#include "manager/cli/views/worker_table.h"

static uint64_t find_counter(const struct node_status *node, const char *name)
{
	for (uint32_t i = 0; i < node->n_counters; i++)
		if (strcmp(node->counters[i].name, name) == 0)
			return node->counters[i].value;
	return 0;
}

static uint64_t sum_drops(const struct node_status *node)
{
	uint64_t sum = 0;
	for (uint32_t i = 0; i < node->n_counters; i++)
		if (strcmp(node->counters[i].name, "drops") == 0)
			sum += node->counters[i].value;
	return sum;
}

static const struct node_info *find_info(const struct store *state, const struct node_status *node)
{
	return node->role == ROLE_MUX ? store_lookup_mux(state, node->name) : store_lookup_host(state, node->name);
}

// A leader up to 0.2.0 sends all DIPs instead of counting them.
static void complete_census(const struct store *state, struct node_list *nodes)
{
	for (uint32_t i = 0; i < state->dips.n; i++) {
		const struct dip_info *dip = store_dip(state, i);
		struct node_status *host = node_list_lookup(nodes, ROLE_AGENT, dip->host);
		if (host != NULL && !host->census.is_known)
			host_census_add(&host->census, store_lookup_host(state, dip->host), dip);
	}
}

static const struct store_mark *find_drain(const struct store *state, const char *mux)
{
	struct object_key key = object_key_of_name(OBJECT_MUX_DRAIN, mux);
	return store_lookup_mark(state, &key);
}

static json_t *make_encap_sources_json(const struct node_info *mux)
{
	char text[IP_PREFIX_TEXT_BYTES];
	json_t *list = json_array();
	for (uint32_t i = 0; mux != NULL && i < mux->n_encap_sources; i++)
		json_array_append_new(list, json_string(ip_prefix_format(&mux->encap_sources[i], text)));
	return list;
}

static void print_encap_sources(const struct node_info *mux, const struct node_status *node)
{
	char text[IP_PREFIX_TEXT_BYTES];
	if (mux == NULL || mux->n_encap_sources == 0)
		return;
	printf("sources ");
	for (uint32_t i = 0; i < mux->n_encap_sources; i++)
		printf(" %s", ip_prefix_format(&mux->encap_sources[i], text));
	printf("%s\n", find_counter(node, "encap_sources") > 0 ? "" : " (not in use)");
}

static void put_mux_facts(json_t *document, const struct store *state, const struct node_status *node)
{
	json_object_set_new(document, "encap_sources", make_encap_sources_json(find_info(state, node)));
	const struct store_mark *drain = find_drain(state, node->name);
	json_object_set_new(document, "lag",
	                    node_is_unreachable(node) ? json_null() : json_integer((json_int_t)node_find_lag(state, node)));
	json_object_set_new(document, "drained_since", drain != NULL ? json_from_time(drain->info.since_ms) : json_null());
	json_object_set_new(document, "hosts_not_reached", path_table_json(node));
	json_object_set_new(document, "bgp", session_table_json(node));
	segment_view_put_mux(document, node);
}

static void put_host_facts(json_t *document, const struct store *state, const struct node_status *node)
{
	json_object_set_new(document, "vms", json_integer(node->census.n_attached));
	host_reach_put(document, state, node);
	const struct node_info *info = find_info(state, node);
	if (info != NULL)
		json_object_set_new(document, "outside", outside_make(&node->census, info));
	json_object_update_new(document,
	                       json_pack("{s:s?, s:o}", "drain", host_drain_name(node->census.drain), "drained_since",
	                                 json_from_time(info != NULL ? info->drained_since_ms : 0)));
}

static json_t *make_node_json(const struct store *state, const struct node_status *node)
{
	const struct node_info *info = find_info(state, node);
	json_t *document = json_pack("{s:s}", "name", node->name);
	if (info != NULL) {
		bool has_both = !ip_addr_is_unspecified(&info->addr6);
		json_object_set_new(document, "address", json_from_addr(&info->addr));
		json_object_set_new(document, "address6", has_both ? json_from_addr(&info->addr6) : json_null());
		if (info->is_shared)
			json_object_set_new(document, "shared", json_true());
	}
	json_object_set_new(document, "state", json_string(node->state));
	json_object_set_new(document, "version", json_integer((json_int_t)node->version));
	if (node->role == ROLE_MUX)
		put_mux_facts(document, state, node);
	else
		put_host_facts(document, state, node);
	json_object_set_new(document, "troubles", trouble_table_json(node));
	json_object_set_new(document, "program_version", json_string(node->program_version));
	json_object_set_new(document, "counters", json_from_counters(node->counters, node->n_counters));
	return document;
}

static void add_counter(struct table *t, const struct node_status *node, uint64_t value)
{
	if (node_is_unreachable(node))
		table_add(t, "");
	else
		table_add_u64(t, value);
}

// "10.0.0.31", "10.0.0.31,2001:db8::31"; "" of one that has no address any more.
#define NODE_ADDRESSES_BYTES (2 * IP_ADDR_TEXT_BYTES + 1)
static const char *format_addresses(const struct node_info *info, char *buf)
{
	char addr[IP_ADDR_TEXT_BYTES];
	char addr6[IP_ADDR_TEXT_BYTES];
	buf[0] = '\0';
	if (info != NULL && ip_addr_is_unspecified(&info->addr6))
		ip_addr_format(&info->addr, buf);
	else if (info != NULL)
		(void)text_format(buf, NODE_ADDRESSES_BYTES, "%s,%s", ip_addr_format(&info->addr, addr),
		                  ip_addr_format(&info->addr6, addr6));
	return buf;
}

static void add_node(struct table *t, const struct store *state, const struct node_status *node)
{
	char text[NODE_ADDRESSES_BYTES];
	table_add(t, node->name);
	table_add(t, format_addresses(find_info(state, node), text));
	const char *drain = host_drain_name(node->census.drain);
	(void)text_format(text, sizeof text, "%s%s%s", node->state, drain != NULL ? "," : "", drain != NULL ? drain : "");
	table_add(t, text);
	add_counter(t, node, node->version);
	if (node->role == ROLE_MUX) {
		add_counter(t, node, node_find_lag(state, node));
	} else {
		table_add_u64(t, node->census.n_attached);
		add_counter(t, node, find_counter(node, "flows"));
	}
	add_counter(t, node, find_counter(node, "rx_packets"));
	add_counter(t, node, sum_drops(node));
	if (node->role == ROLE_MUX) {
		char sessions[SESSION_COUNT_BYTES];
		table_add(t, session_table_count(node, sessions));
	} else {
		const char *reach = host_reach_word(state, node);
		table_add(t, reach != NULL ? reach : "");
	}
}

static void print_nodes(const struct cli *cli, enum node_role role, const struct store *state,
                        const struct node_list *nodes)
{
	if (cli->options->is_json) {
		for (uint32_t i = 0; i < nodes->n; i++)
			cli_print_item(make_node_json(state, &nodes->items[i]), i, 0);
		cli_end_items(nodes->n, 0);
		putchar('\n');
		return;
	}
	struct table *t = table_create(role == ROLE_MUX ? "NAME ADDRESS STATE <VERSION <LAG <PACKETS <DROPS BGP"
	                                                : "NAME ADDRESS STATE <VERSION <VMS <FLOWS <PACKETS <DROPS REACH");
	for (uint32_t i = 0; i < nodes->n; i++)
		add_node(t, state, &nodes->items[i]);
	table_print(t, stdout);
	table_destroy(t);
}

static void print_node_text(const struct store *state, const struct node_status *node)
{
	char text[NODE_ADDRESSES_BYTES];
	char time[UTC_TEXT_BYTES];
	char reach[HOST_REACH_TEXT_BYTES];
	const struct node_info *info = find_info(state, node);
	printf("name     %s\naddress  %s\nstate    %s\n", node->name, info != NULL ? format_addresses(info, text) : "-",
	       node->state);
	if (info != NULL && info->is_shared)
		printf("uplink   shared with the machine%s\n",
		       node->role == ROLE_AGENT ? ", whose own addresses are DIPs" : "");
	const struct store_mark *drain = node->role == ROLE_MUX ? find_drain(state, node->name) : NULL;
	if (drain != NULL)
		printf("drained  since %s\n", utc_format(drain->info.since_ms, time));
	if (info != NULL && info->drain != HOST_IN_SERVICE)
		printf("drain    %s since %s; `anantactl host undrain %s` ends it\n", host_drain_name(info->drain),
		       utc_format(info->drained_since_ms, time), info->name);
	if (node->role == ROLE_AGENT && host_reach_format(state, node, reach)[0] != '\0')
		printf("reach    %s\n", reach);
	if (info != NULL)
		outside_print(&node->census, info);
	if (node_is_unreachable(node))
		return;
	printf("version  %llu\n", (unsigned long long)node->version);
	if (node->role == ROLE_MUX) {
		printf("lag      %llu\n", (unsigned long long)node_find_lag(state, node));
		print_encap_sources(info, node);
		segment_view_print_mux(node);
	}
	printf("program  %s\n\n", node->program_version);
	trouble_table_print(node);
	session_table_print(node);
	print_worker_table(node);
	path_table_print(node);
	struct table *t = table_create("COUNTER <VALUE");
	for (uint32_t i = 0; i < node->n_counters; i++) {
		char counter[COUNTER_TEXT_BYTES];
		if (is_worker_counter(&node->counters[i]))
			continue;
		table_add(t, counter_format(&node->counters[i], counter));
		table_add_u64(t, node->counters[i].value);
	}
	table_print(t, stdout);
	table_destroy(t);
}

// Into cli->state and cli->nodes. `name`: "" for all.
static enum status get_nodes(struct cli *cli, enum node_role role, const char *name)
{
	const enum query_selector by = name[0] != '\0' ? QUERY_KEY : QUERY_ALL;
	const struct node_list *nodes;
	enum status status = cli_query(cli, query_name(role == ROLE_MUX ? OBJECT_MUX : OBJECT_HOST, by, name, 0));
	if (status == STATUS_DONE && role == ROLE_AGENT && cli->state.hosts.n == 0) // a tenant sees only the marks
		status = cli_query_more(cli, query_name(OBJECT_HOST_GONE, by, name, 0));
	if (status == STATUS_DONE)
		status = by == QUERY_ALL && !cli->options->is_json ? cli_list_nodes(cli, role, DETAIL_NONZERO)
		                                                   : cli_get_nodes(cli, role, name, &nodes);
	complete_census(&cli->state, &cli->nodes);
	return status;
}

static enum status list_nodes(struct cli *cli, enum node_role role)
{
	const struct store *state = &cli->state;
	const struct node_list *nodes = &cli->nodes;
	enum status status = get_nodes(cli, role, "");
	if (status == STATUS_DONE)
		print_nodes(cli, role, state, nodes);
	return status;
}

static enum status show_node(struct cli *cli, enum node_role role, const char *name)
{
	const struct store *state = &cli->state;
	const struct node_list *nodes = &cli->nodes;
	const char *what = role == ROLE_MUX ? "mux" : "host";
	if (!text_is_name(name)) {
		cli_complain("%s: a name is 1 to 63 of A-Z a-z 0-9 . _ -", what);
		return STATUS_USAGE;
	}
	enum status status = get_nodes(cli, role, name);
	if (status != STATUS_DONE)
		return status;
	if (nodes->n == 0) {
		cli_complain("%s: no %s \"%s\" is known; `anantactl %s list` shows those that are", what, what, name, what);
		return STATUS_REFUSED;
	}
	if (cli->options->is_json)
		cli_print_json(make_node_json(state, &nodes->items[0]));
	else
		print_node_text(state, &nodes->items[0]);
	return STATUS_DONE;
}

static enum status remove_node(struct cli *cli, enum object_kind kind, const char *name)
{
	uint64_t version;
	const char *what = kind == OBJECT_MUX ? "mux" : "host";
	if (!text_is_name(name)) {
		cli_complain("%s: a name is 1 to 63 of A-Z a-z 0-9 . _ -", what);
		return STATUS_USAGE;
	}
	struct change delete = { .key = object_key_of_name(kind, name), .is_delete = true };
	enum status status = cli_send_change(cli, &delete, &version);
	if (status != STATUS_DONE)
		return status;
	if (cli->options->is_json)
		cli_print_json(json_pack("{s:s, s:s, s:I}", what, name, "result", "removed", "version", (json_int_t)version));
	else
		printf("%s %s removed (version %llu)\n", what, name, (unsigned long long)version);
	return STATUS_DONE;
}

static enum status list_muxes(struct cli *cli, const char *operand)
{
	return list_nodes(cli, ROLE_MUX);
}

static enum status show_mux(struct cli *cli, const char *operand)
{
	return show_node(cli, ROLE_MUX, operand);
}

static enum status remove_mux(struct cli *cli, const char *operand)
{
	return remove_node(cli, OBJECT_MUX, operand);
}

enum status list_hosts(struct cli *cli, const char *operand)
{
	return list_nodes(cli, ROLE_AGENT);
}

enum status show_host(struct cli *cli, const char *operand)
{
	return show_node(cli, ROLE_AGENT, operand);
}

enum status remove_host(struct cli *cli, const char *operand)
{
	return remove_node(cli, OBJECT_HOST, operand);
}

const struct command mux_commands[] = {
	{ "mux", "list", NULL, 0, 0, "list the muxes, with their state and packets", "mux list", list_muxes },
	{ "mux", "show", "NAME", 0, 0, "show a mux with all its counters", "mux show mux1", show_mux },
	{ "mux", "drain", "NAME", 0, OPTION_WAIT, "shift a mux's traffic to the other muxes, then withdraw its routes",
	  "mux drain mux1 --wait", drain_mux },
	{ "mux", "undrain", "NAME", 0, 0, "let a drained mux announce its routes again", "mux undrain mux1", undrain_mux },
	{ "mux", "set", "NAME", OPTION_ADDRESS, 0, "change the address that a mux may subscribe with",
	  "mux set mux1 --address 10.0.0.31,2001:db8:f::31", set_mux },
	{ "mux", "remove", "NAME", 0, 0, "remove a decommissioned mux, and lock it out", "mux remove mux1", remove_mux },
	{ 0 },
};
