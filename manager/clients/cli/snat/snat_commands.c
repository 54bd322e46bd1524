// anantactl snat list|whohad|revoke: leases, now and before.
#include <stdlib.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/io/os/clock.h"
#include "common/io/os/utc.h"
#include "common/model/typed_addr.h"
#include "common/model/typed_port.h"
#include "manager/clients/api/base/uncertain_time.h"
#include "manager/clients/cli/shell/binding.h"
#include "manager/clients/cli/shell/member_names.h"
#include "manager/clients/cli/shell/page_walk.h"
#include "manager/clients/cli/shell/table.h"
#include "manager/clients/cli/snat/snat_show.h"
#include "manager/clients/cli/shell/shared_rows.h"

#define PORTS_TEXT_BYTES 16
#define REVOKED_SHOWN 20 // -o json prints all

// Without its times.
static struct lease read_lease(const json_t *lease)
{
	const uint64_t first_port = json_get_number(lease, "first_port");
	const uint64_t n_ranges = json_get_number(lease, "ranges");
	return (struct lease){ .vip = json_get_addr(lease, "vip"),
		                   .dip = json_get_addr(lease, "dip"),
		                   .first_port = (uint16_t)first_port,
		                   .n_ports = (uint16_t)(json_get_number(lease, "last_port") - first_port + 1),
		                   .epoch = (uint32_t)json_get_number(lease, "epoch"),
		                   .n_more = (uint16_t)(n_ranges > 0 ? n_ranges - 1 : 0) };
}

static const char *format_ports(struct lease lease, char buf[PORTS_TEXT_BYTES])
{
	(void)text_format(buf, PORTS_TEXT_BYTES, "%u-%u", lease.first_port, lease.first_port + lease.n_ports - 1u);
	return buf;
}

// False after a complaint, as is the next one.
static bool put_vip_port(const char *text, json_t *args)
{
	struct error err = { 0 };
	struct typed_host host;
	if (typed_endpoint_parse(text, &host, &err) == 0 &&
	    (host.has_addr || typed_addr_parse(host.name, &host.addr, &err) == 0)) {
		json_t *place = json_pack("{s:o, s:i}", "vip", json_from_addr(&host.addr), "port", host.port);
		return json_object_update_new(args, place) == 0;
	}
	cli_complain("VIP:PORT: %s", err.text);
	return false;
}

static bool put_time(const char *text, json_t *args)
{
	struct error err = { .text = "must be after the first second of 1970" };
	uint64_t at_ms = 0;
	if (text == NULL || (utc_parse_past(text, clock_ms(CLOCK_REALTIME), &at_ms, &err) == 0 && at_ms != 0))
		return json_object_set_new(args, "at", json_from_time(at_ms)) == 0;
	cli_complain("--at: %s", err.text);
	return false;
}

// ---- list ----

// A cluster can have millions of ranges. They come as runs, and are printed one by one.
struct run_row {
	struct lease run;
	char host[NAME_BYTES];
	char since[UTC_TEXT_BYTES];
};

struct run_rows {
	uint32_t n;
	uint32_t capacity;
	struct run_row *items;
};

static void print_ranges(json_t *lease, void *user)
{
	uint32_t *n_printed = user;
	const struct lease run = read_lease(lease);
	json_object_del(lease, "ranges");
	for (uint32_t i = 0; i <= run.n_more; i++) {
		const struct lease range = lease_range_at(&run, i);
		json_integer_set(json_object_get(lease, "first_port"), range.first_port);
		json_integer_set(json_object_get(lease, "last_port"), range.first_port + range.n_ports - 1);
		json_integer_set(json_object_get(lease, "epoch"), range.epoch);
		cli_print_item(json_incref(lease), (*n_printed)++, 0);
	}
}

static void keep_run(json_t *lease, void *user)
{
	struct run_rows *rows = user;
	rows->items = memory_grow(rows->items, rows->n, &rows->capacity, sizeof *rows->items);
	CHECK(rows->items != NULL);
	struct run_row *row = &rows->items[rows->n++];
	row->run = read_lease(lease);
	(void)text_copy(row->host, sizeof row->host, json_get_text(lease, "host"));
	(void)text_copy(row->since, sizeof row->since, json_get_text(lease, "since"));
}

static void add_range(struct table *t, const struct run_row *row, uint32_t i)
{
	char text[IP_ADDR_TEXT_BYTES];
	const struct lease range = lease_range_at(&row->run, i);
	table_add(t, ip_addr_format(&range.vip, text));
	table_add(t, format_ports(range, text));
	table_add(t, ip_addr_format(&range.dip, text));
	table_add(t, row->host);
	table_add(t, row->since);
	table_add_u64(t, range.epoch);
}

// The last range of a run has its widest row.
static void print_table(const struct run_rows *rows)
{
	struct table *t = table_create("VIP PORTS @DIP HOST SINCE <EPOCH");
	for (uint32_t i = 0; i < rows->n; i++) {
		add_range(t, &rows->items[i], rows->items[i].run.n_more);
		table_drop_rows(t);
	}
	table_flush(t, stdout);
	for (uint32_t i = 0; i < rows->n; i++) {
		for (uint32_t k = 0; k <= rows->items[i].run.n_more; k++)
			add_range(t, &rows->items[i], k);
		table_flush(t, stdout);
	}
	table_destroy(t);
}

static enum status list_leases(struct cli *cli, const char *operand)
{
	struct run_rows rows = { 0 };
	uint32_t n_printed = 0;
	json_t *args = json_copy(cli->args);
	json_object_set_new(args, "runs", json_true());
	const enum status status = cli->options->is_json ? cli_walk(cli, "snat.list", args, print_ranges, &n_printed)
	                                                 : cli_walk(cli, "snat.list", args, keep_run, &rows);
	if (status == STATUS_DONE && cli->options->is_json) {
		cli_end_items(n_printed, 0);
		putchar('\n');
	} else if (status == STATUS_DONE) {
		print_table(&rows);
	}
	memory_free(rows.items);
	return status;
}

// ---- lookup ----

static void print_holders(const json_t *result)
{
	char ports[PORTS_TEXT_BYTES];
	json_t *leases = json_object_get(result, "leases");
	const bool is_before_log = json_get_flag(result, "before_log");
	json_t *caveat = uncertain_time_explain(result);
	if (json_given(result, "at") != NULL)
		cli_complain("at %s", json_get_text(result, "at"));
	for (size_t i = 0; i < json_array_size(leases); i++) {
		json_t *lease = json_array_get(leases, i);
		json_object_set_new(lease, "ports", json_string(format_ports(read_lease(lease), ports)));
		if (json_given(lease, "reference") != NULL)
			json_object_set(lease, "dip", json_object_get(lease, "reference"));
		if (json_get_flag(lease, "archived") && json_given(lease, "vm") != NULL)
			cli_complain("%s was VM %s%s%s", json_get_text(lease, "dip"), json_get_text(lease, "vm"),
			             json_given(lease, "tenant") != NULL ? " of tenant " : "", json_get_text(lease, "tenant"));
		else if (json_given(lease, "vm_until") != NULL && json_given(lease, "vm") != NULL)
			cli_complain("%s belonged to VM %s until %s", member_name_of_field(lease, "dip"),
			             json_get_text(lease, "vm"), json_get_text(lease, "vm_until"));
	}
	if (json_array_size(leases) > 0)
		table_print_rows("VIP PORTS @DIP HOST SINCE UNTIL <EPOCH", json_incref(leases));
	else
		printf("nobody%s\n", is_before_log || caveat != NULL ? " on record" : "");
	if (is_before_log)
		printf("the log reaches back to %s, so leases that ended earlier are missing\n",
		       json_get_text(result, "log_since"));
	if (caveat != NULL)
		printf("%s\n", json_string_value(caveat));
	if (caveat != NULL && json_given(result, "at") != NULL)
		puts("omit --at to see all who may have had the port");
	json_decref(caveat);
}

static enum status show_holders(struct cli *cli, const char *operand)
{
	if (!put_vip_port(operand, cli->args) || !put_time(options_get(cli->options, "--at"), cli->args))
		return STATUS_USAGE;
	return binding_run(cli);
}

// ---- show ----

static enum status show_usage(struct cli *cli, const char *operand)
{
	json_object_set_new(cli->args, "max_dips", json_integer(LIMIT_SNAT_DIPS_PER_VIP));
	return binding_run(cli);
}

// ---- revoke ----

static void print_revoked(const json_t *result)
{
	char ports[PORTS_TEXT_BYTES];
	const json_t *leases = json_object_get(result, "leases");
	for (size_t i = 0; i < json_array_size(leases) && i < REVOKED_SHOWN; i++) {
		const json_t *item = json_array_get(leases, i);
		const struct lease lease = read_lease(item);
		printf(ip_addr_is_v4(&lease.vip) ? "%s:%s taken from %s\n" : "[%s]:%s taken from %s\n",
		       json_get_text(item, "vip"), format_ports(lease, ports), member_name_of_field(item, "dip"));
	}
	if (json_array_size(leases) > REVOKED_SHOWN)
		printf("... and %zu leases more\n", json_array_size(leases) - REVOKED_SHOWN);
	printf("Connections that used these ports are cut: muxes drop their replies. The ports are leased again after %u s "
	       "at the earliest;\nthe DIP may ask for others at once, as long as it is in a snat list.\n",
	       (unsigned)json_get_number(result, "quarantine_s"));
}

static enum status revoke(struct cli *cli, const char *operand)
{
	if ((operand != NULL) == options_has(cli->options, "--dip")) {
		cli_complain("snat revoke: needs either VIP:PORT or --dip ADDRESS");
		return STATUS_USAGE;
	}
	return operand == NULL || put_vip_port(operand, cli->args) ? binding_run(cli) : STATUS_USAGE;
}

// clang-format off
#define OPTION_AT OPTION("--at", "TIME", VALUE_TEXT, "the holder at this time. By default, all holders in the log")
#define OPTION_DIP_OF_SNAT OPTION("--dip", "ADDRESS", VALUE_DIP, "the leases of this DIP", .completion = OFFER_DIP)

const struct command snat_commands[] = {
	{ "snat", "show", READS, TOPIC_VMS,
	  "show the use of a VIP's ports: in total, by DIP, and for the busiest destinations", "snat show 203.0.113.10",
	  .operation = "snat.show", .run = show_usage, .print = snat_show_print, OPERANDS(OPERAND_VIP) },
	{ "snat", "list", READS, TOPIC_VMS, "list the current port leases", "snat list --vip 203.0.113.10",
	  .operation = "snat.list", .run = list_leases, OPTIONS(OPTION_DIP_OF_SNAT, OPTION_VIP) },
	{ "snat", "whohad", READS, TOPIC_VMS, "the same as `snat lookup`",
	  "snat whohad 203.0.113.10:2056 --at 2026-11-24T10:00:00Z", .operation = "snat.lookup", .run = show_holders,
	  .print = print_holders, OPERANDS(OPERAND_VIP_PORT), OPTIONS(OPTION_AT) },
	{ "snat", "lookup", READS, TOPIC_VMS,
	  "find the holders of a port of a VIP or outside address. Exit with 0 even if there is none",
	  "snat lookup 198.51.100.101:2056", .operation = "snat.lookup", .run = show_holders, .print = print_holders,
	  OPERANDS(OPERAND_VIP_PORT), OPTIONS(OPTION_AT) },
	{ "snat", "revoke", CHANGES, TOPIC_VMS, "end the lease of a port, or all leases of a DIP. Their connections break",
	  "snat revoke 203.0.113.10:2056", .operation = "snat.revoke", .run = revoke, .print = print_revoked,
	  OPERANDS(OPTIONAL_OPERAND("VIP:PORT", VALUE_VIP_PLACE, .completion = OFFER_VIP)),
	  OPTIONS(OPTION_DIP_OF_SNAT, OPTION_DRY_RUN) },
	{ 0 },
};
// clang-format on
