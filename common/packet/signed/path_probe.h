// Probes of the path on which tenants' packets go: a mux sends them inside an outer header, as it sends those packets, and the host's agent
// answers straight, as it sends a VM's replies.
//
//   mux --> outer header to a DIP of the host, or to the host itself | IP | UDP | probe | zeros --> agent
//   mux <-------------------------------------------------------------- IP | UDP | answer <------- agent
//
//   0 magic "ANPP" | 4 version 1 | 5 kind | 6 key id | 8 cluster id | 16 stamp | 24 sender's address |
//   40 of an answer: where the next probe may go | 56 cookie | 60 load or flags | tag, 8 bytes
//
// What a probe and a message of pins (pin.h) have in common lies in the same place, so that the key id and the tag are read in the same way:
// addresses have 16 bytes, numbers are in network byte order. An answer repeats stamp and cookie. A probe is never shorter than its answer.
// Both packets have UDP port PATH_PORT for source and destination. The datagram may be longer than the message: zeros follow, which make a
// packet of full size of it and are not signed.
//
// A ping is an ICMP echo request with the identifier PATH_PORT and the same message, whose `next` is its destination.
// A mux sends it to a VIP by way of the routers. Its answer is the plain echo reply, which any receiver can give.
// Pure and bounded: nothing is read beyond the packet. Fuzz target: tests/fuzz/path_probe.
#pragma once

#include <stdint.h>

#include "common/packet/parse.h"
#include "common/packet/signed/pin.h"

#define PATH_PORT 7403
#define PATH_MAGIC 0x414e5050u // "ANPP"
#define PATH_MESSAGE_BYTES 72 // with the tag
#define PATH_PACKET_BYTES_MAX 1500 // of a probe of full size, without the outer header: what the Internet brings

#define PATH_ASKS_PINS 1u // a flag: the mux is new or was cut off, and wants the pins of stand-in flows
#define PATH_TESTS_DIP 2u // a flag: the mux has chosen this DIP itself, so the answer need not name another
#define PATH_ASKS_REPORTS 4u // a flag: the site is small, so the mux wants to hear what each server can serve
// A flag beside PATH_TESTS_DIP: does the host expect packets at `next`? If so, the answer's `next` is its own address.
#define PATH_ASKS_ROUTE 8u

enum path_probe_kind { PATH_PROBE = 1, PATH_ANSWER = 2, PATH_PING = 3 };

struct path_probe {
	enum path_probe_kind kind;
	uint16_t key_id;
	uint64_t cluster_id;
	uint64_t stamp_us; // of the mux's own clock, which nobody else reads; it never goes back
	struct pin_addr sender; // the source of the packet that it is in, whose family is that of the packet
	struct pin_addr next; // a DIP of the host, or its via, of the same family; all 0: it has none
	uint32_t cookie; // the mux's own
	union {
		uint32_t load; // of an answer: packets of tenants that the host has got from muxes, modulo 2^32
		uint32_t flags; // of a probe
	};
};

// Returns the length of a probe's IP packet without any padding.
static inline uint32_t path_probe_packet_bytes(bool is_ip6)
{
	return (is_ip6 ? IP6_BYTES : IP4_BYTES) + (uint32_t)sizeof(struct udp_header) + PATH_MESSAGE_BYTES;
}

// Writes a signed probe or answer from p->sender to `dst`, as an IP packet of `n_bytes`. `n_bytes` must be at least
// path_probe_packet_bytes.
void path_probe_write(const struct path_probe *p, const uint8_t key[SIPHASH_KEY_BYTES], const struct pin_addr *dst,
                      uint32_t n_bytes, uint8_t *packet);

// Returns true if the packet is UDP from and to PATH_PORT. The packet must not be a fragment.
static inline bool path_probe_has_port(const struct parsed *ip)
{
	return ip->dst_port == be16_from(PATH_PORT) && ip->src_port == be16_from(PATH_PORT) && ip->protocol == IP_PROTO_UDP;
}

// Reads a probe or an answer from a packet to PATH_PORT. Returns false if it is neither, or belongs to another cluster.
bool path_probe_read(const uint8_t *frame, const struct parsed *ip, uint64_t cluster_id, struct path_probe *ret_probe);

// Returns true if the packet's source has signed the message with this key. path_probe_read must have accepted the
// message.
bool path_probe_is_authentic(const uint8_t *frame, const struct parsed *ip, const uint8_t key[SIPHASH_KEY_BYTES]);

// Writes a signed ping from p->sender to p->next, as an IP packet of path_probe_packet_bytes.
void path_ping_write(const struct path_probe *p, const uint8_t key[SIPHASH_KEY_BYTES], uint8_t *packet);

// Reads the message of a ping or its reply from an ICMP packet, which must not be a fragment. Returns false if it is
// neither, belongs to another cluster, or names other addresses than the packet has.
bool path_ping_read(const uint8_t *frame, const struct parsed *ip, uint64_t cluster_id, struct path_probe *ret_probe);

// Returns true if p->sender has signed the ping's message with this key. `p` is the result of path_ping_read.
bool path_ping_is_authentic(const uint8_t *frame, const struct parsed *ip, const struct path_probe *p,
                            const uint8_t key[SIPHASH_KEY_BYTES]);
