// The packet path of a mux, top to bottom (mux_pipeline_one): parse, VIP lookup, bucket, DIP, IP-in-IP.
//
// A bucket that had other owners may hold flows that one of them still has: there a flow goes to the DIP that it is pinned to,
// and to the present owner when it is not. Pins come from hosts, in datagrams to the mux's own address, and end here.
// What comes for a port of a VIP that is no endpoint's goes to the DIP that has leased it: it replies to a connection which
// that DIP began. ICMP echo replies go by their identifier, ICMP errors to where the packets of the connection inside go.
// Pure: frames come in as bytes in memory, verdicts come out, the frames are rewritten in place. This is the scalar path, which handles
// every frame; mux/core/path/burst does the same to common ones, faster. pipeline.c is the path to endpoints;
// beside it lie those of leased ports (snat_path.h) and of histories (history_path.h), ICMP (vip_icmp.h) and the node's own (own_traffic.h).
// Fragments, which have no ports but in the first one, go where that goes (fragment_path.h); what is too long for the way to its
// DIP is answered or cut (oversized.h).
// A frame has at least MUX_HEADROOM_BYTES of writable headroom in front of `data`.
// Nothing is remembered of a packet but counters, the rates of answers, where the first fragment of a datagram went, and pins,
// without which all would still be right.
// Threads: a mux_worker belongs to one worker; tables are read only. Nothing allocates, locks or waits.
#pragma once

#include <stdint.h>

#include "common/base/token_shares.h"
#include "common/model/encap_sources.h"
#include "common/packet/icmp.h"
#include "common/packet/neighbor.h"
#include "common/packet/parse.h"
#include "mux/core/counters.h"
#include "mux/core/pins/pins.h"
#include "mux/core/tables/tables.h"

#define MUX_BURST_MAX 64
#define MUX_HEADROOM_BYTES ICMP6_ERROR_BYTES // in front of a frame, more than ENCAP6_BYTES
#define MUX_REFUSAL_RATE_PER_S 10000 // answers for a VIP's endpoints that refuse, and as many
#define MUX_REFUSALS_SAVED 1000 // in a burst
#define MUX_ECHO_RATE_PER_S 1000 // echo replies of a VIP, and as a burst
#define MUX_ERROR_RATE_PER_S 100 // ICMP errors, likewise

#define MUX_OWN_RATE_PER_S 5000 // packets of each class for the node's kernel, and as many
#define MUX_OWN_SAVED 500 // in a burst
#define MUX_MANAGER_RATE_PER_S 50000 // from managers, whose snapshots are large; a tenth of it in a burst
#define MUX_HELLO_RATE_PER_S 40000 // enough for LIMIT_MUXES in both families; a twentieth of it in a burst
#define MUX_PEERS_MAX 32

// Who sends to the node itself. Each class has a limit of its own, so a flood in one takes nothing from the others.
enum own_class {
	OWN_ADJACENT, // BGP and BFD with a TTL of 255, which nobody beyond the link can forge (RFC 5082)
	OWN_ROUTER, // other BGP and BFD from a router of the configuration
	OWN_LINK, // ARP and Neighbor Discovery
	OWN_MANAGER,
	OWN_HELLO, // of other muxes, for the control thread
	OWN_OTHER,
	OWN_CLASSES
};

struct own_peers {
	uint32_t n;
	struct ip_addr addrs[MUX_PEERS_MAX];
};

enum mux_verdict {
	MUX_DROP, // the reason is counted
	MUX_TO_UPLINK, // encapsulated, or an echo reply
	MUX_TO_TAP, // the node's own traffic, unchanged
	MUX_CONSUMED, // it was for the worker itself
	MUX_HELD, // a fragment that waits for its first one: see struct side_frames
};

struct mux_frame {
	uint8_t *data; // in: the frame; out: the frame to send, which may begin earlier
	uint32_t len; // bytes
	uint8_t verdict; // enum mux_verdict
	uint8_t reason; // enum drop_reason; DROP_NONE unless dropped
	uint16_t slot; // of MUX_HELD
};

enum mux_oversized {
	MUX_OVERSIZED_CUT, // the packet inside is fragmented, unless it forbids that
	MUX_OVERSIZED_DROP,
};

_Static_assert(sizeof(struct mux_frame) == 16, "four frames are a cache line");

// Outer sources that packets to hosts are spread over: see encap_sources.h.
struct encap_sources {
	uint32_t n4; // a power of two; 0: none
	uint32_t n6; // likewise
	struct {
		be32 addr;
		uint16_t delta; // by which the outer header's sum changes with this address and `ttl`
	} ip4[ENCAP_SOURCES_MAX];
	struct ip_addr ip6; // the first one: the others differ in the last bits
	uint8_t ttl;
};

// The instructions of the burst path (mux/core/path/burst/vectors.h).
enum mux_vectors {
	MUX_VECTORS_AVX2,
	MUX_VECTORS_AVX512,
	MUX_VECTORS_OFF, // all frames take the scalar path
};

struct mux_settings {
	struct mac mac; // of the uplink port; the tap has the same
	be32 address; // the node's own; 0: it has none of IPv4
	uint8_t address6[16]; // likewise of IPv6, where has_address6
	bool has_address6;
	const struct addr_handles *handles; // NULL: IPv4 only
	uint32_t mtu; // bytes of an IP packet that fit into a frame of the uplink
	enum mux_oversized oversized; // what becomes of packets without DF that do not fit with their outer header
	struct encap_sources encap_sources;
	enum mux_vectors vectors;
};

struct side_frames;
struct pin_ring;
struct path_notes;
struct segment_ring;

struct mux_worker {
	struct mux_settings settings;
	uint64_t mac48; // settings.mac as the low 48 bits of a word
	struct neighbor_table neighbors; // gateways of IPv4
	struct neighbor_table neighbors6;
	const struct mux_tables *tables; // of this turn
	struct token_shares echo_replies; // by VIP, as the next one and icmp_errors
	struct token_shares refusals;
	struct mono_time now; // of this burst
	uint64_t now_real_us; // likewise: for the stamps of pins
	struct pin_stamps *stamps; // the caller's: the last stamp of each host's pins and reports
	struct pins *pins; // the caller's; NULL: every flow goes to the present owner
	struct pin_ring *pin_ring; // the caller's: for the other workers; NULL: there are none
	struct mux_counters counters;
	struct vip_counters *vips; // the caller's memory
	struct side_frames *side; // the caller's; NULL: fragments are dropped, and nothing is cut
	struct token_shares icmp_errors;
	struct path_notes *path_answers; // the caller's: to the control thread; NULL: nobody asked
	struct path_notes *backend_reports; // likewise
	bool spreads_sources; // the agents know settings.encap_sources
	struct own_peers routers; // gateways and BGP peers
	struct own_peers managers;
	struct token_shares own_limits[OWN_CLASSES]; // by source
	struct segment_ring *segment_in; // the caller's: to the control thread; NULL: there are no segment VIPs
};

void mux_worker_init(struct mux_worker *w, const struct mux_settings *settings, struct vip_counters *vips,
                     struct mono_time now);

// tables NULL: no configuration is held yet; own traffic passes, the rest is dropped.
void mux_pipeline_one(struct mux_worker *w, const struct mux_tables *tables, struct mux_frame *frame);
