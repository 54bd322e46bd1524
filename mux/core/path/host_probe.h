// Probes of the paths to hosts (common/packet/signed/path_probe.h) on the wire: written as tenants' packets are encapsulated, and their answers
// checked. What to probe, and what an answer means, is the control thread's (mux/core/health).
// Threads: the worker.
#pragma once

#include "common/packet/mtu.h"
#include "common/packet/signed/path_probe.h"
#include "mux/core/health/path_notes.h"
#include "mux/core/path/pipeline.h"

#define HOST_PROBE_FRAME_BYTES (ETH_BYTES + MTU_MAX) // a frame is never longer than the uplink's MTU allows

// Returns the length of a full-size probe with its outer header. It matches the longest packet from the Internet, or a
// whole jumbo frame.
uint32_t host_probe_full_bytes(uint32_t mtu, bool is_ip6);

// Writes the frame of a probe, a role notice or a ping, and returns its length. Returns 0 if the mux lacks an address,
// a gateway, a key or a configuration (`t` is NULL).
uint32_t host_probe_write(const struct mux_worker *w, const struct mux_tables *t, const struct path_note *probe,
                          uint8_t *frame);

// Verifies a host's answer to a probe, or its echo, and passes it to the control thread. `p` is the parsed frame, which is UDP from
// and to PATH_PORT. Returns DROP_NONE, or else DROP_PATH_PROBE_MALFORMED, DROP_PATH_PROBE_FORGED or
// DROP_PATH_PROBE_LIMITED.
enum drop_reason host_probe_take_answer(struct mux_worker *w, const struct mux_tables *t, const uint8_t *frame,
                                        const struct parsed *p);

// Consumes a router's ICMP error that a packet of this mux's tunnels is too big, and passes it to the control thread.
// Returns false for any other packet. `p` must not be a fragment.
bool host_probe_take_too_big(struct mux_worker *w, struct mux_frame *f, const struct parsed *p);
