// The tables of MAC forwarding (docs/internals/mac-forwarding.md). The filters and the control thread both map them.
// They last only as long as one program's filters, and no other version reads them.
#pragma once

#include "common/bpf/cache/records.h"

enum { MAC_WAYS = 2, MAC_PEER_SETS = 2048, MAC_PATH_SETS = 8192 };

// A probe is a copy of a client's packet with this TTL. So is the outer header of its echo and of the confirmation.
enum { MAC_PROBE_TTL = 1 };

// ---- Peers: only the control thread writes them ----

// A mux or a server on this machine's subnet. A mux's key comes from its MAC address. A server has one key for each of
// its addresses.
struct mac_peer {
	uint64_t key; // 0: the way is free
	uint64_t mac; // as in a frame, in the low 48 bits
	struct shared_addr addrs[2]; // IPv4, IPv6
};

struct mac_peer_set {
	struct mac_peer ways[MAC_WAYS];
};

RECORD_INLINE uint64_t mac_key_of_mux(uint64_t mac)
{
	return mac | 1ull << 62;
}

RECORD_INLINE uint64_t mac_key_of_server(const void *aligned_addr)
{
	const record_word *addr = aligned_addr;
	return cache_absorb(addr[0], addr[1] ^ addr[1] >> 32) | 1ull << 63;
}

RECORD_INLINE uint32_t mac_peer_set_of(uint64_t key)
{
	return (uint32_t)(key * 0x9e3779b97f4a7c15ull >> 40) % MAC_PEER_SETS;
}

// ---- Paths: only a mux's filters write them ----

enum {
	MAC_PROBE_MS = 1000, // between the probes of a path that works
	MAC_LARGE_PROBE_MS = 4000, // the same if only large frames could serve as probes
	MAC_ECHO_MS = 100, // the wait for an echo
	MAC_QUICK_PROBES = 10, // unanswered probes that follow each other after MAC_ECHO_MS
	MAC_RETRY_MS = 5000, // between further ones
	MAC_VALID_MS = 10000, // how long an echo holds
	MAC_CONFIRMED_MS = MAC_VALID_MS + 2000, // how long a confirmation holds
	MAC_IDLE_MS = 60000, // after which another path may take the place
};

// The packets of one VIP between this mux and one peer. An *outgoing* path leads to a server. An *incoming* one leads
// from another mux, past this one, to this machine's agent.
struct mac_path {
	uint64_t tag; // 0: the way is free
	uint32_t vip; // mac_hash_vip of an outgoing path; 0: it is an incoming one
	union {
		uint32_t probed_ms;
		uint32_t syn_ms; // of an incoming path: when a client on the peer's machine last sent a SYN here
	};
	uint32_t answered_ms; // the time of the last echo or confirmation; 0: there is none that holds
	uint32_t used_ms;
	uint32_t generation; // the summary's hop_generation when the kernel last routed a tunnel straight to the peer
	uint32_t n_unanswered; // probes since the last echo
};

struct mac_path_set {
	struct mac_path ways[MAC_WAYS];
};

static_assert(sizeof(struct mac_path_set) == 64, "a set fills one cache line");

RECORD_INLINE uint32_t mac_hash_vip(const uint64_t vip[2])
{
	return (uint32_t)cache_mix(cache_absorb(0, vip[0]), vip[1]) | 1;
}

// Converts a time of the kernel's CLOCK_MONOTONIC to the approximate milliseconds of a path. It never returns 0.
RECORD_INLINE uint32_t mac_path_ms(uint64_t ns)
{
	return (uint32_t)(ns >> 20) | 1;
}
