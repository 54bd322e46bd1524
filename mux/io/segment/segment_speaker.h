// Runs the segments of both families (mux/core/segment/segment.h): their timer, their frames from and to the first worker, and their troubles.
//
//   vip-conflict         a machine that is no mux answers for a VIP
//   mld-failed           the kernel has not joined the solicited-node group of a VIP
//   interface-unusable   a pool names another interface than a dedicated uplink
//
// Without segment VIPs no timer runs, and the worker passes nothing on. Threads: the control thread.
#pragma once

#include <uv.h>

#include "common/io/node/node_config.h"
#include "common/io/node/node_troubles.h"
#include "common/bpf/loader/overlaps.h"
#include "common/bpf/loader/pool_links.h"
#include "mux/core/routes/announcement.h"
#include "mux/core/segment/segment.h"
#include "mux/dpdk/workers.h"

#define SEGMENT_CONFLICTS_SHOWN 8 // other troubles need room, too

struct segment_speaker;

struct segment_speaker_parts { // borrowed; they outlive the speaker
	const struct node_config *node;
	struct workers *workers;
	struct node_troubles *troubles;
	const struct store *store;
	const struct vip_slots *slots;
	const struct overlaps *overlaps; // NULL: the uplink is not shared
	const struct pool_links *links; // likewise
};

// Creates the speaker, with a segment for each address family. Fails with ERR_NO_MEMORY or ERR_IO.
NODISCARD int segment_speaker_create(uv_loop_t *loop, const struct segment_speaker_parts *parts,
                                     struct segment_speaker **ret_speaker, struct error *err);
// Detaches the speaker from the workers, and frees it. Accepts NULL.
void segment_speaker_destroy(struct segment_speaker *s);

// Sets a slot's VIP in both segments, as segment_set_vip does, and updates its IPv6 multicast groups.
void segment_speaker_set_vip(struct segment_speaker *s, uint32_t slot, const struct ip_addr *vip, bool is_new);
// Records in both segments how well the mux can serve the slot's VIP, as claims_set_service does.
void segment_speaker_set_service(struct segment_speaker *s, uint32_t slot, struct vip_service service);
// Ends a series of changes with segment_commit, and steps both segments.
void segment_speaker_commit(struct segment_speaker *s);

// Sets the mux's level in both elections from its state.
void segment_speaker_set_state(struct segment_speaker *s, enum node_state state);
void segment_speaker_set_leader(struct segment_speaker *s, bool has_leader);

// Copies the moves that the speaker keeps for a leader into the status.
void segment_speaker_list_moves(const struct segment_speaker *s, struct announce_status *status);

// Nominates the requested mux for a VIP, by roles_hand_over. The requester learns the result from the muxes'
// statuses.
void segment_speaker_hand_over(struct segment_speaker *s, const struct vip_move *request);

// Returns true if a stopping mux should wait until neighbors send their packets elsewhere. It should not if it holds a
// VIP that stays at its holder, because behind a filter that VIP's connections pause until the mux is back.
bool segment_speaker_needs_drain(const struct segment_speaker *s);

// Returns the array of the two segments: IPv4 first, then IPv6.
const struct segment *segment_speaker_segments(const struct segment_speaker *s);
