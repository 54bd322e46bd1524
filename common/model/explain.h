// What becomes of one packet, and why, as a mux or an agent says when it is asked (`anantactl explain`).
//
// The node takes the packet through its own path, on a copy of what that would change. A packet that goes on to another node is in the answer
// as it would leave, so that the next one can be asked about the same bytes.
#pragma once

#include <stdint.h>

#include "common/model/ip_addr.h"
#include "common/model/vip.h"

#define EXPLAIN_PACKET_BYTES 192 // IPv6 in IPv6 with TCP, and what agents write behind it
#define EXPLAIN_DIPS_MAX 64
#define EXPLAIN_WORD_BYTES 32

enum explain_verdict : uint8_t {
	EXPLAIN_DROPPED, // `reason` says why
	EXPLAIN_SENT, // to `to`, and `packet` is what is sent
	EXPLAIN_DELIVERED, // to the VM of `dip`
	EXPLAIN_ANSWERED, // by the node itself; `reason` says why, if it is a refusal
	EXPLAIN_HELD, // until the managers have leased ports
	EXPLAIN_OWN, // it is for the node itself
};

struct explain_packet {
	uint16_t n_packet; // bytes, from the IP header on; 0: there is none
	uint8_t packet[EXPLAIN_PACKET_BYTES];
};

struct explain_query {
	uint32_t role; // whom to ask: a mux, or a host's agent
	char name[NAME_BYTES]; // ""; any mux
	struct ip_addr src;
	struct ip_addr dst;
	struct ip_addr source; // with is_from_vm: the VIP that it sends from; unspecified: `src`
	uint16_t src_port;
	uint16_t dst_port;
	uint8_t protocol;
	bool is_first; // of TCP: a SYN; else a packet of a connection that is there
	bool is_from_vm; // to an agent: the VM of `src` sends it; else it comes from outside
	bool wants_shares; // to a mux: also how the endpoint's buckets are shared out
	struct explain_packet inner; // this one instead, as another node has sent it
};

struct explain_dip {
	struct ip_addr dip;
	uint32_t n_buckets; // 0: it is an owner of one
};

struct explain_answer {
	enum explain_verdict verdict;
	char reason[EXPLAIN_WORD_BYTES]; // as the counter drop_<reason> has it; "": none
	char state[EXPLAIN_WORD_BYTES]; // of a mux: "announcing"
	struct ip_addr from; // outer addresses of what is sent in a tunnel
	struct ip_addr to;
	struct ip_addr locator; // at which the fabric reaches `to`, if that is a member with one
	struct ip_addr dip; // whom it is for
	uint16_t dip_port;
	bool is_whole; // the DIP's VM has the whole VIP
	bool is_cached; // the kernel carries the flow, by the flow cache of a shared uplink
	// Of a mux:
	bool has_endpoint;
	bool is_leased; // the DIP has leased the port
	bool had_others; // the bucket had other owners before
	bool is_pinned; // to the DIP
	bool passed_pin; // there is a pin to a DIP that cannot answer
	bool is_overloaded;
	uint32_t bucket;
	uint32_t n_buckets; // 0: no bucket was asked
	struct ip_addr owner; // of the bucket now
	// Of an agent:
	char flow[EXPLAIN_WORD_BYTES]; // the state of the flow as it is; "": there is none
	bool begins; // a flow would begin with this packet
	bool is_direct; // the flow uses Fastpath
	uint32_t silent_s; // for so long no packet of the flow came
	char interface[NAME_BYTES]; // of the VM
	bool as_is; // the VM gets the packet with the VIP as its destination
	uint16_t shown_port; // that the VM sees in the place of the client's; 0: the client's own
	struct ip_addr vip; // which the VM's packets leave with; unspecified: with the DIP
	uint16_t vip_port;
	struct ip_addr next_hop; // the member to which a VM's packet is tunnelled; unspecified: none
	enum explain_verdict back; // the verdict on the VM's answer
	char back_reason[EXPLAIN_WORD_BYTES];
	struct explain_packet outer;
	// Of a mux the largest shares of the buckets, of an agent the owners of the bucket, the present one first:
	uint32_t n_dips;
	struct explain_dip dips[EXPLAIN_DIPS_MAX];
};
