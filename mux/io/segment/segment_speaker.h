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

// ERR_NO_MEMORY, ERR_IO.
NODISCARD int segment_speaker_create(uv_loop_t *loop, const struct segment_speaker_parts *parts,
                                     struct segment_speaker **ret_speaker, struct error *err);
void segment_speaker_destroy(struct segment_speaker *s); // NULL is fine

// As segment_set_vip, claims_set_service and segment_commit.
void segment_speaker_set_vip(struct segment_speaker *s, uint32_t slot, const struct ip_addr *vip, bool is_new);
void segment_speaker_set_service(struct segment_speaker *s, uint32_t slot, struct vip_service service);
void segment_speaker_commit(struct segment_speaker *s);

void segment_speaker_set_state(struct segment_speaker *s, enum node_state state);
void segment_speaker_set_leader(struct segment_speaker *s, bool has_leader);

// Copies the moves that it keeps for a leader.
void segment_speaker_list_moves(const struct segment_speaker *s, struct announce_status *status);

// As roles_hand_over. The requester learns the result from the muxes' statuses.
void segment_speaker_hand_over(struct segment_speaker *s, const struct vip_move *request);

// Should a stopping mux wait until neighbors send their packets elsewhere? Not if it holds a VIP that stays at its
// holder, because behind a filter that VIP's connections pause until the mux is back.
bool segment_speaker_needs_drain(const struct segment_speaker *s);

// Those of IPv4 and IPv6, in this order.
const struct segment *segment_speaker_segments(const struct segment_speaker *s);
