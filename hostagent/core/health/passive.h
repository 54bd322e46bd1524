// The backends of this host that are not fully active, as the workers see them (docs/internals/passive-backends.md).
// The table also has the instances that get the new flows of their addresses.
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
	MODE_FENCED, // it gets no new ones either
};

struct passive_backend {
	struct addr_ref vip;
	struct addr_ref dip;
	be16 port; // that names the endpoint
	uint8_t protocol;
	enum backend_mode mode;
	be16 instance_port; // 0: the entry is for the whole address, and so for the instances that have none
	uint16_t share; // an instance's weight, while it gets new flows
};

struct passive_table {
	uint32_t n;
	struct passive_backend *items; // ascending
};

// Compares the endpoints and addresses of two entries.
static inline int passive_backend_compare_address(const void *a, const void *b)
{
	return memcmp(a, b, offsetof(struct passive_backend, mode));
}

static inline int passive_backend_compare(const void *a, const void *b)
{
	const struct passive_backend *x = a;
	const struct passive_backend *y = b;
	const int order = passive_backend_compare_address(a, b);
	return order != 0 ? order : (int)x->instance_port - (int)y->instance_port;
}
