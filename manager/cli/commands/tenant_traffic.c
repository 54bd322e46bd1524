#include "manager/cli/commands/tenant_traffic.h"

#include "manager/client/traffic_fetch.h"
#include "manager/api/facts/vip_traffic.h"
#include "manager/core/state/name_table.h"

struct tenant_sum {
	char name[NAME_BYTES];
	uint64_t n_failed;
	struct traffic_counts counts;
};

struct tenant_sums {
	const struct store *state;
	struct name_table tenants;
};

static void add_row(const struct traffic_row *row, const char *host, void *user)
{
	const struct tenant_sums *sums = user;
	const struct vip_config *vip = store_lookup_vip(sums->state, &row->key.vip);
	if (vip == NULL)
		return;
	struct tenant_sum *sum = name_table_lookup(&sums->tenants, vip->tenant);
	traffic_counts_add(&sum->counts, &row->counts);
	sum->n_failed += traffic_row_failed(row);
}

static void print_sums(const struct cli *cli, const struct name_table *tenants)
{
	json_t *rows = json_array();
	for (uint32_t i = 0; i < tenants->n; i++) {
		const struct tenant_sum *sum = tenants->items[i];
		json_array_append_new(
			rows, vip_traffic_put_volume(
					  json_pack("{s:s, s:I}", "tenant", sum->name, "failed", (json_int_t)sum->n_failed), &sum->counts));
	}
	cli_print_rows(cli, "TENANT <CONNECTIONS=begun <FAILED <OPEN <PACKETS-IN <PACKETS-OUT <BYTES-IN <BYTES-OUT", rows);
}

enum status tenant_traffic_show(struct cli *cli, const char *tenant)
{
	struct error err = { 0 };
	struct tenant_sums sums = { .state = &cli->state };
	struct traffic_reader reader = { .on_row = add_row, .user = &sums };
	const enum status status = cli_query(cli, tenant != NULL ? query_name(OBJECT_VIP, QUERY_TENANT, tenant, WITH_DIPS)
	                                                         : query_all(OBJECT_VIP, 0));
	if (status != STATUS_DONE)
		return status;
	int code = 0;
	if (!client_totals(cli->client).judges_traffic)
		code = error_set(&err, ERR_INVALID, "tenant traffic: the leader is too old to collect traffic counters");
	else if (tenant != NULL && cli->state.vips.n == 0)
		code = error_set(&err, ERR_NOT_FOUND, "tenant traffic: \"%s\" has no VIPs", cli_shown(tenant));
	for (uint32_t i = 0; code == 0 && i < cli->state.vips.n; i++)
		if (name_table_insert(&sums.tenants, store_vip(&cli->state, i)->tenant, sizeof(struct tenant_sum)) == NULL)
			code = error_set(&err, ERR_NO_MEMORY, "out of memory");
	if (code == 0)
		code = traffic_fetch_rows(cli->client, tenant != NULL ? &cli->state : NULL, &reader, &err);
	if (code == 0) {
		print_sums(cli, &sums.tenants);
		if (reader.n_silent > 0)
			cli_complain("warning: the counts of %u host%s are missing", reader.n_silent,
			             reader.n_silent == 1 ? "" : "s");
	}
	name_table_fini(&sums.tenants);
	return code == 0 ? STATUS_DONE : cli_report(&err);
}
