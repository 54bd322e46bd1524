// The operation tenant.usage, which sums the rows that hosts still have and those in the managers' archives.
#include <sys/param.h>

#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/io/os/utc_text.h"
#include "common/model/schema.h"
#include "manager/audit/usage_json.h"
#include "manager/clients/api/base/archive_walk.h"
#include "manager/clients/api/tenants/tenants.h"
#include "manager/clients/api/tenants/usage_sums.h"
#include "manager/clients/rpc/traffic_fetch.h"

constexpr uint64_t REPORT_DELAY_MS = USAGE_DAY_MS; // managers get the last rows of a day after its end

static void add_row(const struct usage_row *row, void *sums)
{
	usage_sums_add(sums, row);
}

static bool add_line(json_t *line, void *sums)
{
	struct usage_row row;
	if (usage_json_read(line, &row))
		usage_sums_add(sums, &row);
	return true;
}

// Asks the hosts of the tenant's VMs and of its VIPs' backends, or all hosts.
static int read_hosts(struct api_call *call, struct usage_sums *sums, uint32_t *ret_n_missing)
{
	const struct ip_addr lowest = { { [15] = 1 } }; // no VIP lies below it, so the pages have only usage
	struct traffic_reader reader = { .ask = { .below = lowest, .wants_usage = true },
		                             .on_usage = add_row,
		                             .usage_user = sums };
	if (sums->tenant != nullptr) {
		TRY(api_query(call, query_name(OBJECT_VIP, QUERY_TENANT, sums->tenant, WITH_DIPS)));
		TRY(api_query_more(call, query_name(OBJECT_DIP, QUERY_TENANT, sums->tenant, 0)));
	}
	TRY(traffic_fetch_rows(call->client, sums->tenant != nullptr ? &call->state : nullptr, &reader, &call->err));
	*ret_n_missing = reader.n_silent;
	return 0;
}

// Adds a warning if the archives lack a part of the period.
static int read_archives(struct api_call *call, struct usage_sums *sums, json_t *warnings)
{
	const struct usage_period *period = &sums->period;
	SCOPED(archive_walk_fini)
	struct archive_walk walk = { .wanted = { .kind = AUDIT_USAGE_LOG, .since_ms = period->since_ms },
		                         .since_ms = period->since_ms,
		                         .take = add_line,
		                         .user = sums };
	text_copy(walk.wanted.text, sizeof walk.wanted.text, sums->tenant != nullptr ? sums->tenant : "");
	TRY(archive_walk_run(&walk, call));
	const uint64_t since_ms = archive_walk_complete_since_ms(&walk, sums->tenant, period->until_ms + REPORT_DELAY_MS);
	if (since_ms > period->since_ms)
		json_array_append_new(warnings, json_sprintf("the managers may lack traffic from before %s",
		                                             UTC_TEXT(MIN(since_ms, clock_ms(CLOCK_REALTIME)))));
	return 0;
}

// The hosts come first: a row that one of them forgets meanwhile is in the archive by then.
int tenants_sum_usage(struct api_call *call, json_t *args, json_t **ret_result)
{
	SCOPED(usage_sums_fini)
	struct usage_sums sums = { .tenant = json_string_value(json_object_get(args, "tenant")),
		                       .is_by_vm = json_is_true(json_object_get(args, "vms")) };
	json_auto_t *warnings = json_array();
	uint32_t n_missing;
	if (sums.tenant != nullptr && !text_is_name(sums.tenant))
		return error_set(&call->err, ERR_NOT_FOUND, "tenant: \"%.80s\" is not a tenant's name", sums.tenant);
	if (usage_period_read(args, clock_ms(CLOCK_REALTIME), &sums.period, &call->err) != 0)
		return api_bad_request(call);
	TRY(read_hosts(call, &sums, &n_missing));
	if (client_site_schema(call->client) >= SCHEMA_EXPLICIT) // until then, the hosts keep all rows
		TRY(read_archives(call, &sums, warnings));
	json_t *items = usage_sums_finish(&sums);
	if (items == nullptr)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	*ret_result = json_pack("{s:o, s:s#, s:s#, s:i, s:O}", "items", items, "first_day", UTC_TEXT(sums.period.since_ms),
	                        10, "last_day", UTC_TEXT(sums.period.until_ms - 1), 10, "hosts_missing", (int)n_missing,
	                        "warnings", warnings);
	return 0;
}
