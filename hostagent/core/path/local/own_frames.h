// Frames that the agent begins itself. The first two give a frame with its decision, for output. False: there is none.
#pragma once

#include "hostagent/core/direct_vips.h"
#include "hostagent/core/path/packet/decision.h"

#define AGENT_MESSAGE_BYTES (ETH_BYTES + ENCAP6_BYTES + FASTPATH_HEADERS_MAX)

// A message of Fastpath. After output, one for the uplink begins at `room`, which has AGENT_MESSAGE_BYTES.
bool own_next_message(struct agent *a, uint8_t *room, struct agent_packet *ret_io, struct decision *ret_d);

// A question or a RST about an idle flow (conntrack/idle_resets.h), in AGENT_FRAME_BYTES_MAX.
bool own_next_idle_frame(struct agent *a, uint8_t *room, struct agent_packet *ret_io, struct decision *ret_d);

// Announces or probes a direct VIP. Into AGENT_FRAME_BYTES_MAX; returns its bytes.
uint32_t own_write_direct(struct agent *a, const struct direct_frame *what, uint8_t *frame);

// If the agent answers ARP or ND for the address: tells the segment that the address is here. Into AGENT_FRAME_BYTES_MAX; returns its bytes, 0: there is nothing to say.
uint32_t moves_write_announcement(const struct agent *a, const struct ip_addr *addr, uint8_t *frame);

// An empty packet as this host would forward it to `host`, which is of the family of the DIP's way. It tests the network before a move.
// Into AGENT_FRAME_BYTES_MAX; returns its bytes, 0: there is no next hop.
uint32_t moves_write_tunnel_probe(const struct agent *a, const struct dip_info *dip, const struct ip_addr *host,
                                  uint8_t *frame);
