// anantactl top: which VIPs have the most packets, at all muxes together or at one.
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/io/clock.h"
#include "manager/cli/shell/command.h"
#include "manager/cli/shell/table.h"
#include "manager/client/traffic_fetch.h"
#include "manager/api/facts/traffic_rates.h"

enum { REFRESH_MS = 2000, FIRST_RATES_MS = 1000, ROWS_MAX = LOAD_TALKERS_MAX };
_Static_assert(ROWS_MAX <= TRAFFIC_ASK_VIPS_MAX, "one request names all VIPs of the table");

struct load_list {
	uint32_t n;
	struct vip_load *items;
};

// ---- adding up ----

static int compare_sources(const void *a, const void *b)
{
	const struct source_load *x = a;
	const struct source_load *y = b;
	return x->pps != y->pps ? (x->pps < y->pps ? 1 : -1) : ip_addr_compare(&x->addr, &y->addr);
}

// The heaviest of both.
static void add_sources(struct vip_load *sum, const struct vip_load *load)
{
	struct source_load all[2 * LOAD_SOURCES_MAX];
	uint32_t n = sum->n_sources;
	memcpy(all, sum->sources, n * sizeof *all);
	for (uint32_t i = 0; i < load->n_sources; i++) {
		uint32_t k = 0;
		while (k < n && !ip_addr_equal(&all[k].addr, &load->sources[i].addr))
			k++;
		if (k == n)
			all[n++] = load->sources[i];
		else
			all[k].pps += load->sources[i].pps;
	}
	qsort(all, n, sizeof *all, compare_sources);
	sum->n_sources = n < LOAD_SOURCES_MAX ? n : LOAD_SOURCES_MAX;
	memcpy(sum->sources, all, sum->n_sources * sizeof *all);
}

static void add_load(struct vip_load *sum, const struct vip_load *load)
{
	sum->vip = load->vip;
	sum->offered_pps += load->offered_pps;
	sum->offered_bps += load->offered_bps;
	sum->long_pps += load->long_pps;
	sum->long_bps += load->long_bps;
	sum->over_share_pps += load->over_share_pps;
	sum->over_limit_pps += load->over_limit_pps;
	sum->denied_pps += load->denied_pps;
	sum->share_pps += load->share_pps;
	add_sources(sum, load);
}

static int compare_loads(const void *a, const void *b)
{
	const struct vip_load *x = a;
	const struct vip_load *y = b;
	if (x->offered_pps != y->offered_pps)
		return x->offered_pps < y->offered_pps ? 1 : -1;
	return ip_addr_compare(&x->vip, &y->vip);
}

// A VIP that is not among the first of one mux counts there as nothing.
static int add_up(const struct node_list *nodes, struct load_list *ret_sums)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < nodes->n; i++)
		n += nodes->items[i].n_talkers;
	struct load_list sums = { .items = memory_array(n, sizeof *sums.items) };
	if (sums.items == NULL)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < nodes->n; i++) {
		for (uint32_t t = 0; t < nodes->items[i].n_talkers; t++) {
			const struct vip_load *load = &nodes->items[i].talkers[t];
			uint32_t k = 0;
			while (k < sums.n && !ip_addr_equal(&sums.items[k].vip, &load->vip))
				k++;
			sums.n += k == sums.n;
			add_load(&sums.items[k], load);
		}
	}
	qsort(sums.items, sums.n, sizeof *sums.items, compare_loads);
	*ret_sums = sums;
	return 0;
}

// ---- what the hosts count ----

struct host_counts {
	bool is_off; // for one mux, or with a leader of 0.2.0
	struct traffic_reading before;
	struct traffic_reading after;
};

static int read_hosts(struct cli *cli, struct traffic_ask ask, struct host_counts *hosts, struct error *err)
{
	struct traffic_reader reader = { .ask = ask, .on_row = traffic_reading_add, .user = &hosts->after };
	traffic_reading_fini(&hosts->before);
	hosts->before = hosts->after;
	hosts->after = (struct traffic_reading){ .at_ms = clock_ms(CLOCK_MONOTONIC) };
	const int code = traffic_fetch_rows(cli->client, &cli->state, &reader, err);
	traffic_reading_sort(&hosts->after);
	return code;
}

// Asks only the hosts of the VIPs in the table.
static enum status update_host_counts(struct cli *cli, const struct load_list *sums, struct host_counts *hosts)
{
	struct error err = { 0 };
	struct ip_addr vips[ROWS_MAX];
	const struct traffic_ask ask = { .n_vips = sums->n < ROWS_MAX ? sums->n : ROWS_MAX, .vips = vips };
	if (ask.n_vips == 0 || hosts->is_off) {
		traffic_reading_fini(&hosts->after);
		return STATUS_DONE;
	}
	for (uint32_t i = 0; i < ask.n_vips; i++)
		vips[i] = sums->items[i].vip;
	const enum status status = cli_query(
		cli,
		(struct query){ .kind = OBJECT_VIP, .by = QUERY_KEY, .with = WITH_DIPS, .n_addrs = ask.n_vips, .addrs = vips });
	if (status != STATUS_DONE)
		return status;
	hosts->is_off = !client_totals(cli->client).judges_traffic;
	int code = read_hosts(cli, ask, hosts, &err);
	if (code == 0 && hosts->before.n == 0 && hosts->after.n > 0) {
		clock_sleep(FIRST_RATES_MS);
		code = read_hosts(cli, ask, hosts, &err);
	}
	return code == 0 ? STATUS_DONE : cli_report(&err);
}

// ---- printing ----

static json_t *make_load(const struct vip_load *load)
{
	json_t *sources = json_array();
	for (uint32_t i = 0; i < load->n_sources; i++)
		json_array_append_new(sources, json_pack("{s:o, s:I}", "address", json_from_addr(&load->sources[i].addr), "pps",
		                                         (json_int_t)load->sources[i].pps));
	return json_pack(
		"{s:o, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:o, s:o}", "vip", json_from_addr(&load->vip), "pps",
		(json_int_t)load->offered_pps, "bps", (json_int_t)load->offered_bps, "pps_10s", (json_int_t)load->long_pps,
		"bps_10s", (json_int_t)load->long_bps, "over_share_pps", (json_int_t)load->over_share_pps, "over_limit_pps",
		(json_int_t)load->over_limit_pps, "denied_pps", (json_int_t)load->denied_pps, "share_pps",
		load->share_pps == 0 ? json_null() : json_integer((json_int_t)load->share_pps), "sources", sources);
}

static json_t *make_loads(const struct vip_load *loads, uint32_t n)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < n; i++)
		json_array_append_new(list, make_load(&loads[i]));
	return list;
}

static json_t *make_sums(const struct vip_load *loads, uint32_t n, const struct host_counts *hosts)
{
	json_t *list = make_loads(loads, n);
	for (uint32_t i = 0; i < n; i++)
		json_object_set_new(json_array_get(list, i), "hosts",
		                    traffic_rates_make(&hosts->before, &hosts->after, &loads[i].vip));
	return list;
}

static void print_json(const struct node_list *nodes, const struct load_list *sums, const struct host_counts *hosts,
                       bool is_line)
{
	json_t *muxes = json_array();
	for (uint32_t i = 0; i < nodes->n; i++)
		json_array_append_new(muxes,
		                      json_pack("{s:s, s:s, s:o}", "name", nodes->items[i].name, "state", nodes->items[i].state,
		                                "vips", make_loads(nodes->items[i].talkers, nodes->items[i].n_talkers)));
	json_t *document = json_pack("{s:o, s:o}", "vips", make_sums(sums->items, sums->n, hosts), "muxes", muxes);
	if (!is_line) {
		cli_print_json(document);
		return;
	}
	json_dumpf(document, stdout, JSON_COMPACT | JSON_PRESERVE_ORDER);
	putchar('\n');
	json_decref(document);
}

static void print_table(const struct load_list *sums, const struct host_counts *hosts)
{
	json_t *vips = make_sums(sums->items, sums->n < ROWS_MAX ? sums->n : ROWS_MAX, hosts);
	for (uint32_t i = 0; i < json_array_size(vips); i++) {
		const struct vip_load *load = &sums->items[i];
		char text[LOAD_SOURCES_MAX * (IP_ADDR_TEXT_BYTES + 24)] = "";
		for (uint32_t k = 0; k < load->n_sources; k++) {
			char addr[IP_ADDR_TEXT_BYTES];
			size_t n = strlen(text);
			(void)text_format(text + n, sizeof text - n, "%s%s %llu", k == 0 ? "" : ", ",
			                  ip_addr_format(&load->sources[k].addr, addr), (unsigned long long)load->sources[k].pps);
		}
		json_object_set_new(json_array_get(vips, i), "sources", json_string(text));
		json_object_set_new(json_array_get(vips, i), "kbps", json_integer((json_int_t)(load->offered_bps / 1000)));
	}
	table_print_rows("VIP <PACKETS/S=pps <KBIT/S=kbps <PACKETS/S-10S=pps_10s <OVER-SHARE=over_share_pps "
	                 "<OVER-LIMIT=over_limit_pps <DENIED=denied_pps <SHARE=share_pps SOURCES",
	                 json_incref(vips));
	if (hosts->after.n > 0) {
		putchar('\n');
		table_print_rows(
			"AT-HOSTS=vip <CONNECTIONS/S=hosts.connections_per_s <FAILED/S=hosts.failed_per_s <OPEN=hosts.open "
			"<BIT/S-IN=hosts.in_bps <BIT/S-OUT=hosts.out_bps",
			json_incref(vips));
	}
	json_decref(vips);
}

// ---- the command ----

static enum status show_once(struct cli *cli, const char *mux, struct host_counts *hosts, bool is_live)
{
	const struct node_list *nodes = &cli->nodes;
	struct load_list sums = { 0 };
	enum status status =
		mux[0] != '\0' ? cli_get_nodes(cli, ROLE_MUX, mux, &nodes) : cli_list_nodes(cli, ROLE_MUX, DETAIL_BRIEF);
	if (status != STATUS_DONE)
		return status;
	if (nodes->n == 0 && mux[0] != '\0') {
		cli_complain("top: no mux \"%s\" is known", mux);
		status = STATUS_REFUSED;
	} else if (add_up(nodes, &sums) != 0) {
		cli_complain("memory is short");
		status = STATUS_REFUSED;
	} else {
		status = update_host_counts(cli, &sums, hosts);
	}
	if (status == STATUS_DONE) {
		if (is_live && !cli->options->is_json)
			fputs("\033[H\033[2J", stdout); // the terminal's first line, and nothing below (ECMA-48)
		if (cli->options->is_json)
			print_json(nodes, &sums, hosts, is_live);
		else
			print_table(&sums, hosts);
	}
	memory_free(sums.items);
	return status;
}

static enum status show_top(struct cli *cli, const char *operand)
{
	const char *mux = operand != NULL ? operand : "";
	const bool is_live = !options_has(cli->options, OPTION_ONCE) && (cli->options->is_json || isatty(STDOUT_FILENO));
	if (mux[0] != '\0' && !text_is_name(mux)) {
		cli_complain("top: a name is 1 to 63 of A-Z a-z 0-9 . _ -");
		return STATUS_USAGE;
	}
	struct host_counts hosts = { .is_off = mux[0] != '\0' };
	enum status status = show_once(cli, mux, &hosts, is_live);
	while (is_live && status == STATUS_DONE && fflush(stdout) == 0) { // until a signal ends it
		clock_sleep(REFRESH_MS);
		status = show_once(cli, mux, &hosts, is_live);
	}
	traffic_reading_fini(&hosts.before);
	traffic_reading_fini(&hosts.after);
	return status;
}

const struct command top_commands[] = {
	{ "top", NULL, "[MUX]", 0, OPTION_ONCE, "show the VIPs with the most packets, at all muxes or at one, every 2 s",
	  "top --once", show_top },
	{ 0 },
};
