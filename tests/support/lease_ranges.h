// Lets a test compare leases range by range, however they were joined into runs.
#pragma once

#include "common/base/check.h"
#include "common/model/lease.h"

// Replaces each run of the list by a record for each of its ranges.
static inline void lease_list_split_runs(struct lease_list *list)
{
	struct lease_list ranges = {};
	for (uint32_t i = 0; i < list->n; i++)
		CHECK(lease_list_append_ranges(&ranges, &list->items[i]) == 0);
	lease_list_fini(list);
	*list = ranges;
}
