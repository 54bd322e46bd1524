// Frames that the agent begins itself. The own_next_ functions give a frame with its decision, for output.
#pragma once

#include "hostagent/core/direct_vips.h"
#include "hostagent/core/path/packet/decision.h"

#define AGENT_MESSAGE_BYTES (ETH_BYTES + ENCAP6_BYTES + FASTPATH_HEADERS_MAX)

// Builds the next queued Fastpath message and its decision. Returns false if there is none. After output, a message for
// the uplink begins at `room`, which has AGENT_MESSAGE_BYTES.
bool own_next_message(struct agent *a, uint8_t *room, struct agent_packet *ret_io, struct decision *ret_d);

// Builds the next query or RST about an idle flow (conntrack/idle_resets.h) or a lost one (conntrack/recovery.h), and
// its decision. `room` has AGENT_FRAME_BYTES_MAX. Returns false if there is none.
// *ret_is_for_filters says that the machine's filters may answer the frame.
bool own_next_idle_frame(struct agent *a, uint8_t *room, struct agent_packet *ret_io, struct decision *ret_d,
                         bool *ret_is_for_filters);

// Writes the frame that announces or probes a direct VIP, and returns its length. `frame` has AGENT_FRAME_BYTES_MAX.
uint32_t own_write_direct(struct agent *a, const struct direct_frame *what, uint8_t *frame);

// Writes a frame that announces the address on the segment, if the agent answers ARP or ND for it. `frame` has
// AGENT_FRAME_BYTES_MAX. Returns its length, or 0 if there is nothing to announce.
uint32_t moves_write_announcement(const struct agent *a, const struct ip_addr *addr, uint8_t *frame);

// Writes an empty tunnel packet as this host would forward it to `host`, to test the network before a move. `host` is
// of the family of the DIP's tunnel destination, and `frame` has AGENT_FRAME_BYTES_MAX. Returns the frame's length, or
// 0 if there is no next hop.
uint32_t moves_write_tunnel_probe(const struct agent *a, const struct dip_info *dip, const struct ip_addr *host,
                                  uint8_t *frame);
