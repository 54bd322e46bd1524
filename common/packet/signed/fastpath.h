// What agents say to each other about Fastpath: that the host of the other VM is known, and may be sent to straight.
//
//   IP { VIP of the sender's VM -> VIP of the other one } | UDP { port 0 -> the other VM's port of the flow } |
//   0 magic "ANFP" | 4 version 1 | 5 kind | 6 protocol of the flow | 7 zero | 8 key id | 10 the sender's port of the flow |
//   12 count | 16 echo | 20 where packets for the sender's VM are sent, 16 bytes: its DIP, or its via |
//   36 tag, 8 bytes | of an offer: maybe the packet that it brings
//
// UDP port 0 stands for "no port" (RFC 768): no flow has it, so a message is never taken for a VM's datagram, nor one for a message.
// Muxes steer a message as what it speaks of, by address and port of its destination, and know nothing of it.
//
// Numbers are in network byte order. The tag is SipHash-2-4 under the cluster's key of that id, over both VIPs, the port and all that
// follows: a message that is changed, or sent to somebody else, is none. It is fresh when it answers: `echo` is the last `count` that the
// other side said, and an offer that brings a SYN-ACK answers the SYN's sequence number (hostagent/core/path/fastpath/).
//
// Where hosts have keys of their own, the two messages that name a way need a mux's word (docs/adr/015-keys-of-hosts.md):
//
//   offer    goes to port 0, with the flow's port in `echo`, signed with the key of the sender's host. The mux checks the way, puts the
//            port back, turns `count` into a ticket for the lease holder's way, and signs with the key of the receiver's host
//   accept   echoes the ticket, which is good for that way only
// Pure and bounded: nothing is read beyond the packet. Fuzz target: tests/fuzz/fastpath.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/base/siphash.h"
#include "common/packet/drop.h"
#include "common/packet/parse.h"
#include "common/packet/signed/pin.h"

#define FASTPATH_BYTES 44 // of a message, without the packet that it brings
#define FASTPATH_PORT 0
#define FASTPATH_HEADERS_MAX (IP6_BYTES + 8 + FASTPATH_BYTES)

enum fastpath_kind {
	FASTPATH_OFFER = 1, // of who was connected to: "my VM is there"
	FASTPATH_ACCEPT, // of who connected: "and mine is there"
	FASTPATH_CONFIRM, // to either, and to a question: "I know this flow"
	FASTPATH_ASK, // "do you still?"
	FASTPATH_REFUSE, // "I do not"
};

struct fastpath_message {
	enum fastpath_kind kind;
	uint8_t protocol; // IP_PROTO_TCP or IP_PROTO_UDP
	uint16_t key_id;
	be16 from_port; // of the flow, as the next three
	be16 to_port;
	struct pin_addr from; // the sender's VIP
	struct pin_addr to;
	uint32_t count; // the sender's own: another one for each message
	uint32_t echo; // the receiver's count that is answered; 0: none is
	struct pin_addr way; // to the sender's VM: its DIP, or its via
};

// Writes IP header, UDP header and message in front of the `packet_bytes` that it brings, which lie at `end` already. Returns how many
// bytes there are in front, at most FASTPATH_HEADERS_MAX.
uint32_t fastpath_write(const struct fastpath_message *m, const uint8_t key[SIPHASH_KEY_BYTES], uint8_t *end,
                        uint32_t packet_bytes);

// Is this packet, which is not a fragment, a message, whoever sent it?
bool fastpath_is_message(const uint8_t *frame, const struct parsed *ip);

// Reads a message. False: it is malformed.
bool fastpath_read(const uint8_t *frame, const struct parsed *ip, struct fastpath_message *ret_message);

// Was it made with this key? Of a message that fastpath_read took. The time does not depend on where a tag is wrong.
bool fastpath_is_authentic(const uint8_t *frame, const struct parsed *ip, const uint8_t key[SIPHASH_KEY_BYTES]);

// The offer as a mux is to get it, and as it was.
static inline struct fastpath_message fastpath_to_mux(struct fastpath_message offer)
{
	offer.echo = be16_to(offer.to_port);
	offer.to_port = be16_from(FASTPATH_PORT);
	return offer;
}

static inline struct fastpath_message fastpath_from_mux(struct fastpath_message offer)
{
	offer.to_port = be16_from((uint16_t)offer.echo);
	offer.echo = 0;
	return offer;
}

static inline bool fastpath_is_for_mux(const uint8_t *frame, const struct parsed *ip)
{
	return ip->dst_port == be16_from(FASTPATH_PORT) && fastpath_is_message(frame, ip);
}

// What the receiver of an offer with this flow and count must echo when its own VM is at `way`; never 0. `key` is that of the offer's sender.
uint32_t fastpath_ticket(const struct fastpath_message *offer, const struct pin_addr *way,
                         const uint8_t key[SIPHASH_KEY_BYTES]);

// Replaces the message that fastpath_read took by one between the same VIPs. The IP header and the packet that it brings stay.
void fastpath_rewrite(uint8_t *frame, const struct parsed *ip, const struct fastpath_message *m,
                      const uint8_t key[SIPHASH_KEY_BYTES]);

// Where in the frame the packet begins that a message brings, and its bytes.
static inline uint32_t fastpath_packet_off(const struct parsed *ip)
{
	return ip->l4_off + (uint32_t)sizeof(struct udp_header) + FASTPATH_BYTES;
}

static inline uint32_t fastpath_packet_bytes(const struct parsed *ip)
{
	return (uint32_t)ip->l3_off + ip->l3_bytes - fastpath_packet_off(ip);
}
