// What a run counts: why connections broke, what must never be (docs/internals/simulator.md), and what happened.
#pragma once

#include <stdint.h>

#define CAUSES(X)                                                                            \
	X(RESET, "reset") /* the client got a RST for an established connection */               \
	X(SPLIT, "split_handshake") /* a RST before any answer, when two VMs had seen its SYN */ \
	X(WRONG_VM, "wrong_vm") /* another VM answered */                                        \
	X(TIMEOUT, "timeout") /* no progress for as long as the client has patience */           \
	X(VM_RESET, "vm_reset") /* the VM got a RST: someone told it that the client is gone */  \
	X(DAMAGED, "damaged") /* a packet arrived whose checksum or content is wrong */          \
	X(NOT_OPENED, "not_opened") /* no VM ever answered */

enum cause {
#define X(name, text) CAUSE_##name,
	CAUSES(X)
#undef X
		CAUSE_COUNT
};

#define VIOLATIONS(X)                                                                                                     \
	X(NO_LEASE, "snat_no_lease") /* a reply met a mux that announces, is not excused, and misdirected it */               \
	X(TWO_OWNERS, "snat_two_owners") /* a port was granted, given to a worker, or used while another has it */            \
	X(WRONG_VM, "snat_wrong_vm") /* a reply was delivered to a VM that did not open the connection */                     \
	X(PLAIN, "snat_plain") /* a packet of a VM left without a leased port of a VIP */                                     \
	X(QUARANTINE, "snat_quarantine") /* a range was granted again too early */                                            \
	X(CROWDED,                                                                                                            \
	  "crowded_out_late") /* a mux dropped a packet of one VIP for the flood of another, a second after its begin */      \
	X(UNANSWERED,                                                                                                         \
	  "unanswered") /* a SYN or a datagram had no answer although the VIP had healthy DIPs, from 3 s after an event on */ \
	X(FAILING, "failing_vm") /* a connection began at a VM whose probe had failed for 2 s, without a leader */            \
	X(TWO_WRITERS, "two_writers") /* with --ordered, two VMs of a VIP took data for over 2 s */                           \
	X(ORDER, "fastpath_order") /* a packet overtook one that was sent before it on the other way */                       \
	X(EXPLAINED,                                                                                                          \
	  "explained_wrongly") /* a packet went another way than a mux or an agent had said when it was asked */              \
	X(NETWORK, "crossed_networks") /* a VM got a packet of another network, or with a wrong address */                    \
	X(LOCATOR, "stale_locator_delivered") /* a packet reached another member */                                           \
	X(STUCK, "snat_stuck") /* something waits still, or differs from the managers' state, when all is quiet */            \
	X(OWN_ADDRESS, "own_address") /* with --filters: a reply left with the address of its server instead of the VIP */

enum violation {
#define X(name, text) VIOLATION_##name,
	VIOLATIONS(X)
#undef X
		VIOLATION_COUNT
};

#define VIOLATIONS_TRACED 20

struct sim_stats {
	uint64_t opened;
	uint64_t finished;
	uint64_t broken[CAUSE_COUNT];
	uint64_t broken_beyond_history; // of them: their VM is in no owner history any more
	uint64_t died_with_vm;
	uint64_t left_avoided_vm; // UDP flows that moved because their VM was out of reach, or failed its probe
	uint64_t stood_in; // connections that began at a stand-in
	uint64_t ports_reused; // by connections that followed a finished one
	uint64_t came_again; // clients that lost their VM, from the same port
	uint64_t packets; // that arrived somewhere
	uint64_t lost; // on links, and at machines that are down
	uint64_t moved;
	uint64_t detours; // packets that agents sent on, each once
	uint64_t detours_moved; // of them, of connections that moved
	uint64_t hops; // that these took
	uint64_t mux_drops;
	uint64_t agent_drops;
	uint64_t adopted;
	uint64_t chain_adopted;
	uint64_t offered;
	uint64_t passed;
	uint64_t offers_unanswered;
	uint64_t pins_sent;
	uint64_t pins_taken;
	uint64_t pin_hits;
	uint64_t pins_refused;
	uint64_t drops_skew; // packets that agents dropped because their views of the owners differed
	uint64_t generations; // VIP changes that were applied
	uint64_t owner_reports; // that were proposed
	uint64_t commands_refused;
	uint64_t mux_kills;
	uint64_t outbound; // connections of VMs that were opened
	uint64_t refused; // outbound connections that the agent refused for want of ports
	uint64_t cut; // outbound connections whose lease was revoked, and those of fenced VMs
	uint64_t snat_flows;
	uint64_t snat_held; // packets that waited for ports
	uint64_t snat_asked; // requests of agents, repeated ones too
	uint64_t leases_granted;
	uint64_t leases_returned;
	uint64_t leases_revoked;
	uint64_t fences;
	uint64_t
		snat_excused; // replies that met a mux that was fenced or out of the leader's reach, and did not know the lease
	uint64_t links_cut;
	uint64_t inner; // connections between VMs that were opened
	uint64_t inner_direct; // packets of them that came from host to host, or never left it
	uint64_t inner_by_mux;
	uint64_t inner_us; // that those took which finished, in sum
	uint64_t private_calls; // connections to private VIPs that were opened
	uint64_t located;
	uint64_t relayed;
	uint64_t stale_locators;
	uint64_t locator_steps;
	uint64_t fastpath_agreed;
	uint64_t fastpath_held;
	uint64_t fastpath_fallbacks;
	uint64_t fastpath_forged; // messages refused for their signature
	uint64_t fastpath_stale; // or for what they say
	uint64_t migrations;
	uint64_t moves_unanswered;
	uint64_t move_flows_refused;
	uint64_t flood; // packets of floods,
	uint64_t flood_let_in; // that muxes could do,
	uint64_t beside_flood; // to other VIPs meanwhile,
	uint64_t crowded_out; // and those that overloaded muxes dropped
	uint64_t explained; // packets about which muxes and agents were asked before they went
	uint64_t by_mac;
	uint64_t mux_carried; // these exist only with --filters, and report.c explains them
	uint64_t mux_handed_over;
	uint64_t agent_carried;
	uint64_t agent_handed_over;
	uint64_t carried_without_mux;
	uint64_t carried_without_agent;
	uint64_t detours_carried;
	uint64_t overtaken;
	uint64_t reports_fetched;
	uint64_t entries_emptied;
	uint64_t violations[VIOLATION_COUNT];
	uint64_t events;
};
