// anantactl top: which VIPs have the most packets, at all muxes together or at one.
#include <string.h>
#include <unistd.h>

#include "common/io/os/clock.h"
#include "common/model/node_state.h"
#include "manager/clients/cli/shell/binding.h"
#include "manager/clients/cli/shell/table.h"
#include "manager/clients/rpc/traffic_fetch.h"
#include "manager/clients/api/facts/traffic_rates.h"

enum { REFRESH_MS = 2000, FIRST_RATES_MS = 1000, ROWS_MAX = LOAD_TALKERS_MAX };
_Static_assert(ROWS_MAX <= TRAFFIC_ASK_VIPS_MAX, "one request names all VIPs of the table");

// ---- what the hosts count ----

struct host_counts {
	bool is_off; // for one mux
	uint32_t n_silent; // in the last reading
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
	hosts->n_silent = reader.n_silent;
	traffic_reading_sort(&hosts->after);
	return code;
}

// Asks only the hosts of the VIPs in the table.
static enum status update_host_counts(struct cli *cli, const json_t *loads, struct host_counts *hosts)
{
	struct error err = { 0 };
	struct ip_addr vips[ROWS_MAX];
	const uint32_t n = (uint32_t)json_array_size(loads);
	const struct traffic_ask ask = { .n_vips = n < ROWS_MAX ? n : ROWS_MAX, .vips = vips };
	if (ask.n_vips == 0 || hosts->is_off) {
		traffic_reading_fini(&hosts->after);
		hosts->n_silent = 0;
		return STATUS_DONE;
	}
	for (uint32_t i = 0; i < ask.n_vips; i++)
		vips[i] = json_get_addr(json_array_get(loads, i), "vip");
	const enum status status = cli_query(
		cli,
		(struct query){ .kind = OBJECT_VIP, .by = QUERY_KEY, .with = WITH_DIPS, .n_addrs = ask.n_vips, .addrs = vips });
	if (status != STATUS_DONE)
		return status;
	int code = read_hosts(cli, ask, hosts, &err);
	if (code == 0 && hosts->before.n == 0 && hosts->after.n > 0) {
		clock_sleep(FIRST_RATES_MS);
		code = read_hosts(cli, ask, hosts, &err);
	}
	return code == 0 ? STATUS_DONE : cli_report(&err);
}

// ---- printing ----

static void put_host_rates(json_t *vips, const struct host_counts *hosts)
{
	for (size_t i = 0; i < json_array_size(vips); i++) {
		const struct ip_addr vip = json_get_addr(json_array_get(vips, i), "vip");
		json_object_set_new(json_array_get(vips, i), "hosts", traffic_rates_make(&hosts->before, &hosts->after, &vip));
	}
}

static void print_table(const json_t *loads, const struct host_counts *hosts)
{
	json_t *vips = json_array();
	for (size_t i = 0; i < json_array_size(loads) && i < ROWS_MAX; i++) {
		json_t *row = json_copy(json_array_get(loads, i));
		const json_t *sources = json_object_get(row, "sources");
		char text[LOAD_SOURCES_MAX * (IP_ADDR_TEXT_BYTES + 24)] = "";
		for (size_t k = 0; k < json_array_size(sources); k++) {
			const json_t *source = json_array_get(sources, k);
			const size_t n = strlen(text);
			(void)text_format(text + n, sizeof text - n, "%s%s %llu", k == 0 ? "" : ", ",
			                  json_get_text(source, "address"), (unsigned long long)json_get_number(source, "pps"));
		}
		json_object_set_new(row, "sources", json_string(text));
		json_object_set_new(row, "kbps", json_integer((json_int_t)(json_get_number(row, "bps") / 1000)));
		json_array_append_new(vips, row);
	}
	table_print_rows("@VIP <PACKETS/S=pps <KBIT/S=kbps <PACKETS/S-10S=pps_10s <OVER-SHARE=over_share_pps "
	                 "<OVER-LIMIT=over_limit_pps <DENIED=denied_pps <SHARE=share_pps SOURCES",
	                 json_incref(vips));
	if (hosts->after.n > 0) {
		putchar('\n');
		table_print_rows(
			"@AT-HOSTS=vip <CONNECTIONS/S=hosts.connections_per_s <FAILED/S=hosts.failed_per_s <OPEN=hosts.open "
			"<BIT/S-IN=hosts.in_bps <BIT/S-OUT=hosts.out_bps",
			json_incref(vips));
	}
	json_decref(vips);
}

static void print_result(const struct cli *cli, json_t *result, const struct host_counts *hosts, bool is_live)
{
	put_host_rates(json_object_get(result, "vips"), hosts);
	if (!cli->options->is_json) {
		if (is_live)
			fputs("\033[H\033[2J", stdout); // the terminal's first line, and nothing below (ECMA-48)
		print_table(json_object_get(result, "vips"), hosts);
	} else if (is_live) {
		cli_print_json_line(json_incref(result));
	} else {
		cli_print_json(json_incref(result));
	}
}

// ---- the command ----

static enum status show_once(struct cli *cli, const char *mux, struct host_counts *hosts, bool is_live)
{
	struct api_call call;
	json_t *result;
	enum status status = cli_try(cli, "top.show", json_copy(cli->args), &call, &result);
	if (call.err.code == ERR_NOT_FOUND) {
		cli_complain("top: no mux \"%s\" is known", mux);
		return STATUS_REFUSED;
	}
	if (result == NULL)
		return status != STATUS_DONE ? status : cli_report(&call.err);
	status = update_host_counts(cli, json_object_get(result, "vips"), hosts);
	if (status == STATUS_DONE)
		print_result(cli, result, hosts, is_live);
	const json_t *muxes = json_object_get(result, "muxes");
	uint32_t n_missing = hosts->n_silent;
	for (size_t i = 0; i < json_array_size(muxes); i++)
		n_missing += node_state_is_unreachable(node_state_parse(json_get_text(json_array_get(muxes, i), "state")));
	json_decref(result);
	if (status != STATUS_DONE)
		return status;
	status = cli_report_missing(n_missing, "node");
	return is_live ? STATUS_DONE : status;
}

static enum status show_top(struct cli *cli, const char *operand)
{
	const char *mux = operand != NULL ? operand : "";
	const bool is_live = !options_has(cli->options, "--once") && (cli->options->is_json || isatty(STDOUT_FILENO));
	if (mux[0] != '\0' && !text_is_name(mux)) {
		cli_complain("top: a name is 1 to 63 characters from A-Z a-z 0-9 . _ -");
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

// clang-format off
const struct command top_commands[] = {
	{ "top", NULL, READS, TOPIC_OBSERVE, "show the VIPs with the most packets, at all muxes or at one, every 2 s",
	  "top --once", .operation = "top.show", .run = show_top,
	  OPERANDS(OPTIONAL_OPERAND("MUX", VALUE_MUX, .argument = "mux", .may_be_no_name = true)),
	  OPTIONS(FLAG("--once", "print once, as when the output is not a terminal")) },
	{ 0 },
};
// clang-format on
