// The muxes' pings to VIPs (mux/core/routes/vip_probes.h) on the wire. Whichever mux gets one answers it. It is no
// packet of the tenant, so it passes lists and limits, and shows in none of the VIP's counters, sources or captures.
// Threads: the worker.
#pragma once

#include "common/packet/signed/path_probe.h"
#include "mux/core/health/path_notes.h"
#include "mux/core/path/pipeline.h"

// Writes the frame of a signed ping to a VIP, and returns its length. Returns 0 if the mux lacks a gateway, a key or a
// configuration (`t` is NULL).
uint32_t vip_ping_write(const struct mux_worker *w, const struct mux_tables *t, const struct path_note *ping,
                        uint8_t *frame);

// Returns true if the frame is a ping that a mux of this cluster has signed, or the reply to one. `t` may be NULL.
bool vip_ping_is_ours(const struct mux_tables *t, const uint8_t *frame, uint32_t len);

// Returns true if the packet is as long as a mux's ping. This quick test rules out most pings of clients.
static inline bool vip_ping_has_our_length(const struct parsed *p)
{
	return p->l3_bytes == path_probe_packet_bytes(p->is_ip6);
}

// Turns a mux's signed ping into its reply, in place. Returns false for any other packet.
bool vip_ping_answer(const struct mux_tables *t, struct mux_frame *f, const struct parsed *p);

// Consumes a ping's reply, or an ICMP error about a ping, that has come to the mux's own address. It passes replies and
// routing errors to the control thread. Returns false for any other packet.
bool vip_ping_take_reply(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f, const struct parsed *p);
