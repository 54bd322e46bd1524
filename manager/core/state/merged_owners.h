// The merged owners of an endpoint's history (common/model/history.h): how they come, are placed, and go.
//
//   member of a generation --pushed out or expired--> not placed --a report--> placed --an empty report--> gone
//              +-----------------------------a report----------------------------^
//
// An owner that the endpoint lists and that is not drained has no time limit. Any other stays for drain_s at most.
// Pure and deterministic. Threads: none of it has state.
#pragma once

#include "common/model/objects/owner_report.h"
#include "common/model/objects/store.h"

struct merge_facts {
	const struct store *store; // after the command
	const struct vip_config *vip;
	uint64_t now_ms;
};

// Places the report's DIP if the report is useful. *size is the vip_history_size, and is updated. ERR_NO_MEMORY.
NODISCARD int merged_owners_take_report(const struct merge_facts *f, struct endpoint_history *h,
                                        const struct owner_report *report, uint32_t *size);

// Returns true if no member of the oldest generation needs it any more, because each has reported or is detached.
bool merged_owners_replace_oldest(const struct merge_facts *f, const struct endpoint_history *h);

// Keeps the members of the oldest generation, which the caller is about to drop. If it has expired, they are only those
// that drain_s does not limit, or that were drained or removed later. ERR_NO_MEMORY.
NODISCARD int merged_owners_take_oldest(const struct merge_facts *f, struct endpoint_history *h, bool has_expired);

// Starts or stops the time of each owner, and removes those that are expired, detached or without flows.
void merged_owners_prune(const struct merge_facts *f, struct endpoint_history *h);

// Reduces the VIP's size by at least n. Owners first lose their buckets, and only then are the oldest forgotten.
void merged_owners_make_room(struct vip_history *h, uint32_t n);

// Returns when this owner has been kept long enough, or UINT64_MAX if time does not limit it.
static inline uint64_t merged_owner_expire_ms(const struct merged_owner *m, const struct vip_config *vip)
{
	return m->until_s == MERGED_NO_END ? UINT64_MAX : ((uint64_t)m->until_s + vip->drain_s) * 1000;
}
