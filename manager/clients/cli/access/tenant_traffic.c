#include "manager/clients/cli/access/tenant_traffic.h"

#include <string.h>

#include "manager/audit/usage_json.h"
#include "manager/clients/cli/shell/binding.h"
#include "manager/clients/cli/shell/command.h"
#include "manager/clients/cli/shell/table.h"

#define USAGE_COLUMNS \
	"<INTERNET-IN=internet_bytes_in <INTERNET-OUT=internet_bytes_out <SITE-IN=site_bytes_in <SITE-OUT=site_bytes_out"
#define VIP_COLUMNS "<CONNECTIONS=begun <FAILED <OPEN <PACKETS-IN <PACKETS-OUT <BYTES-IN <BYTES-OUT"

// Merges the counters of the VIPs into the usage. Both lists are sorted by tenant, and each row gets all keys.
static json_t *merge_rows(const json_t *usage, const json_t *of_vips)
{
	json_t *rows = json_array();
	for (size_t i = 0, k = 0; i < json_array_size(usage) || k < json_array_size(of_vips);) {
		json_t *used = json_array_get(usage, i);
		json_t *counted = json_array_get(of_vips, k);
		int order = used == nullptr ? 1 : -1;
		if (used != nullptr && counted != nullptr)
			order = strcmp(json_get_text(used, "tenant"), json_get_text(counted, "tenant"));
		json_t *row = json_pack("{s:s, s:i, s:i, s:i, s:i, s:i, s:i, s:i}", "tenant", "", "failed", 0, "begun", 0,
		                        "open", 0, "packets_in", 0, "packets_out", 0, "bytes_in", 0, "bytes_out", 0);
		usage_json_put_counts(row, &(struct usage_counts){});
		if (order <= 0)
			json_object_update(row, json_array_get(usage, i++));
		if (order >= 0)
			json_object_update(row, json_array_get(of_vips, k++));
		json_array_append_new(rows, row);
	}
	return rows;
}

// Replaces the result's items with rows that also have the counters of the VIPs. A tenant may have no VIPs.
static enum status add_vip_counters(struct cli *cli, json_t *result)
{
	json_auto_t *counted = nullptr;
	struct api_call call = {};
	const json_t *usage = json_object_get(result, "items");
	const enum status status = cli_try(cli, "tenant.traffic", json_copy(cli->args), &call, &counted);
	if (status != STATUS_DONE)
		return status;
	if (counted == nullptr && (call.err.code != ERR_NOT_FOUND || json_array_size(usage) == 0))
		return cli_report_argument(cli, &call.err);
	json_object_set_new(result, "items", merge_rows(usage, json_object_get(counted, "items")));
	if (json_get_number(counted, "hosts_missing") > json_get_number(result, "hosts_missing"))
		json_object_set(result, "hosts_missing", json_object_get(counted, "hosts_missing"));
	return STATUS_DONE;
}

static enum status report_gaps(const json_t *result)
{
	const json_t *warnings = json_object_get(result, "warnings");
	const unsigned n_missing = (unsigned)json_get_number(result, "hosts_missing");
	for (size_t i = 0; i < json_array_size(warnings); i++)
		cli_complain("warning: %s", json_string_value(json_array_get(warnings, i)));
	if (n_missing > 0)
		cli_complain("warning: the counts of %u host%s are missing", n_missing, n_missing == 1 ? "" : "s");
	return n_missing == 0 && json_array_size(warnings) == 0 ? STATUS_DONE : STATUS_UNREACHABLE;
}

// The counters of the VIPs know no periods and no VMs, so any option leaves them out.
enum status tenant_traffic_show(struct cli *cli, const char *tenant)
{
	json_auto_t *result = nullptr;
	const bool is_by_vm = json_is_true(json_object_get(cli->args, "vms"));
	const bool has_vips = json_object_size(cli->args) == (json_object_get(cli->args, "tenant") != nullptr);
	enum status status = cli_perform(cli, "tenant.usage", &result);
	if (result != nullptr && has_vips)
		status = add_vip_counters(cli, result);
	if (result == nullptr || status != STATUS_DONE)
		return status;
	json_t *rows = json_incref(json_object_get(result, "items"));
	if (cli->options->is_json) {
		cli_print_json(rows);
		return report_gaps(result);
	}
	if (has_vips)
		table_print_rows("TENANT " VIP_COLUMNS " " USAGE_COLUMNS, rows);
	else
		table_print_rows(is_by_vm ? "TENANT VM ADDRESS " USAGE_COLUMNS : "TENANT " USAGE_COLUMNS, rows);
	printf("INTERNET and SITE are the bytes from %s through %s, in UTC.\n", json_get_text(result, "first_day"),
	       json_get_text(result, "last_day"));
	return report_gaps(result);
}
