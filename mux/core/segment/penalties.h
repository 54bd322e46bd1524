// A mux's penalty for each of its VIPs, as its hellos carry them. Among muxes of one level, the lowest penalty wins.
//
// Most VIPs share one value, so only the exceptions are listed. The sender ranks itself by this very list. All muxes
// therefore agree on a holder even if the list is full, or two VIPs have the same tag.
// If the exceptions do not fit, the sender omits the VIPs that stay at their holder and have no backend on its server,
// because every mux knows those from its configuration.
// Pure.
#pragma once

#include <stdint.h>
#include <string.h>

#include "mux/core/tables/service.h"

#define PENALTIES_LISTED_MAX 64
#define PENALTY_MASK 15u

// A penalty is TENURES times the enum shortfall, plus one of these. A VIP without a role (roles.h) is always fresh.
enum tenure : uint8_t { TENURE_ACTIVE, TENURE_FRESH, TENURE_STANDBY, TENURE_FAILED, TENURES };

#define PENALTY_ABSENT (SHORTFALL_TOTAL * (int)TENURES + TENURE_STANDBY)

struct penalties {
	uint8_t usual;
	uint8_t n;
	bool omits_absent;
	uint32_t listed[PENALTIES_LISTED_MAX]; // a VIP's tag plus its penalty
};

// Those of a mux that serves all its VIPs.
#define PENALTIES_NEUTRAL ((struct penalties){ .usual = TENURE_FRESH })

static inline uint32_t penalties_tag(uint64_t vip_hash)
{
	return (uint32_t)vip_hash & ~PENALTY_MASK;
}

// Returns the sender's penalty for a VIP. `is_absent` says that the VIP has no backend on the sender's server.
static inline uint32_t penalties_lookup(const struct penalties *p, uint64_t vip_hash, bool is_absent)
{
	for (uint32_t i = 0; i < p->n; i++)
		if ((p->listed[i] & ~PENALTY_MASK) == penalties_tag(vip_hash))
			return p->listed[i] & PENALTY_MASK;
	return p->omits_absent && is_absent ? PENALTY_ABSENT : p->usual;
}

static inline bool penalties_equal(const struct penalties *a, const struct penalties *b)
{
	return a->usual == b->usual && a->omits_absent == b->omits_absent && a->n == b->n &&
	       memcmp(a->listed, b->listed, a->n * sizeof *a->listed) == 0;
}
