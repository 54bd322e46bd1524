// Tells fresh role notices from late and replayed ones, by their stamps (docs/internals/passive-backends.md).
// Pure; the control thread's. Cost: a search among the muxes that have sent notices.
#pragma once

#include "common/base/mono.h"
#include "common/model/limits.h"
#include "common/packet/signed/role_notice.h"

struct notice_sender {
	uint32_t mux_tag;
	uint32_t stamp; // the last one that counted
	struct mono_time heard; // that stamp, for the first time
};

// All 0 at first.
struct notice_stamps {
	uint32_t n;
	struct notice_sender senders[2 * LIMIT_MUXES]; // a mux can have two addresses
};

// Returns true if the notice is fresh, and then remembers its stamp. `wall_us` is the real time.
bool notice_stamps_advance(struct notice_stamps *s, const struct heard_notice *heard, uint64_t wall_us,
                           struct mono_time now);
