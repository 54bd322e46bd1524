// Keeps the kernel's routes and the segment in step with the VIPs. It remembers what it has announced for each slot
// (mux/core/tables/vip_slots.h), and looks only at slots that were marked, VIP_ANNOUNCER_SLICE of them in one loop
// iteration.
//
// After a failure it no longer knows what the kernel has. It then sets all routes at once, each VIP_ANNOUNCER_RETRY_MS until that succeeds.
// It does the same once BIRD has the filters for a new tag (export_policy.h), and writes no route until then.
// Memory: 5 MB, touched as VIPs come. Threads: the control thread.
#pragma once

#include <uv.h>

#include "common/bgp/gateway_watch.h"
#include "common/bgp/routes.h"
#include "mux/core/routes/announcement.h"
#include "mux/core/routes/vip_probes.h"
#include "mux/core/tables/tables_pair.h"
#include "mux/io/config.h"
#include "mux/io/segment/segment_speaker.h"

#define VIP_ANNOUNCER_SLICE 64
#define VIP_ANNOUNCER_RETRY_MS 1000

struct vip_announcer;

struct vip_announcer_parts { // borrowed; they outlive the announcer
	const struct mux_config *config;
	struct node_troubles *troubles;
	struct routes *routes;
	struct vip_probes *probes;
	struct segment_speaker *speaker;
	const struct announcement *announcement;
	const struct gateway_watch *gateways;
	const struct store *store;
	const struct tables_pair *tables; // a VIP is announced only while the live tables have it
};

NODISCARD int vip_announcer_create(uv_loop_t *loop, const struct vip_announcer_parts *parts,
                                   struct vip_announcer **ret_announcer);
// Stops and frees the announcer. Accepts NULL.
void vip_announcer_destroy(struct vip_announcer *a);

// Announces all slots again, and also writes routes that should be there already. It does the first slice at once.
void vip_announcer_renew_all(struct vip_announcer *a);
// Says whether `networks.prefixes` get routes (mux/core/path/relay.h). Call vip_announcer_renew_all afterwards.
void vip_announcer_set_relays(struct vip_announcer *a, bool relays);
// Withdraws the VIPs whose slots were freed. It does the first slice at once.
void vip_announcer_on_freed_slots(struct vip_announcer *a);
// Updates the announcements of a change's VIPs. It does the first slice at once.
void vip_announcer_on_change(struct vip_announcer *a, const struct tables_change *change);

// Compares the kernel's table with what was announced, and writes the difference, all in this call.
NODISCARD int vip_announcer_restore(struct vip_announcer *a, struct error *err);

// Returns true while slices remain. The event loop does not sleep until all are done.
bool vip_announcer_is_busy(const struct vip_announcer *a);

// Returns true if the mux holds this VIP on the segment, or offers the routers a route that brings its packets.
bool vip_announcer_attracts(const struct vip_config *vip, const void *announcer);
