// The host agent's data plane: a little L3 switch with NAT between the uplink and the VMs of one host (docs/internals/agent.md).
//
//                    +----------------------- agent ------------------------+
//   uplink --------> | inbound.c:  decapsulate, VIP:p -> DIP:q, deliver      | --------> VM ports
//   uplink <-------- | (chained.c: flow unknown here: to who may know it)    |
//   uplink <-------- | outbound.c: check the VM, DIP:q -> VIP:p, to gateway  | <-------- VM ports
//   tap    <-------> | the host's own address: ARP, managers, BGP            |
//   tap    <-------> | probe_path.c: health probes                          | <-------> VM ports
//   uplink <-------> | mux_probe.c: muxes' probes of the path               |
//                    +-------------------------------------------------------+
//
// A new connection of a VM whose DIP is in a `snat` list leaves with a leased port of a VIP (snat.h); when there is none, its
// frame is held by the edge until the managers answered:
//
//   agent_outbound --AGENT_HOLD, hold_slot--> the edge keeps the frame as it is (at most SNAT_HOLD_PACKETS of a slot; beyond,
//                  the oldest goes: DROP_SNAT_HOLD_FULL)
//   agent_snat_next_ready gives the slot --> all its frames go through agent_outbound again, in order, with was_held
//   a frame waited SNAT_HOLD_US          --> it goes through agent_outbound again, with was_held and held_too_long
//
// A fragment whose datagram's first one has not come waits in the edge, too (fragmented.h; common/packet/fragments.h):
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
// gives the time. A burst goes through three stages (parse and prefetch the bucket; prefetch the flow; decide and
// rewrite), so that memory is waited for once and not per packet; the outcome is that of one packet after the other.
// Nothing here allocates, blocks or fails: a packet that cannot go its way is dropped and counted by reason.
// Threads: one worker owns a struct agent. `config` is borrowed: the worker sets it once a turn.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/base/token_shares.h"
#include "common/packet/encap.h"
#include "common/packet/fragments.h"
#include "common/packet/neighbor.h"
#include "common/packet/parse.h"
#include "hostagent/core/chain/pin_reports.h"
#include "hostagent/core/chain/strays.h"
#include "hostagent/core/config/config.h"
#include "hostagent/core/counters.h"
#include "hostagent/core/duplicates.h"
#include "hostagent/core/flows/dip_flows.h"
#include "hostagent/core/flows/flow_table.h"
#include "hostagent/core/path/fastpath.h"
#include "hostagent/core/path/idle_resets.h"
#include "hostagent/core/path/probed_routes.h"
#include "hostagent/core/path/review.h"
#include "hostagent/core/path/unanswered.h"
#include "hostagent/core/path/vm_macs.h"
#include "hostagent/core/probes/probe_ports.h"
#include "hostagent/core/services/client_flows.h"
#include "hostagent/core/services/refusers.h"
#include "hostagent/core/snat/snat.h"
#include "hostagent/core/walls/refusal_log.h"
#include "hostagent/core/walls/shaper.h"

#define AGENT_BURST 32
#define AGENT_HEADROOM 96

// In the length of a large frame as it comes in: it is longer than any then, and the burst path need not ask for it.
#define AGENT_LARGE (1u << 31)

// Ethernet, the longer outer header, and IPv4 and TCP with all options that fit.
#define AGENT_HEADERS_BYTES (ETH_BYTES + ENCAP6_BYTES + 60 + 60)

// Packets of unknown flows of a VIP that are sent on to other owners: some 1 % of what the worker can do, so that a flood of strays costs
// the network no more than that.
#define AGENT_CHAIN_PPS 20000u

// Packets of one VM to the probe address: some ten for each of as many probes a second as one DIP may reasonably have.
#define AGENT_PROBE_PPS 2000u

// ICMP errors about packets that were too big, from or for one VM (oversized.h): as many as a mux sends of a VIP.
#define AGENT_ERROR_PPS 100u

// Probes of muxes that are answered: LIMIT_MUXES that all ask every 100 ms have room in it.
#define AGENT_MUX_PROBE_PPS 5000u

// What every VM sees as its gateway, on every host, so that a VM that moves finds the same one. Locally administered;
// the rest spells "anant".
#define AGENT_GATEWAY_MAC                      \
	{                                          \
		{                                      \
			0x02, 0x61, 0x6e, 0x61, 0x6e, 0x74 \
		}                                      \
	}

enum agent_verdict {
	AGENT_DROP, // reason says why; counted already. DROP_NONE: it was for the agent itself
	AGENT_TO_UPLINK,
	AGENT_TO_TAP, // the host's own traffic, unchanged; or the answer to a probe
	AGENT_TO_VM, // port says which. From agent_outbound also: what it sent was refused (reason), this is the answer to it
	AGENT_HOLD_FRAGMENT, // unchanged, or with an outer header in front of it, in the place hold_slot, below AGENT_FRAGMENT_SLOTS
	AGENT_HOLD, // unchanged, to be submitted again when hold_slot is ready
	AGENT_HOLD_STREAM, // unchanged, to be submitted again, behind those before it, when agent_release_stream says so
	AGENT_CUT, // unchanged: the ordinary frames that a large one stands for, or its fragments by part_bytes, are to be submitted instead, as port says
};

// What waits for the flow lookup between the stages. From WAIT_FRAGMENT on: what is seldom.
enum agent_wait {
	WAIT_NOTHING, // the verdict is there
	WAIT_BURST, // what nearly all packets are (burst_path.h)
	WAIT_BURST6, // the same of IPv6
	WAIT_INBOUND, // an encapsulated packet to a VIP
	WAIT_INBOUND6, // the same of IPv6
	WAIT_PLAIN, // a plain packet to a DIP:port that an endpoint uses, or that the walls must see
	WAIT_REPLY, // a TCP or UDP packet of a VM, or an echo request
	WAIT_REPLY6, // the same of IPv6
	WAIT_FRAGMENT, // a piece of a packet that may be a flow's
	WAIT_ERROR, // an ICMP error about a packet that went through here
	WAIT_LARGE, // a large frame: any of the first ones
};

struct agent_packet {
	// In: the frame. Out: the frame to send; it begins later in the same buffer when an outer header was taken off.
	uint8_t *frame;
	uint32_t len; // of a large frame, in: with AGENT_LARGE
	bool was_held; // outbound, in: submitted again after AGENT_HOLD, AGENT_HOLD_STREAM
	bool held_too_long; // likewise, for SNAT_HOLD_US: no more holding
	uint16_t segment_bytes; // of a large frame: the payload of each packet, but for the last; 0: an ordinary frame
	uint16_t port; // outbound, in: the VM port it came from. Out, with AGENT_TO_VM: the one to send it to
	// Out: what is sent is longer than so many bytes of IP, and is to be cut into fragments that are not (common/packet/ip4_cut.h). 0, as it must
	// come in: it fits.
	uint16_t part_bytes;
	enum agent_verdict verdict;
	enum drop_reason reason;
	// Of AGENT_HOLD and AGENT_HOLD_FRAGMENT. Of what is sent: 1 + the lane of the shaper in which it must wait first; else 0, as it came in.
	uint16_t hold_slot;
	// Between the stages.
	be16 dip_port; // inbound, beside `endpoint`: the one that the packet is for
	enum agent_wait wait;
	struct parsed ip; // of the packet that is delivered: the inner one
	uint32_t candidate; // of the flow table's second stage
	uint64_t hash;
	struct addr_ref
		dip; // inbound: the DIP that the outer destination is (or is the via of), or the plain one; sent on: of whom
	struct addr_ref remote_handle; // outbound, of IPv6: the destination's; 0: it has none
	const struct agent_endpoint *endpoint; // inbound, of what will be a new flow; and the hash of its reply key
	union {
		uint64_t reply_hash;
		struct { // of a large frame, which begins none
			uint16_t n_packets; // that it stands for
			uint16_t header_bytes; // of each: IP and TCP
		};
	};
};

struct agent_settings {
	struct mac uplink_mac; // of the uplink port; the tap has the same
	be32 address; // the host's own; 0: it has none of IPv4
	uint8_t address6[IP6_ADDR_BYTES]; // likewise of IPv6; all 0: none
	uint8_t probe_address6[IP6_ADDR_BYTES]; // as probe_address
	be32 probe_address; // the host's own as well, and known to nobody but its VMs: what probes come from; 0: none
	uint16_t mtu; // of the uplink; 0: not known
	uint16_t mss; // what TCP handshakes are clamped to: what a way with the outer header carries, of IPv4 in IPv4
	uint32_t max_dip_flows; // that one DIP may have at a time; 0: as many as the table holds
	uint32_t max_dip_evictable; // and of them evictable ones (flow_state.h): beyond, its own oldest gives way
	bool
		proxy_arp; // answer ARP and ND on the uplink for local DIPs and vias (a shared segment without routes per host)
};

// DIPs whose VMs are gone, while some of their flows are still there (flows.h).
#define ENDING_DIPS_MAX 16u
struct ending_dips {
	uint32_t n;
	uint32_t at; // the entry that is looked at next
	struct addr_ref dips[ENDING_DIPS_MAX];
};

struct agent {
	struct agent_settings settings;
	const struct agent_config *config; // NULL: none has ever arrived
	struct flow_table flows;
	struct fastpath *fastpath; // borrowed, for as many flows as the table; NULL: all go through muxes
	struct neighbor_table neighbors; // the gateways of IPv4
	struct neighbor_table neighbors6; // and of IPv6
	struct agent_counters counters;
	struct snat *snat; // borrowed; NULL: no SNAT here, and packets that would need it are dropped
	// Of a copy that only says what would become of a packet (explain/agent_explain.h): the agent's flows. Its own SNAT flows do not count as begun or
	// ended. NULL of an agent itself.
	const struct flow_table *looks_at;
	struct agent_fragments
		*fragments; // borrowed; NULL: what is in fragments is dropped, unless it needs no translation
	struct mono_time now;
	struct token_shares chain_limit; // by VIP
	struct pin_reports pin_reports;
	struct token_bucket probe_limit[AGENT_PORTS_MAX];
	struct strays strays;
	struct dip_flows dip_flows;
	struct idle_resets idle_resets;
	struct unanswered unanswered;
	struct ending_dips ending;
	uint16_t advertise_cursor; // the VM port that is looked at next, for router advertisements
	struct mono_time advertise_at[AGENT_PORTS_MAX]; // when its next one is due
	struct token_bucket mux_probe_limit;
	bool port_is_open[AGENT_PORTS_MAX];
	bool port_was_open[AGENT_PORTS_MAX]; // since the process began, which opens one after the other
	uint16_t port_mtu[AGENT_PORTS_MAX]; // of the VM's interface; 0: not known
	uint16_t least_vm_mtu; // of those; UINT16_MAX: none is known
	uint16_t uplink_mtu; // likewise
	struct token_bucket error_limit[AGENT_PORTS_MAX];
	struct vm_macs vm_macs;
	struct duplicates duplicates;
	struct refusal_log *refusals; // borrowed, one for each VM port; NULL: refusals are counted by reason only
	struct flow_review review;
	bool has_self_calls; // a VM has had a flow to itself (services.h)
	struct refusers refusers;
	struct probe_ports probe_ports;
	uint32_t n_moved[AGENT_PORTS_MAX]; // moved_count
	struct probed_routes probed_routes;
	struct shaper shaper;
};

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

// Frames from VM ports (packets[i].port).
void agent_outbound(struct agent *a, struct agent_packet *packets, uint32_t n);

// The same without the burst path (burst_path.h): what tests compare it with.
void agent_inbound_scalar(struct agent *a, struct agent_packet *packets, uint32_t n);
void agent_outbound_scalar(struct agent *a, struct agent_packet *packets, uint32_t n);

// Frames from the tap: what the host's kernel sends. Those from the probe address go to a VM, the others as they are.
void agent_from_host(struct agent *a, struct agent_packet *packets, uint32_t n);

// ---- Fastpath (fastpath.h) ----

// Writes the next message that is to be sent on the uplink into frame (AGENT_MESSAGE_BYTES); returns its bytes, 0: there is none. After each
// burst, until there is none, and sent before what the burst brought for VMs: a VM's answer must not overtake it.
#define AGENT_MESSAGE_BYTES (ETH_BYTES + ENCAP6_BYTES + FASTPATH_HEADERS_MAX)
uint32_t agent_next_message(struct agent *a, uint8_t *frame);

// Is the wait over of the packets that have AGENT_HOLD_STREAM? All of them go through agent_outbound again, in order and with was_held, before any
// other. To be asked in each turn, before VM ports are looked at, each for one burst; and turns come without a sleep while any waits. An edge that
// does so sets fastpath->stream.is_possible, and has room for FASTPATH_HOLD_PACKETS.
bool agent_release_stream(struct agent *a);

// ---- Pins: at the end of each turn ----

// How many datagrams are to be sent, one to each mux; 0: nothing to report. `wall_us` is the real time, which muxes compare with
// their own.
uint32_t agent_pins_begin(struct agent *a, uint64_t wall_us);

// Writes the i-th of them, to be sent on the uplink; returns its bytes, at most PIN_REPORTS_FRAME_BYTES; 0: there is no way to that mux.
uint32_t agent_pins_write(const struct agent *a, uint32_t i, uint8_t *frame);

// A share of the flow table's expiry, such that the whole table is seen every FLOW_SWEEP_US; counts what went. To be
// called at least every 100 ms or so with the time since the last call.
#define FLOW_SWEEP_US 8000000u
void agent_expire_flows(struct agent *a, struct mono_time now, uint64_t elapsed_us);

// Ends flows that the present configuration forbids (review.h), a part of the table at a time and all within REVIEW_US. To be called in each
// turn, without a sleep while it returns true.
#define REVIEW_US 500000u
#define REVIEW_FLOWS_MIN 64u
bool agent_review_flows(struct agent *a);

// What the ends of connections are told that were silent for too long (idle_resets.h): writes the next frame (AGENT_FRAME_BYTES_MAX), whose
// verdict, AGENT_TO_VM or AGENT_TO_UPLINK, port and length are in *ret_packet. False: there is none. As often as agent_expire_flows.
bool agent_next_idle_frame(struct agent *a, uint8_t *frame, struct agent_packet *ret_packet);

// Router advertisements that VMs get unasked: writes the next one that is due (AGENT_FRAME_BYTES_MAX), for the VM port *ret_port, and
// returns its bytes; 0: none is. As often as agent_expire_flows, until it returns 0.
#define AGENT_ROUTER_LIFETIME_S 1800u
#define AGENT_ADVERTISE_US 300000000u // well within the lifetime, and less than the 600 s of RFC 4861 section 6.2.1
#define AGENT_FRAME_BYTES_MAX ND_FRAME_BYTES_MAX
uint32_t agent_next_advertisement(struct agent *a, uint8_t *frame, uint16_t *ret_port);

// ---- Fragments ----

#define AGENT_FRAGMENT_SLOTS (2 * FRAGMENT_SLOTS)

// Room for n_datagrams at a time (a power of two, FRAGMENT_WAYS or more) each way; 1120 bytes for each. NULL: no memory. The caller
// puts it into agent->fragments. `seed` is random.
struct agent_fragments *agent_fragments_create(uint32_t n_datagrams, uint64_t seed);
void agent_fragments_destroy(struct agent_fragments *f);

struct agent_released {
	uint16_t slot;
	enum drop_reason reason;
	uint64_t decision;
};

// The next fragment that waits no more; its slot is free from now on. False: there is none.
bool agent_next_fragment(struct agent *a, struct agent_released *ret_released);

// Its verdict; `p` is as agent_inbound or agent_outbound got it.
void agent_release_fragment(struct agent *a, const struct agent_released *released, struct agent_packet *p);

// What waited too long is released, to be dropped. As often as agent_expire_flows.
void agent_expire_fragments(struct agent *a, struct mono_time now);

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
