// The backends of this host that are not fully active, as the workers see them (docs/internals/passive-backends.md).
// The control thread makes the table (modes.h), and never changes one that a worker has.
#pragma once

#include "common/base/sorted.h"
#include "common/packet/addr_ref.h"
#include "common/packet/signed/role_notice.h"

// Each mode includes the restrictions of those before it.
enum backend_mode : uint8_t {
	MODE_ACTIVE,
	MODE_FAILED, // its datagrams begin no flow
	MODE_UNKNOWN, // the agent has just started, so the flows that its predecessor has muted stay muted
	MODE_STANDBY, // its datagram flows are muted
	MODE_CLOSING, // its connections are reset
};

struct passive_backend {
	struct addr_ref vip;
	struct addr_ref dip;
	be16 port; // that names the endpoint
	uint8_t protocol;
	enum backend_mode mode;
};

struct passive_table {
	uint32_t n;
	struct passive_backend *items; // ascending
};

static inline int passive_backend_compare(const void *a, const void *b)
{
	return memcmp(a, b, offsetof(struct passive_backend, mode));
}
