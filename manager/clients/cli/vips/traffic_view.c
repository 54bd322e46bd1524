#include "manager/clients/cli/vips/traffic_view.h"

#include "manager/clients/cli/shell/member_names.h"
#include "manager/clients/cli/shell/table.h"
#include "manager/clients/cli/shell/kernel_view.h"
#include "manager/clients/documents/json_values.h"

#define VOLUME_TITLES "<PACKETS-IN <PACKETS-OUT <BYTES-IN <BYTES-OUT"

static void print_table(const char *titles, json_t *rows)
{
	if (json_array_size(rows) == 0)
		return;
	putchar('\n');
	table_print_rows(titles, json_incref(rows));
}

static void add_row(json_t *rows, json_t *counts, const char *name, json_t *value)
{
	json_t *row = json_copy(counts);
	json_object_set_new(row, name, value);
	json_array_append_new(rows, row);
}

static void print_endpoints(const json_t *endpoints)
{
	json_auto_t *rows = json_array();
	for (size_t i = 0; i < json_array_size(endpoints); i++) {
		json_t *e = json_array_get(endpoints, i);
		const json_t *dips = json_object_get(e, "dips");
		if (json_array_size(dips) > 1)
			add_row(rows, e, "dip", json_string("all"));
		for (size_t k = 0; k < json_array_size(dips); k++)
			add_row(rows, json_array_get(dips, k), "name", json_incref(json_object_get(e, "name")));
	}
	print_table(
		"CONNECTIONS=name @BACKEND=dip <BEGUN <COMPLETED <REFUSED <UNANSWERED <INCOMPLETE <DENIED <LIMITED <OPEN",
		rows);
	print_table("TRAFFIC=name @BACKEND=dip " VOLUME_TITLES " <HANDSHAKE-P50-US <P99-US=handshake_p99_us", rows);
}

static double get_real(const json_t *object, const char *field)
{
	return json_number_value(json_object_get(object, field));
}

// Adds a row for each DIP of an endpoint that balances by load. The busiest DIP has the longest bar.
static void add_loads(json_t *rows, const json_t *endpoint)
{
	static const char bar[] = "####################";
	const json_t *dips = json_object_get(endpoint, "dips");
	double highest = 0;
	for (size_t i = 0; i < json_array_size(dips); i++)
		if (get_real(json_array_get(dips, i), "load") > highest)
			highest = get_real(json_array_get(dips, i), "load");
	for (size_t i = 0; i < json_array_size(dips); i++) {
		json_t *dip = json_array_get(dips, i);
		if (json_given(dip, "load") == nullptr)
			continue;
		const double load = get_real(dip, "load");
		const size_t width = load > 0 ? 1 + (size_t)(load / highest * (sizeof bar - 2)) : 0;
		json_t *row = json_pack("{s:O, s:o, s:s%, s:o}", "name", json_object_get(endpoint, "name"), "load",
		                        json_sprintf("%.1f", load), "bar", bar, width, "share",
		                        json_sprintf("%.1f%%", get_real(dip, "passed_percent")));
		json_object_update_missing(row, dip);
		json_array_append_new(rows, row);
	}
}

static void print_loads(const json_t *endpoints)
{
	json_auto_t *rows = json_array();
	for (size_t i = 0; i < json_array_size(endpoints); i++)
		add_loads(rows, json_array_get(endpoints, i));
	print_table("BALANCE=name @BACKEND=dip <PASSED <PASSED-SHARE=share <TAKEN <LOAD RELATIVE-LOAD=bar", rows);
}

static void print_findings(const char *title, const json_t *list)
{
	for (size_t i = 0; i < json_array_size(list); i++)
		printf("%s%-9s%s: %s\n", i == 0 ? "\n" : "", title, member_names_in_field(json_array_get(list, i), "object"),
		       member_names_in_field(json_array_get(list, i), "text"));
}

static void print_kernel(const json_t *kernel)
{
	const json_t *muxes = json_object_get(kernel, "muxes");
	const json_t *hosts = json_object_get(kernel, "hosts");
	if (json_get_number(muxes, "packets") + json_get_number(hosts, "packets") > 0)
		putchar('\n');
	kernel_view_print(stdout, muxes, "muxes");
	kernel_view_print(stdout, hosts, "hosts");
	const json_t *path = json_object_get(kernel, "path");
	if (path != nullptr)
		printf("path     %s: %s\n", json_get_text(path, "name"), json_get_text(path, "reason"));
}

static bool has_volume(const json_t *counts)
{
	return (json_get_number(counts, "begun") | json_get_number(counts, "open") | json_get_number(counts, "packets_in") |
	        json_get_number(counts, "packets_out")) != 0;
}

static bool has_traffic(const json_t *traffic, const json_t *totals)
{
	return has_volume(json_object_get(totals, "inbound")) || has_volume(json_object_get(totals, "snat")) ||
	       json_get_number(totals, "failed") != 0 ||
	       json_array_size(json_object_get(traffic, "failing")) + json_array_size(json_object_get(traffic, "notes")) >
	           0;
}

void traffic_view_print(const json_t *status)
{
	const json_t *traffic = json_object_get(status, "traffic");
	const json_t *muxes = json_object_get(traffic, "muxes");
	const long long n_over_limits = json_integer_value(json_object_get(muxes, "over_limits"));
	const long long n_denied = json_integer_value(json_object_get(muxes, "denied"));
	const long long n_missing = json_integer_value(json_object_get(traffic, "hosts_missing"));
	if (n_over_limits == 0 && n_denied == 0 && !has_traffic(traffic, json_object_get(status, "totals")))
		return;
	print_endpoints(json_object_get(traffic, "endpoints"));
	print_loads(json_object_get(traffic, "endpoints"));
	print_table("@OUTBOUND=dip <BEGUN <REFUSED <OPEN " VOLUME_TITLES, json_object_get(traffic, "snat"));
	print_table("@VM=dip " VOLUME_TITLES, json_object_get(traffic, "vm"));
	if (n_missing > 0)
		printf("the counts of %lld host%s are missing\n", n_missing, n_missing == 1 ? "" : "s");
	print_kernel(json_object_get(traffic, "kernel"));
	if (n_over_limits != 0 || n_denied != 0)
		printf("\ndropped  at the muxes: %lld packets by its limits, %lld by access lists\n", n_over_limits, n_denied);
	print_findings("failing", json_object_get(traffic, "failing"));
	print_findings("note", json_object_get(traffic, "notes"));
}
