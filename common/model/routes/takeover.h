// When a VIP takes a port over from the server that has its address (overlap.h). A service that listens there keeps its
// clients until the VIP has a healthy backend for them.
//
// The managers count a backend as healthy until its first probe fails. So a port also waits for that probe, after the
// endpoint was created or was down. Pure.
#pragma once

#include "common/base/mono.h"
#include "common/model/history.h"
#include "common/model/routes/announce.h"
#include "common/model/vip.h"

#define TAKEOVER_VERDICT_MS \
	1500 // beyond the probe's timeout: agents spread first probes, and the result must come here

enum takeover_state : uint8_t {
	TAKEOVER_DONE,
	TAKEOVER_PROBING,
	TAKEOVER_DOWN, // no backend is healthy
	TAKEOVER_BOUND, // the server is a backend, but its service listens only on the VIP
};

struct takeover {
	uint16_t port; // with the protocol, the key of its endpoint
	uint8_t protocol;
	enum takeover_state state; // a new endpoint begins as TAKEOVER_DOWN
	bool has_served; // the VIP may have connections at the port
	struct mono_time probed_at;
};

struct listeners {
	uint32_t n;
	struct listener *items;
};

struct takeover_facts {
	const struct vip_config *vip;
	const struct vip_history *history; // may be NULL
	struct listeners listeners;
	struct ip_addr own; // the server's address in the VIP's family
	struct mono_time now;
};

// Returns true if any of the sockets accepts packets for the address, port and protocol of `wanted`.
bool listeners_accept(const struct listeners *l, const struct listener *wanted);

// Returns a socket that listens on the VIP at one of the endpoint's ports, while the endpoint expects that service at
// the server's own address, where nothing listens. Returns NULL if there is none.
const struct listener *takeover_find_bound(const struct takeover_facts *f, const struct endpoint *e);

// Updates the takeover state of one endpoint's port from the server's listeners and the backends' health.
void takeover_step(struct takeover *t, const struct takeover_facts *f, const struct endpoint *e);
