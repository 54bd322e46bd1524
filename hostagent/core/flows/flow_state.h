// The life of a flow as a NAT sees it: which packets moved it where, and how long it may be silent (RFC 5382, RFC 4787).
//
// The agent follows a connection, it does not police it: sequence numbers are the VM's business, but for that of its SYN-ACK, by
// which a handshake with this VM is told from one with another (flow_table.h). So a state only decides how long an idle flow is
// remembered, whether a new SYN may take its place, and whether the other side confirmed it.
//
//                 SYN in            SYN-ACK out            anything in
//   (no flow) ------------> SYN ----------------> SYN_ACK --------------> ESTABLISHED
//                                                                          |      |
//                                                                   FIN in |      | FIN out
//   (no flow) --not a SYN, from the client--> UNCONFIRMED_IN               v      v
//   (no flow) --not a SYN, from the VM------> UNCONFIRMED_OUT           FIN_IN  FIN_OUT
//             each -- the other side speaks --> ESTABLISHED                |      |
//                                                               FIN out    v      v    FIN in
//   SYN, SYN_ACK -- RST out --> REFUSED                                     CLOSED
//   any other but CLOSED -- RST out --> RESET
//   any but CLOSED -- RST in --> RESET_IN   (SYN, SYN_OUT: RESET, as nothing was said yet)
//   RESET_IN, RESET, REFUSED -- the VM goes on sending --> DISPUTED -- so does the other side --> ESTABLISHED
//   ESTABLISHED -- silent for too long, of a VIP that wants a RST then --> ASKED -- anybody speaks --> ESTABLISHED
//   CLOSED, RESET_IN, RESET, REFUSED -- SYN in --> a new flow (TIME_WAIT reuse, RFC 9293 section 3.6.1; RFC 5382 REQ-5)
//
// Anybody can forge a RST who knows addresses and ports; whether its sequence number is right only the VM can tell (RFC 5961
// section 3). So a RST that comes in ends nothing here: it is delivered, and the flow is remembered for a shorter time (RFC 7857
// section 2.2: four minutes), in which a VM that did not believe it goes on.
//
// A connection that the VM begins (SNAT), with a leased port of a VIP:
//
//                 SYN out               SYN-ACK in, or SYN in           anything out
//   (no flow) ------------> SYN_OUT ------------------------> SYN_ACK_IN ------------> ESTABLISHED, and on as above
//
//   CLOSED, RESET_IN, RESET -- SYN out --> a new flow, with another port
//
// UDP and the other protocols without connections, from a client: UDP_IN until the VM says something, then UDP.
//
// A look-up that a VM begins, with a leased port: UDP to a port of DNS, NTP and the like (flow_state_begun). It is a question and its answer,
// sometimes two of each by one socket, and its port must soon be free for another one: RFC 4787 REQ-5 a lets a NAT have shorter times that
// are specific to the application of a well-known port. What goes on for longer is a conversation, and is remembered like all other UDP:
//
//   (no flow) --out--> QUERY --in--> ANSWERED --out--> QUERY_AGAIN --out--> UDP
//                      | ^ out       | ^ in             | ^ in
//                      +-+           +-+                +-+
//   ANSWERED -- out, after a pause --> QUERY
//
// A client that keeps its port keeps its flow, also when nobody answers any more (unanswered.h says who thinks so, and when):
//
//   UDP --does the VM still answer?--> UDP_DOUBTED --no--> UDP_LOST --the client speaks--> (no flow), and its packet goes to another VM
//   UDP_DOUBTED, UDP_LOST -- the VM speaks --> UDP
//
// Pure functions of a small table; no state of its own.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/packet/addr_ref.h"
#include "common/packet/headers.h"

enum flow_state {
	FLOW_FREE = 0, // no flow: the entry of the table is unused
	FLOW_UDP, // and every other protocol without connections that are seen here
	FLOW_SYN,
	FLOW_SYN_ACK,
	FLOW_ESTABLISHED,
	FLOW_UNCONFIRMED_IN,
	FLOW_UNCONFIRMED_OUT,
	FLOW_FIN_IN,
	FLOW_FIN_OUT,
	FLOW_CLOSED,
	FLOW_RESET,
	FLOW_SYN_OUT,
	FLOW_SYN_ACK_IN,
	FLOW_ICMP, // an echo request of a VM, and its replies
	FLOW_REFUSED, // the VM would not have it
	FLOW_RESET_IN, // a RST came in, which the VM may have believed or not
	FLOW_DISPUTED, // ... and the VM sent something since
	FLOW_UDP_IN, // of UDP, and only the client has spoken
	FLOW_ASKED, // silent for too long: the VM was asked for its numbers (idle_resets.h)
	FLOW_QUERY, // of SNAT: the question of a look-up, and no answer yet
	FLOW_ANSWERED, // ... and its answer
	FLOW_QUERY_AGAIN, // ... and a second question of the same socket, answered or not
	FLOW_UDP_DOUBTED, // the VM used to answer: does it still?
	FLOW_UDP_LOST, // as far as is known, nobody answers there, or a passive backend may not
	FLOW_PINGED, // an echo request to a DIP with walls, and the VM's replies
	FLOW_FORBIDDEN, // TCP that the walls allow no longer. If it is translated, a failover has closed it
	FLOW_STATE_COUNT // the numbers are in saved tables: new ones go to the end
};

// FLOW_FORBIDDEN of protocols without connections. Flows without translation are never doubted, so the number is free.
#define FLOW_UDP_FORBIDDEN FLOW_UDP_DOUBTED

// Beside the state in an entry's byte: the flow was begun by the VM. If it is translated, it counts among those that use a leased port.
#define FLOW_IS_SNAT 0x80u
// Likewise: Fastpath has a state of it (fastpath.h), which lasts no longer than the process.
#define FLOW_HAS_FASTPATH 0x20u
// Only beside that: what its packets need of that state is in the entry (struct flow_entry).
#define FLOW_IS_PACKED 0x40u
#define FLOW_STATE_MASK 0x1fu

// Inbound: from the client to the VM. Reply: from the VM to the client.
enum flow_direction { FLOW_INBOUND = 0, FLOW_REPLY = 1 };

// Seconds of silence after which a flow is forgotten, by state.
//   UDP, UDP_*       300  RFC 4787 REQ-5 recommends five minutes, and demands two
//   SYN               30  the VM did not answer: nothing was promised to anybody
//   SYN_OUT, SYN_ACK*,
//   FIN_*,
//   UNCONFIRMED_*    240  RFC 5382 REQ-5: a transitory connection, at least four minutes
//   RESET_IN         240  RFC 7857 section 2.2; not of SNAT: as RESET (flow_table.c)
//   DISPUTED         240  RFC 7857 section 2.2
//   ESTABLISHED     7440  RFC 5382 REQ-5: at least 2 hours 4 minutes
//   CLOSED           120  twice the maximum segment lifetime, as the endpoints' TIME_WAIT
//   RESET, REFUSED    10  what is still on its way
//   ASKED             10  the VM does not answer
//   ICMP, PINGED      60  RFC 5508 REQ-2
//   FORBIDDEN       7440  as long as the connection would have been
//   QUERY             30  no resolver waits for longer; RFC 4787 REQ-5 a, as the next two
//   ANSWERED          10  for an answer that comes twice, and for that to a question of the same moment (A and AAAA)
//   QUERY_AGAIN       30  more than most keep-alives pause, should it become a conversation
uint32_t flow_state_timeout_s(enum flow_state state);

// What VIPs say otherwise: of their flows in ESTABLISHED, and of UDP. It makes the time of a look-up shorter, never longer. 0: nothing.
struct flow_idle {
	struct addr_ref vip;
	uint32_t tcp_s;
	uint32_t udp_s;
	bool wants_reset; // both ends of a connection that was established are to be told when it is forgotten
};

struct flow_idles {
	uint32_t n;
	struct flow_idle *list; // ascending by the number that `vip` is
};

// The same for a flow of this VIP. `idles` may be NULL.
uint32_t flow_idles_timeout_s(const struct flow_idles *idles, struct addr_ref vip, enum flow_state state);

// Does the VIP want it so?
bool flow_idles_want_reset(const struct flow_idles *idles, struct addr_ref vip);

// The state after a packet with these TCP flags went in that direction. UDP stays UDP, ICMP stays ICMP.
enum flow_state flow_state_after(enum flow_state state, enum flow_direction direction, uint8_t tcp_flags);

// The state of a flow that a VM begins: with a SYN, a UDP packet or an echo request, to this port.
enum flow_state flow_state_begun(uint8_t protocol, be16 remote_port);

#define FLOW_QUERY_STATES (1u << FLOW_QUERY | 1u << FLOW_ANSWERED | 1u << FLOW_QUERY_AGAIN)
static inline bool flow_state_is_query(enum flow_state state)
{
	return (FLOW_QUERY_STATES >> state & 1) != 0;
}

// Is it of UDP, or another protocol without connections?
static inline bool flow_state_is_udp(enum flow_state state)
{
	const uint32_t states = 1u << FLOW_UDP | 1u << FLOW_UDP_IN | 1u << FLOW_UDP_DOUBTED | 1u << FLOW_UDP_LOST;
	return ((states | FLOW_QUERY_STATES) >> state & 1) != 0;
}

// Does nobody lose an established connection when the flow is forgotten: was only one side heard since it began, or is it over?
// Such flows give way to others when there is no room (flow_table.h). RESET_IN is not among them: of SNAT it may go on.
#define FLOW_EVICTABLE_STATES                                                                                      \
	(1u << FLOW_UDP_IN | 1u << FLOW_SYN | 1u << FLOW_SYN_ACK | 1u << FLOW_UNCONFIRMED_IN |                         \
	 1u << FLOW_UNCONFIRMED_OUT | 1u << FLOW_SYN_OUT | 1u << FLOW_REFUSED | 1u << FLOW_RESET | 1u << FLOW_CLOSED | \
	 FLOW_QUERY_STATES | 1u << FLOW_UDP_LOST | 1u << FLOW_PINGED)

// May a SYN begin a new connection in the place of this one?
static inline bool flow_state_is_over(enum flow_state state)
{
	return state == FLOW_CLOSED || state == FLOW_RESET || state == FLOW_REFUSED || state == FLOW_RESET_IN ||
	       state == FLOW_FORBIDDEN;
}

// Can a flow of this IP protocol be in this enum flow_state?
bool flow_state_fits(uint32_t protocol, uint32_t state);

// "established"; never NULL.
const char *flow_state_name(enum flow_state state);

static inline bool tcp_is_syn_ack(uint8_t tcp_flags)
{
	return (tcp_flags & (TCP_SYN | TCP_ACK | TCP_RST)) == (TCP_SYN | TCP_ACK);
}

// The state of a flow that begins with this packet.
static inline enum flow_state flow_state_first(uint8_t protocol, enum flow_direction direction, uint8_t tcp_flags)
{
	if (protocol != IP_PROTO_TCP)
		return direction == FLOW_INBOUND ? FLOW_UDP_IN : FLOW_UDP;
	if (tcp_flags & TCP_RST)
		return FLOW_RESET;
	if (direction == FLOW_REPLY)
		return tcp_is_syn_ack(tcp_flags) ? FLOW_SYN_ACK : FLOW_UNCONFIRMED_OUT;
	return tcp_is_syn(tcp_flags) ? FLOW_SYN : FLOW_UNCONFIRMED_IN;
}
