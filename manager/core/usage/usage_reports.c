#include "manager/core/usage/usage_reports.h"

#include "manager/core/joining/tenant_rules.h"

constexpr uint64_t AGE_MS_MAX = 366 * USAGE_DAY_MS;

void usage_reports_correct(const struct store *store, const char *host, uint64_t now_ms, struct usage_row *rows,
                           uint32_t n)
{
	const struct node_info *of_tenant = n > 0 ? tenant_rules_lookup_host(store, host) : nullptr;
	for (uint32_t i = 0; i < n; i++) {
		struct usage_row *row = &rows[i];
		row->id &= USAGE_ID_MAX;
		text_copy(row->host, sizeof row->host, host);
		if (of_tenant != nullptr)
			text_copy(row->subject.tenant, sizeof row->subject.tenant, store_owner(store, &of_tenant->addr));
		if (!text_is_name(row->subject.tenant)) // it becomes the name of a directory
			row->subject.tenant[0] = '\0';
		if (row->since_ms > now_ms || now_ms - row->since_ms > AGE_MS_MAX)
			row->since_ms = now_ms;
		if (row->until_ms > now_ms || row->until_ms < row->since_ms)
			row->until_ms = now_ms;
	}
}
