// The types that the filters share with the program that loads them.
#pragma once

#include <linux/types.h>

#include "common/bpf/cache/records.h"
#include "common/model/limits.h"
#include "common/model/shared_names.h"

struct shared_prefix {
	__u32 bits; // out of 128
	struct shared_addr addr;
};

struct shared_settings {
	__u32 role; // enum shared_role. No filter reads it: it shows other processes whose filters these are
	__u32 uplink; // interface indexes
	__u32 port_peer;
	__u32 machine_peer;
	__u32 n_cache_sets; // 0: there is no flow cache
	__u32 n_pin_sets; // only for a mux
	__u32 n_calm_per_s; // only for an agent: a port that gets more new datagram flows is a busy one
	__u32 uses_xdp; // only for a mux
	__u32 has_partial_checksums; // XDP may get packets whose sender has left the checksum to a NIC
	__u32 n_large_blocks; // the blocks in the large part of an agent's table of records
	__u64 record_seed;
	struct shared_addr own[2]; // IPv4, IPv6
	struct shared_addr hairpin[2]; // the source that the machine sees when it is its own client
	__u16 mac[3];
	__u32 link_secret; // only for a mux: see struct shared_link_tag
	__u32 xdp_flags; // no filter reads it: ananta_xdp is loaded with the flags of its hook
	__u32 is_dedicated; // only for a mux: it gets all frames of the uplink, and chooses the gateways itself
};

// The maps that are empty on most machines.
enum shared_optional_map {
	SHARED_ADDRESSES,
	SHARED_SOURCES,
	SHARED_NETWORKS,
	SHARED_ROUTES,
	SHARED_OVERLAPS,
	SHARED_OPTIONAL_MAPS
};

enum { SHARED_NEXT_HOPS = 4096 }; // the number of next hops that each CPU of a mux remembers

// The delivered packets that must enter the machine once more (common/bpf/loader/second_pass.h).
enum shared_second_pass { SECOND_PASS_NONE, SECOND_PASS_TUNNELS, SECOND_PASS_ALL };

struct shared_summary {
	__u8 is_filled[SHARED_OPTIONAL_MAPS];
	__u8 has_single_paths; // no next hop on the uplink depends on a packet's source
	__u16 hop_generation; // changes whenever a next hop may have changed
	__u32 mux_generation; // changes whenever the sources whose tunnels an agent takes may have changed
	__u32 second_pass; // enum shared_second_pass
	__u32 precedes_agent; // of a mux: an agent's filter runs next, and passes on what is marked MAY_RELAY
};

enum { SHARED_PORT_BINS = 1021 };

// What has happened at a port of the machine's address since the filters were loaded (hostagent/bpf/remaps.h).
enum shared_port_use { SHARED_PORT_UNUSED, SHARED_PORT_SERVED, SHARED_PORT_REMAPPED };

// The keys of hostagent/bpf/aliases.h are tuples with one of these in their protocol.
enum shared_alias_kind {
	ALIAS_CLIENT = 0x100, // the key has no local end, and the value is the destination of the client's last packet
	ALIAS_POD = 0x200, // the value is the delivered end
	ALIAS_DELIVERED = 0x300, // the value is the pod's end
};

struct shared_alias {
	struct shared_addr addr;
	__be16 port;
	__u16 has_seq;
	__be32 seq; // the sequence number of the client's last packet
	__u32 link; // the interface by which the pod's replies leave
};

enum { SHARED_OTHER_PROTOCOLS = 0, SHARED_NO_PORT = 65536 };

// The packets that a service of the machine still gets if it listens at an endpoint's port
// (common/model/routes/takeover.h).
enum shared_pass { SHARED_PASS_NOTHING, SHARED_PASS_NEW, SHARED_PASS_ALL };

struct shared_endpoint {
	__u8 protocol; // TCP, UDP, or SHARED_OTHER_PROTOCOLS with port 0
	__u8 pass; // enum shared_pass
	__u16 first_port;
	__u16 last_port;
};

// The ports and protocols that a VIP serves. The filters know them only for VIPs whose address the machine has, too.
struct shared_service {
	__u32 first_spare_port; // from here on, the VIP gets the ports for which the machine has no socket
	__u32 n_endpoints;
	struct shared_endpoint endpoints[LIMIT_ENDPOINTS_PER_VIP];
};

enum { SHARED_ROUTES_MAX = 1024 };

// How the remote addresses of a prefix are served. All 0: by the uplink, and the kernel's routes for it.
struct shared_route {
	__u32 arrival; // the interface on which the machine must get their packets
	__u16 arrival_mac[3];
	__u8 is_dead_end; // the machine's replies would pass no filter
	__u8 has_gateway; // otherwise the kernel looks for one on `exit`
	__u32 exit; // the interface by which a program sends to them
	struct shared_addr gateway;
};

// ---- The interfaces on which pools are announced (common/bpf/loader/pool_links.h) ----

enum { SHARED_LINKS_MAX = 32, SHARED_UPLINK_BIT = 1, SHARED_LINK_ROUTES_MAX = 8192 };

// One of these interfaces, other than the uplink.
struct shared_link {
	__u32 bit; // its bit in a set of links
	__be32 own; // the machine's IPv4 address there, or 0
	__u16 mac[3];
};

// ARP and ND frames of such a link pass the mux's only port with this tag in the place of a MAC address. The tag looks
// like an IPv6 group, which the worker accepts as a destination, and which no machine has as its source.
struct shared_link_tag {
	__u16 mark;
	__u32 index; // the interface's index plus link_secret, so that no neighbor on the uplink can forge it
} __attribute__((packed));

enum { SHARED_LINK_MARK = 0x3333 };

// Where a segment VIP is announced.
struct shared_placement {
	__u32 links; // a set, which includes those that are unusable now
	__u16 is_by_pool;
	__u8 is_routed; // the VIP is announced by BGP as well, so its packets may arrive anywhere
	__u8 stays_at_holder;
};

// The key of a route for the VIPs with this set of links. The empty set has the machine's own addresses on all of them.
struct shared_link_prefix {
	__u32 bits; // SHARED_LINKS_MAX more than those of the address
	__u32 links;
	struct shared_addr addr;
};

// The key of hostagent/bpf/own_calls.h.
struct shared_own_call {
	__be16 client_port; // both 0: the last call of the family, for packets without ports
	__be16 server_port;
	__u32 is_ip6;
};

// The SYNs from dead ends that have got no answer.
struct shared_unanswered {
	struct shared_addr client; // the source of the last such SYN
	__u32 n_syns;
};

// The frames that other machines have sent in the name of a member.
struct shared_impostors {
	__u16 mac[3]; // the source of the last such frame
	__u64 n_frames;
};
