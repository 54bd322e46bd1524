// The state of Fastpath. fastpath/fastpath.h describes the protocol.
//
// A flow is packed (FLOW_IS_PACKED) when a packet came direct, over IPv4, and nothing is open. Its tunnel destination,
// and since when its VM waits, are then in its entry, in the place of fields that can be computed anew. So its packets
// read two lines of memory, as those that go by muxes. Anything unusual unpacks it, until the next packet comes direct.
//
// Capacity: as many flows as the flow table; 32 bytes each, and 16 of IPv6, touched only by those that use it. Not persistent: after a restart flows go by
// muxes and are offered anew. At most FASTPATH_OFFER_PPS offers a second of a host, and of one VIP FASTPATH_VIP_PPS; beyond, connections
// begin without and are offered later. FASTPATH_VIPS VIPs are counted, those beyond together.
// Cost: an entry's flag tells who uses it, so that others do not pay.
// Threads: one worker; fastpath_read_vips and n_direct any.
#pragma once

#include <stdint.h>

#include "common/base/token_bucket.h"
#include "common/packet/signed/fastpath.h"
#include "hostagent/core/flows/flow_table.h"

#define FASTPATH_GAP_MS 5u // a queue that holds a packet for longer is a broken one; data centres count in microseconds
#define FASTPATH_STREAM_PACKETS \
	200u // without a gap between them: more than most that pause by themselves send at a time
#define FASTPATH_HOLD_PACKETS \
	512u // in FASTPATH_GAP_MS: 1.2 Gbit/s of large ones. A TCP stops earlier, for want of acknowledgements
#define FASTPATH_HELD_BYTES 8192u // of a large frame (agent.h) that count as a packet there: some buffers' worth
#define FASTPATH_TOO_FAST_MS 1000u
#define FASTPATH_TCP_TIMEOUT_MS \
	150u // data without an acknowledgement: less than the shortest retransmission timeout, 200 ms
#define FASTPATH_UDP_TIMEOUT_MS 500u
#define FASTPATH_UNANSWERED_MS 1000u // an offer, an acceptance: it was lost, or there is nobody
#define FASTPATH_FELL_BACK_MS 100u // after the last direct packet: what comes through muxes now was sent so on purpose
#define FASTPATH_DISTRUST_MS 10000u
#define FASTPATH_FAILURES 3u // one may be a message that was lost
#define FASTPATH_AGAIN_S 8u // a busy flow is offered so often
#define FASTPATH_OFFER_PPS 20000u
#define FASTPATH_VIP_PPS 5000u
#define FASTPATH_VIPS 1024u
#define FASTPATH_NOTES 256u // messages that wait to be sent, a power of two
#define FASTPATH_MARK 1u // in the place of the hop mark (chain.h): a direct packet

enum fastpath_state : uint8_t {
	FASTPATH_WATCHED, // its packets may be messages: UDP with port 0
	FASTPATH_SYN,
	FASTPATH_OFFERED,
	FASTPATH_ACCEPTED,
	FASTPATH_AGREED,
	FASTPATH_WAITING, // of one flow at most
	FASTPATH_DIRECT,
};

struct fastpath_flow { // of one that is packed waits_ms is in its entry, and heard_ms means nothing
	struct addr_ref
		way; // where packets for the other VM are sent: its DIP, or its via. Of IPv6 a tag, and the address is in `ways6`
	uint32_t sum; // of the outer header that goes there over IPv4 (struct encap_template)
	uint32_t config; // version of the configuration that allowed it, its lower bits
	uint32_t count; // what we said and wait to be answered; 0: nothing. In FASTPATH_SYN the SYN's sequence number
	uint32_t heard_ms; // when a packet came direct; 0: none did. Before AGREED: when this state began
	union {
		uint32_t sent_ms; // before DIRECT: when the flow's last packet went by the muxes; 0: none since the state began
		uint32_t waits_ms; // DIRECT: since when the VM's data waits for any packet from there; 0: it does not
	};
	enum fastpath_state state;
	bool is_here : 1; // the other VM is on this host
	bool is_located : 1; // this side has told the other one a locator
	union {
		bool is_asked; // DIRECT: a query is on its way
		uint8_t n_in_a_row; // AGREED: packets without a gap, up to FASTPATH_STREAM_PACKETS
	};
	bool is_other; // the tunnel destination is of IPv6, or on this host
	uint16_t most_bytes; // that fit the direct path with an outer header; 0 unless DIRECT
	uint16_t vip; // in `vips`
};

static_assert(sizeof(struct fastpath_flow) == 32, "two fill a cache line");

// What came direct to a VIP of this host.
struct fastpath_vip {
	struct addr_ref vip; // 0: all that found no place
	uint32_t reserved;
	uint64_t packets;
	uint64_t bytes;
};

// A message that is to be sent.
struct fastpath_note {
	struct fastpath_message message;
	uint64_t hash; // chooses among several gateways
	struct addr_ref way; // as of struct fastpath_flow; 0: by the muxes, to the VIP
	uint8_t way6[IP6_ADDR_BYTES];
};

// The flow whose packets wait for their gap.
struct fastpath_stream {
	bool is_possible; // the edge keeps them; false: a stream that never pauses stays with the muxes
	uint32_t n_held; // as FASTPATH_HOLD_PACKETS counts; 0: none does
	uint32_t flow; // index of its entry
	struct mono_time not_before; // the next one
};

// A remote that did not answer offers, or a tunnel destination that did not lead anywhere.
struct fastpath_distrust {
	struct addr_ref addr;
	uint32_t n_failed;
	struct mono_time until;
};

struct fastpath {
	uint32_t n_notes; // sent and to be sent, as the next one
	uint32_t n_sent;
	uint32_t now_ms; // it wraps after 49 days, so it serves only for the ages of a flow
	uint32_t last_count;
	uint64_t n_direct; // flows that are, and not over
	struct fastpath_stream stream;
	struct token_bucket offer_limit;
	struct token_bucket vip_limits[64]; // by hash
	struct fastpath_distrust distrusted[256]; // by hash
	struct fastpath_vip vips[FASTPATH_VIPS]; // [0]: all others
	struct fastpath_note notes[FASTPATH_NOTES];
	struct fastpath_flow *flows; // beside the entries of the flow table, as the next one
	uint8_t (*ways6)[IP6_ADDR_BYTES];
};

// Returns the index in `vips` at which the search for a VIP begins.
static inline uint32_t fastpath_vip_start(struct addr_ref vip)
{
	return vip.value * 0x9e3779b1u >> 22;
}

static_assert(FASTPATH_VIPS == 1u << (32 - 22), "any place");

// Returns the index in `vips` at which a VIP is counted, and assigns one for good if it has none. Returns 0 if none is
// left.
uint32_t fastpath_vip_place(struct fastpath *f, struct addr_ref vip);

// Allocates the Fastpath state for a flow table of this capacity. `seed` is random. Returns NULL if out of memory.
struct fastpath *fastpath_create(uint32_t capacity, uint64_t seed);
// Frees the Fastpath state, which may be NULL.
void fastpath_destroy(struct fastpath *f);

// Returns the counters of a VIP, which must have a place in `vips`.
static inline struct fastpath_vip *fastpath_vip_of(struct fastpath *f, struct addr_ref vip)
{
	uint32_t place = fastpath_vip_start(vip);
	while (__builtin_expect(!addr_ref_equal(f->vips[place].vip, vip), 0))
		place = (place + 1) % FASTPATH_VIPS;
	return &f->vips[place];
}

// Copies the counters of up to `max` VIPs to which packets came direct. Returns the number of such VIPs, which may
// exceed `max`.
uint32_t fastpath_read_vips(const struct fastpath *f, struct fastpath_vip *ret_vips, uint32_t max);
