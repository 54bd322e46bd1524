// What one client gets of the managers (docs/guides/tenants.md): whose share a certificate uses, how large that is, and what a document counts.
//
// A rate is a GCRA (ITU-T I.371) in microseconds: each request moves a theoretical arrival time (TAT) on by its cost, and the next one waits
// while the TAT is SHARE_BURST_US or more ahead. The cost is charged afterwards, so no request is too large to ever run.
#pragma once

#include "common/base/mono.h"
#include "common/model/objects/store.h"

#define SHARE_BURST_US 10000000
#define SHARE_DOCUMENTS_MB 32 // that tenants' certificates may configure for a tenant without a `max_mb`
#define SHARE_VIP_BYTES 4096 // beside its document: so the default holds less than half of LIMIT_VIPS
#define SHARE_ENTRY_BYTES 24 // of a DIP or prefix in a list

// Of all tenants together. A tenant with the default quota can use up neither.
#define LIMIT_DOCUMENTS_MB 512 // share_quota_bytes
#define LIMIT_ACCESS_ENTRIES 2000000

// What a client occupies for a time.
enum share_slot {
	SLOT_CONNECTION,
	SLOT_REQUEST, // a command on its way through Raft, or a query in the queue
	SLOT_STATUS, // a query to muxes and agents
	SLOT_WAIT, // for acknowledgements
	SHARE_SLOTS,
};

struct share_limits {
	uint32_t request_us; // costs
	uint32_t change_us;
	uint32_t kib_us;
	uint32_t work_factor; // for each microsecond that the leader spends on answering or applying
	uint32_t slots[SHARE_SLOTS]; // of one owner; 0: no limit
	uint32_t role_slots[SHARE_SLOTS]; // of all owners with this role together
};

const struct share_limits *share_limits_of(enum identity_role role);

// Returns the identity whose share `who` uses. A tenant's certificate uses the share of the first tenant in its grant,
// and all those without a grant use one share, named "". Every other identity has its own.
struct identity share_owner(const struct store *s, const struct identity *who);

// Advances the theoretical arrival time by the cost of a request.
static inline void share_charge(struct mono_time *tat, struct mono_time now, uint64_t cost_us)
{
	*tat = mono_add_us(mono_is_before(*tat, now) ? now : *tat, cost_us);
}

// Returns how long the next request must wait, or 0 if it may run now.
static inline uint64_t share_delay_us(struct mono_time tat, struct mono_time now)
{
	return mono_elapsed_us(mono_add_us(now, SHARE_BURST_US - 1), tat);
}

// Returns roughly how much memory the VIP and the group take, with all their parts. Either may be NULL.
// All replicas must compute the same number. A field that is added without a new schema is unknown to older replicas,
// and must therefore count with the bytes that it has there.
uint32_t share_document_bytes(const struct vip_config *vip, const struct security_group *group);

// Returns the bytes that the VIP and the group count against the tenant's `max_mb`. Either may be NULL.
uint32_t share_quota_bytes(const struct vip_config *vip, const struct security_group *group);

// Returns the number of prefixes in all `allow` and `deny` lists of the VIP.
uint32_t share_access_entries(const struct vip_config *vip);
