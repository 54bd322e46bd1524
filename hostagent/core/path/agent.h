// The host agent's data plane: a little L3 switch with NAT between the uplink, the host's tap and the VMs of one host (docs/internals/agent.md).
//
// The usual packet takes the burst path (burst/burst.h). Every other one takes the stages of the scalar path (scalar/pipeline.h).
// This header is the edge's view of both. The headers that it includes declare the calls of the edge that concern one part alone.
//
// A new connection of a VM whose DIP is in a `snat` list leaves with a leased port of a VIP (snat.h); when there is none, its
// frame is held by the edge until the managers answered:
//
//   agent_outbound --AGENT_HOLD, hold_slot--> the edge keeps the frame as it is (at most SNAT_HOLD_PACKETS of a slot; beyond,
//                  the oldest goes: DROP_SNAT_HOLD_FULL)
//   agent_snat_next_ready gives the slot --> all its frames go through agent_outbound again, in order, with was_held
//   a frame waited SNAT_HOLD_US          --> it goes through agent_outbound again, with was_held and held_too_long
//
// A fragment whose datagram's first one has not come waits in the edge, too (conntrack/datagrams.h):
//
//   agent_inbound, agent_outbound --AGENT_HOLD_FRAGMENT, hold_slot--> the edge keeps the frame as it is, in the place of what it
//                  has in that slot, which is to be freed (and is counted)
//   after each burst, until there is none: agent_next_fragment gives a slot --> its frame through agent_release_fragment
//
// What is refused is turned, in place, into the answer for the VM (a RST, or ICMP), which may begin up to AGENT_HEADROOM
// bytes in front of the frame; so may what is sent to another host, whose outer header may be of the longer family, and what a message
// of Fastpath brings. So much room must be there in front of every frame, and behind it what its MTU leaves: names (chain.h), and
// answers of DHCP.
//
// A large frame is a TCP packet that stands for several: a VM's card leaves it to others to cut it (segmentation offload), or packets of a flow
// were merged. Its payload is to be sent in pieces of segment_bytes, each behind these headers. It passes whole where it can:
//
//   - It may lie in a chain of buffers. Its first AGENT_HEADERS_BYTES are in the first one, and nothing behind them is read or written here.
//     `len` is that of the whole frame, as it comes in with AGENT_LARGE added. It may begin earlier or later than it did; it ends where it ended.
//   - Its TCP checksum means nothing, neither when it comes nor when it leaves: whoever sends the frame, or the packets, writes it.
//   - An outer header in front of it has the length of the whole. Each packet needs its own.
//   - Counters, limits and MTUs are about the packets that it stands for.
//
//   agent_inbound, agent_outbound --AGENT_CUT, port--> unchanged (but for marks of ECN): the edge makes ordinary frames of it, which go through agent_outbound in its
//                  place; through agent_inbound when the port is AGENT_NO_PORT. (From agent_outbound, too: it is for a VM of this host, and has its
//                  outer header by now.) What is none, as it is no TCP, say, the edge drops. That is seldom: a flow that is not known.
//
// Both families go the same path (common/packet/addr_ref.h: 32 bits for an address of either). In the packets of IPv6, VIP and DIP are
// handles, and the remote is a hash, also where it has a handle.
//
// Pure: frames come in as bytes, verdicts come out, and the frames are rewritten in place. The edge receives, sends, and
// gives the time. A burst goes through three rounds (parse and prefetch the bucket; prefetch the flow; decide and
// rewrite), so that memory is waited for once and not per packet; the outcome is that of one packet after the other.
// Nothing here allocates, blocks or fails: a packet that cannot go its way is dropped and counted by reason.
// Threads: one worker owns a struct agent. `config` is borrowed: the worker sets it once a turn.
#pragma once

#include "hostagent/core/path/conntrack/datagrams.h"
#include "hostagent/core/path/conntrack/failover.h"
#include "hostagent/core/path/conntrack/pinning.h"
#include "hostagent/core/path/conntrack/review.h"
#include "hostagent/core/path/fastpath/fastpath.h"
#include "hostagent/core/path/ingress/steering.h"
#include "hostagent/core/path/local/nd.h"
#include "hostagent/core/path/local/vrrp.h"
#include "hostagent/core/path/local/own_frames.h"
#include "hostagent/core/path/packet/frame.h"
#include "hostagent/core/path/packet/handover.h"
#include "hostagent/core/path/state/state.h"

// gateways: of both families, at most NEIGHBOR_MAX of each. The flow table is initialised or attached by the caller, in agent->flows; agent->snat is
// set by the caller, too.
void agent_init(struct agent *a, const struct agent_settings *settings, const struct ip_addr *gateways,
                uint32_t n_gateways);

// Takes a table that was attached, with the flows in it. (One that is empty may as well be put into agent->flows.) The table's handles
// are the process's.
void agent_use_flows(struct agent *a, const struct flow_table *flows);

// How many load-balanced flows a local DIP has. Any thread.
uint32_t agent_dip_flows(const struct agent *a, struct addr_ref dip);

// The MTUs of the VMs' interfaces are these from now on, AGENT_PORTS_MAX of them; 0: not known, or there is none.
void agent_put_port_mtus(struct agent *a, const uint16_t *mtus);

// The time of the packets that follow.
void agent_set_now(struct agent *a, struct mono_time now);

// Frames from the uplink; n up to AGENT_BURST. Verdicts are in the packets.
void agent_inbound(struct agent *a, struct agent_packet *packets, uint32_t n);

// The same for frames from VM ports (packets[i].port).
void agent_outbound(struct agent *a, struct agent_packet *packets, uint32_t n);

// The two above call these twins if the CPU has AVX2. CMake compiles them from the same files (ananta_compile_twice).
void agent_inbound_avx2(struct agent *a, struct agent_packet *packets, uint32_t n);
void agent_outbound_avx2(struct agent *a, struct agent_packet *packets, uint32_t n);

// The same without the burst path (burst/burst.h): what tests compare it with.
void agent_inbound_scalar(struct agent *a, struct agent_packet *packets, uint32_t n);
void agent_outbound_scalar(struct agent *a, struct agent_packet *packets, uint32_t n);

// Frames from the tap: what the host's kernel sends. Those from the probe address go to a VM, the others as they are.
void agent_from_host(struct agent *a, struct agent_packet *packets, uint32_t n);

// ---- Several shards (docs/adr/023-shards.md) ----
//
// Each shard is an agent with the same configuration and the same open ports. It gets the frames of its own VMs, and those from the uplink that
// steering_find_shard gives it. AGENT_TO_VM may name a port of another shard, and the edge then carries the finished frame there.

// Takes the note out of a frame that another shard has handed over, and gives the frame MAC addresses again.
struct handover agent_unpack_handover(const struct agent *a, uint8_t *frame);

// Goes on with such frames. The verdicts are those of agent_inbound.
void agent_take_over(struct agent *a, struct agent_packet *packets, const struct handover *handovers, uint32_t n);

// ---- Fastpath (fastpath/fastpath.h) ----

// Writes the next message that is to be sent on the uplink into frame (AGENT_MESSAGE_BYTES); returns its bytes, 0: there is none. After each
// burst, until there is none, and sent before what the burst brought for VMs: a VM's answer must not overtake it.
// If *ret_shard is not NO_SHARD, the frame is handed over to that shard instead. An only shard may pass NULL.
uint32_t agent_next_message(struct agent *a, uint8_t *frame, uint32_t *ret_shard);

// ---- Pins: at the end of each turn ----

// How many datagrams are to be sent, one to each mux; 0: nothing to report. `wall_us` is the real time, which muxes compare with
// their own.
uint32_t agent_pins_begin(struct agent *a, uint64_t wall_us);

// Writes the i-th of them, to be sent on the uplink; returns its bytes, at most PIN_REPORTS_FRAME_BYTES; 0: there is no way to that mux.
uint32_t agent_pins_write(const struct agent *a, uint32_t i, uint8_t *frame);

// A share of the flow table's expiry, such that the whole table is seen every FLOW_SWEEP_US; counts what went. To be
// called at least every 100 ms or so with the time since the last call.
void agent_expire_flows(struct agent *a, struct mono_time now, uint64_t elapsed_us);

// Writes the next frame (AGENT_FRAME_BYTES_MAX) about a connection that was silent for too long (idle_resets.h) or has no flow (recovery.h). Its
// verdict, AGENT_TO_VM, AGENT_TO_UPLINK or AGENT_HAND_OVER, port and length are in *ret_packet. False: there is none. In each loop iteration.
bool agent_next_idle_frame(struct agent *a, uint8_t *frame, struct agent_packet *ret_packet);

// The next copy of a frame with the verdict AGENT_RELAY, written into VRRP_ROOM_BYTES. *cursor is 0 at first.
bool agent_next_copy(struct agent *a, const struct agent_packet *relayed, uint32_t *cursor, uint8_t *room,
                     struct agent_packet *ret_packet);

// The verdict of a fragment that waits no more (agent_next_fragment). `p` is as agent_inbound or agent_outbound left it.
void agent_release_fragment(struct agent *a, const struct agent_released *released, struct agent_packet *p);

// ---- SNAT, between packets; a->snat is not NULL ----

// What the control thread says.
void agent_snat_order(struct agent *a, const struct snat_order *order);

// The next thing that the control thread should know; false: nothing. Nothing is lost when it is not called: what matters is
// made from the state.
bool agent_snat_next_report(struct agent *a, struct snat_report *ret_report);

// The next slot whose held frames are to be submitted again; false: none. Each slot comes once for what happened until then.
bool agent_snat_next_ready(struct agent *a, uint16_t *ret_slot);

// What time brings: requests that nobody answered, windows that shrink, leases that are idle. To be called as
// agent_expire_flows, with the time since the last call; the work of a call is bounded.
void agent_snat_tend(struct agent *a, struct mono_time now, uint64_t elapsed_us);
