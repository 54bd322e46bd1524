// Do the routers deliver the VIPs that this mux announces? BGP does not say which routes a router has refused, so the
// mux pings each VIP by way of its gateways. Any reply counts: its own, another mux's, or that of an anycast site.
//
// A VIP is undelivered when VIP_PROBES_DECISIVE pings are lost in a row. Since a network may filter pings, that needs
// one of these two signs in its family:
//
//   - Another VIP has answered in the same rounds. The one that answered last gets a control ping for that. A filter
//     may drop the pings of only some VIPs, so this one must have answered before, unless `are_pings_allowed`.
//   - A router says by ICMP that it cannot route such a VIP. Routers limit these errors, so one speaks for all.
//
// No VIP of a family is undelivered while one of them gets packets of clients, but no pings. A filter may keep
// all but members from private VIPs, so such a sign at a private VIP speaks only for the private ones.
//
// A round has up to VIP_PROBES_PER_ROUND pings: first for VIPs in doubt, then for new ones, then for some of those that
// do not answer, and then for all in turn.
// Memory: 32 bytes a VIP. Cost: five passes over them in a round.
// Pure: the caller steps every PATH_PROBES_STEP_US. Threads: the control thread.
#pragma once

#include "common/base/mono.h"
#include "common/model/routes/announce.h"
#include "mux/core/health/path_notes.h"
#include "mux/core/tables/vip_slots.h"

#define VIP_PROBES_ROUND_STEPS 10
#define VIP_PROBES_PER_STEP 24
#define VIP_PROBES_PER_ROUND 160
#define VIP_PROBES_CONTROLS 2 // of both families, in addition
#define VIP_PROBES_RETRIES 32 // of a round's pings, for VIPs that do not answer
#define VIP_PROBES_INTERVAL 3 // rounds between two pings of a VIP that is not in doubt, at least
#define VIP_PROBES_DECISIVE 6
#define VIP_PROBES_ERROR_ROUNDS 10 // for which a router's error holds

struct probed_vip {
	struct ip_addr addr;
	uint64_t n_packets; // of clients: only further ones show that the route works
	uint32_t round; // of the last ping; 0: it is new
	uint8_t n_lost; // in a row, up to VIP_PROBES_DECISIVE
	uint8_t n_counted; // losses in rounds in which another VIP answered
	uint8_t n_awaited; // further losses during which a router's error may still decide
	bool is_announced : 1;
	bool is_private : 1;
	bool awaits_reply : 1;
	bool has_replied : 1; // ever
	bool is_filtered : 1; // clients have reached it, and no ping since
};

struct vip_probes_config {
	struct optional_prefix subnets[2]; // the mux's addresses of IPv4 and IPv6; without one, the family is not probed
	uint64_t (*count_packets)(uint32_t slot, const void *user); // of clients; it never falls
	const void *user;
	bool are_pings_allowed; // the operator says that the network passes them to every VIP
};

struct probed_family {
	uint32_t control_slot; // of the VIP that answered last
	uint32_t unroutable_slot; // of the VIP in a router's last error
	uint32_t unroutable_until; // the round in which that error is too old
	bool has_reply; // in this round
	bool is_filtered; // one of its public VIPs is
	bool is_private_filtered;
};

struct vip_probes { // all 0 but for `config` at first
	struct vip_probes_config config;
	struct probed_family families[2];
	uint64_t n_sent;
	uint64_t n_lost;
	uint32_t round;
	uint32_t steps_left; // of the round
	struct mono_time round_began; // the stamp of its pings
	uint32_t n_planned;
	uint32_t n_taken;
	struct path_note planned[VIP_PROBES_PER_ROUND + VIP_PROBES_CONTROLS];
	uint32_t retry_cursor;
	uint32_t cursor;
	uint32_t n_slots; // that were ever used
	struct probed_vip vips[VIP_SLOTS_MAX];
};

// Sets the VIP to probe in a slot, and whether the mux announces it. `vip` is NULL unless the slot has a VIP that
// routers are to bring to the muxes.
void vip_probes_set(struct vip_probes *p, uint32_t slot, const struct ip_addr *vip, bool is_announced);

// Marks the slot's VIP as a private one. Call it after vip_probes_set.
void vip_probes_set_private(struct vip_probes *p, uint32_t slot, bool is_private);

// Writes the pings to send in this step, and returns their number. Losses count only while the mux `is_in_service`.
uint32_t vip_probes_step(struct vip_probes *p, bool is_in_service, struct mono_time now,
                         struct path_note ret_pings[VIP_PROBES_PER_STEP]);

// Records the reply to a ping, or a router's error about one.
void vip_probes_on_reply(struct vip_probes *p, const struct path_note *reply);

// Returns true if the routers do not deliver the slot's VIP, by the rules above. Accepts VIP_SLOT_NONE.
bool vip_probes_is_undelivered(const struct vip_probes *p, uint32_t slot);

// Returns true while the slot's VIP is being pinged, has never answered, and may yet turn out undelivered. Accepts
// VIP_SLOT_NONE.
bool vip_probes_is_testing(const struct vip_probes *p, uint32_t slot);

// Returns the number of undelivered VIPs, and lists the lowest `max` of them in ascending order.
uint32_t vip_probes_list(const struct vip_probes *p, struct ip_addr *ret_vips, uint32_t max);
