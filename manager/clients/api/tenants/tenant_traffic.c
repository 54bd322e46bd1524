#include "common/base/scope.h"
#include "manager/clients/api/tenants/tenants.h"

#include "common/io/os/clock.h"
#include "manager/clients/api/base/page.h"
#include "manager/clients/rpc/traffic_fetch.h"
#include "manager/clients/api/facts/vip_traffic.h"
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

static void tenant_sums_fini(struct tenant_sums *sums)
{
	name_table_fini(&sums->tenants);
}

static void add_row(const struct traffic_row *row, const char *host, void *user)
{
	const struct tenant_sums *sums = user;
	const struct vip_config *vip = store_lookup_vip(sums->state, &row->key.vip);
	if (vip == nullptr)
		return;
	struct tenant_sum *sum = name_table_lookup(&sums->tenants, vip->tenant);
	traffic_counts_add(&sum->counts, &row->counts);
	sum->n_failed += traffic_row_failed(row);
}

static json_t *make_rows(const struct name_table *tenants)
{
	json_t *rows = json_array();
	for (uint32_t i = 0; i < tenants->n; i++) {
		const struct tenant_sum *sum = tenants->items[i];
		json_t *row = json_pack("{s:s, s:I}", "tenant", sum->name, "failed", (json_int_t)sum->n_failed);
		json_array_append_new(rows, vip_traffic_put_volume(row, &sum->counts));
	}
	return rows;
}

// Fetches the VIPs of a page of tenants, with their DIPs.
static int get_page_of_vips(struct api_call *call, json_t *args, char ret_next[NAME_BYTES])
{
	json_auto_t *page = nullptr;
	TRY(tenants_list(call, args, &page));
	const json_t *tenants = json_object_get(page, "items");
	text_copy(ret_next, NAME_BYTES, json_get_text(page, "next"));
	for (size_t i = 0; i < json_array_size(tenants); i++) {
		const json_t *row = json_array_get(tenants, i);
		if (json_get_number(row, "vips") > 0)
			TRY(api_query_more(call, query_name(OBJECT_VIP, QUERY_TENANT, json_get_text(row, "tenant"), WITH_DIPS)));
	}
	return 0;
}

static int sum_traffic(struct api_call *call, bool asks_all_hosts, const char *next, json_t **ret_result)
{
	SCOPED(tenant_sums_fini) struct tenant_sums sums = { .state = &call->state };
	struct traffic_reader reader = { .on_row = add_row, .user = &sums };
	const uint64_t now_ms = clock_ms(CLOCK_REALTIME);
	for (uint32_t i = 0; i < call->state.vips.n; i++)
		if (name_table_insert(&sums.tenants, store_vip(&call->state, i)->tenant, sizeof(struct tenant_sum)) == nullptr)
			return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	TRY(traffic_fetch_rows(call->client, asks_all_hosts ? nullptr : &call->state, &reader, &call->err));
	*ret_result = page_make(make_rows(&sums.tenants), next);
	json_object_update_new(
		*ret_result, json_pack("{s:i, s:I}", "hosts_missing", (int)reader.n_silent, "sampled_ms", (json_int_t)now_ms));
	return 0;
}

int tenants_sum_traffic(struct api_call *call, json_t *args, json_t **ret_result)
{
	char next[NAME_BYTES] = "";
	const char *tenant = json_string_value(json_object_get(args, "tenant"));
	const bool is_all = tenant == nullptr && json_get_number(args, "limit") == 0;
	if (tenant != nullptr)
		TRY(api_query(call, query_name(OBJECT_VIP, QUERY_TENANT, tenant, WITH_DIPS)));
	else if (is_all)
		TRY(api_query(call, query_all(OBJECT_VIP, 0)));
	else
		TRY(get_page_of_vips(call, args, next));
	if (tenant != nullptr && call->state.vips.n == 0)
		return error_set(&call->err, ERR_NOT_FOUND, "tenant: \"%s\" has no VIPs", tenant);
	return sum_traffic(call, is_all, next, ret_result);
}
