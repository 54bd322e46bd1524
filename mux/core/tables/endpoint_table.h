// The bucket table of one endpoint: made from the set of its DIPs or, where it has one, from its history, and shared by all
// snapshots of the mux's tables in which that is the same.
//
// With a history (common/model/history.h) it has the buckets of the largest generation, their owners are those of the present
// one, and a bucket that other DIPs owned before is flagged: they may have flows in it. Where affinity has changed all are. The table
// lists all DIPs that a flow may be pinned to: of all generations, but for DIPs that are gone or silent and not of the present one.
// All buckets are flagged, too, where a quick fold would leave owners out: a needless flag costs only the lookup of a pin.
// The table of an unsettled endpoint comes from stand_ins.h. All its buckets are flagged.
// So are those of an endpoint that balances by load, since each has a candidate. Its pins would otherwise keep a
// client's port at one DIP for ever, so a SYN moves its pin, as in an unsettled endpoint.
// Memory: one block, with 4 bytes a DIP and a byte a bucket, or two beyond NARROW_DIPS_MAX DIPs.
// Threads: the control thread; workers read `owners` and `dips`.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/model/history.h"
#include "common/model/vip.h"
#include "mux/core/tables/bucket.h"
#include "mux/core/tables/service.h"
#include "mux/core/tables/stand_ins.h"
#include "mux/core/tables/vias.h"

#define NARROW_DIPS_MAX 128

_Static_assert(HISTORY_MEMBERS_MAX <= 0x8000, "an index of a DIP leaves the flag free");

// Sorted by address. Up to 15 DIPs lie in one cache line. An unsettled endpoint has them again behind the first `n`,
// for the buckets whose packets get ENCAP_STAND_IN.
struct endpoint_dips {
	uint16_t n;
	uint16_t mark; // that all packets of an unsettled endpoint get
	struct addr_ref items[];
};

struct endpoint_table {
	uint32_t n_refs;
	uint32_t n_buckets;
	uint32_t n_flagged; // buckets
	bool may_have_vias;
	bool is_wide; // a bucket has two bytes
	bool is_by_client; // the bucket of a flow is that of its client (common/model/flow_hash.h)
	bool is_unsettled;
	bool moves_pins; // a SYN goes to its bucket's owner, and takes its pin along. All buckets are flagged
	uint64_t fingerprint; // of what it was made from
	struct endpoint_dips *dips;
	uint8_t *owners; // the buckets and a spare byte, in the block of `dips`
	struct ip_addr vip; // whose it was first: where to look for it again
	uint16_t port;
	uint8_t protocol;
};

// What it is made from.
struct endpoint_source {
	const struct vip_config *vip;
	const struct endpoint *config;
	const struct vip_history *vip_history; // NULL when the VIP has none
	const struct endpoint_history *history; // NULL when the endpoint has none: then all DIPs of the configuration
	struct addr_handles *handles; // NULL: IPv4 only
	const struct vias *vias;
	const struct store *store; // with `avoided`
	const struct avoided *avoided; // NULL: nothing is
};

// With one reference; NULL when memory is short.
struct endpoint_table *endpoint_table_create(const struct endpoint_source *from);
void endpoint_table_unref(struct endpoint_table *e); // NULL is fine

// Would the same table be made from this?
bool endpoint_table_is_same(const struct endpoint_table *e, const struct endpoint_source *from);

static inline const uint8_t *bucket_at(const uint8_t *owners, uint64_t bucket, bool is_wide)
{
	return owners + (bucket << is_wide);
}

// Without a branch, since a burst mixes both widths.
static inline uint32_t bucket_read(const uint8_t *at, bool is_wide)
{
	return load16(at) & ((1u << (8 + 8 * is_wide)) - 1);
}
