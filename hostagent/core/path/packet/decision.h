// A decision says what is to happen to a packet and to the agent. Nothing has happened yet: commit changes the agent, and output the frame.
#pragma once

#include "common/packet/icmp.h"
#include "hostagent/core/chain/chain.h"
#include "hostagent/core/path/packet/addresses.h"
#include "hostagent/core/path/packet/frame.h"

enum action : uint8_t {
	ACTION_DROP, // without a reason: the packet was for the agent itself
	ACTION_TO_VM, // at `port`
	ACTION_TO_UPLINK, // to a gateway
	ACTION_TUNNEL, // to the DIP `next`, by `way`
	ACTION_ROUTE, // in a tunnel from `way` to the DIP `next_hop`, which is `next` if it is of this host
	ACTION_AGAIN, // through the stages once more, for the DIP `next`
	ACTION_HAND_OVER, // the same on `shard`, with `mark` and `names`
	ACTION_AS_IS, // to the edge with `verdict`: the frame is complete, or is to be held or cut
};

// The resolver that has decided. From BY_CHAIN on, a decision holds for a single packet, and not for a large frame.
enum resolver : uint8_t {
	BY_NONE,
	BY_FLOW,
	BY_WHOLE,
	BY_PLAIN,
	BY_ROUTE,
	BY_FRAGMENT,
	BY_MOVE,
	BY_OUTSIDE,
	BY_CHAIN,
	BY_SELF_CALL,
	BY_ENDPOINT,
	BY_ADOPTION,
	BY_SNAT,
	BY_MTU,
	BY_NETWORK,
};

enum flow_op : uint8_t {
	OP_NONE,
	OP_FOLLOW, // the packet belongs to the translated `flow`
	OP_TOUCH, // the same without Fastpath and pins
	OP_SEE, // only the flow's idle time restarts
	OP_REVIVE, // the walls allow the forbidden flow again
	OP_REFUSED, // the VM has refused a packet of the flow
	OP_REJECTED, // its firewall has, with another "unreachable" than that of a closed port
	OP_IDLE_RESET, // the VM has answered the query about an idle flow
	OP_ABORTED, // the segment belongs to a connection that a failover has closed
	OP_OPEN, // a flow begins with `tuple` and `state`; without room the packet is dropped
	OP_TRY_OPEN, // without room the packet goes on
	OP_OPEN_SNAT, // on a leased port; without one the packet is held or refused
};

enum rewrite : uint8_t {
	REWRITE_NONE,
	REWRITE_FLOW, // VIP:port to DIP:port or back, by `flow`, or by `tuple` if that is NULL. An as_is flow keeps the VIP
	REWRITE_ERROR, // the same of an ICMP error about `flow`
	REWRITE_ADDRESS, // the address alone, to `dip` or to `vip`
	REWRITE_SELF_CALL, // both addresses, by `tuple`
	REWRITE_QUOTED, // an ICMP error becomes the packet inside, to `tuple.dip_port`
	REWRITE_ENCAP, // an outer header to `next`, as a mux would have written it
	REWRITE_MOVED_AWAY,
	REWRITE_MOVED_HERE,
	REWRITE_RESET, // the packet becomes the answer to itself: a RST,
	REWRITE_PROHIBITED, // or an ICMP error,
	REWRITE_TOO_BIG, // with `mtu`
};

// The filter's task.
enum walls_check : uint8_t {
	WALLS_IN = 1, // may a remote begin the translated connection `tuple`?
	WALLS_OUT = 2, // may the VM?
	WALLS_TRACK = 4, // evaluate and track the packet as one to or from `dip` itself
	WALLS_ANSWER = 8, // the same, if it is an answer that a member may get from outside its network
};

// The counters of a packet that gets through.
enum traffic_class : uint8_t {
	COUNT_NOTHING,
	COUNT_PLAIN_IN,
	COUNT_PLAIN_OUT,
	COUNT_ROUTED_OUT,
	COUNT_ERROR,
	COUNT_CHAIN,
	COUNT_MOVED_AWAY,
	COUNT_MOVED_HERE,
	COUNT_SNAT_ANSWER,
	COUNT_INBOUND, // from here on, the packet is a VIP's and its MSS is clamped
	COUNT_OUTBOUND,
	COUNT_FASTPATH,
};

// The counter of a flow that begins.
enum opening : uint8_t {
	OPENS_UNCOUNTED,
	OPENS_BY_FILTER,
	OPENS_NEW,
	OPENS_ADOPTED,
	OPENS_BY_SERVICE,
	OPENS_SNAT,
	OPENS_TRACKED,
	OPENS_LOGGED, // only the connection log needs the flow
	OPENS_SELF_CALL,
	OPENS_OTHER_PORT,
};

// Rare things that happen beside the packet's way.
enum decision_note {
	// For commit.
	NOTE_OWN_MAC = 1 << 0, // the VM has used its MAC address
	NOTE_OTHER_MAC = 1 << 1,
	NOTE_STRAY = 1 << 2, // chain/strays.h, with `stray`
	NOTE_CHAIN_TOKEN = 1 << 3, // of `share`
	NOTE_MOVE = 1 << 4, // a packet of the move was forwarded
	NOTE_REFUSAL = 1 << 5, // the walls have refused `tuple`
	NOTE_STALE = 1 << 6, // the flow `stale` ends, whatever becomes of the packet
	NOTE_DISPLACED = 1 << 7, // so do the `displaced` flows
	NOTE_PASSING = 1 << 27, // `passing`
	NOTE_QUERY = 1 << 29, // a VM of this shard may have the connection (conntrack/recovery.h)
	NOTE_ANSWER = 1 << 30, // the VM's segment answers such a query
	NOTES_OF_COMMIT = ((1 << 8) - 1) | NOTE_PASSING | NOTE_QUERY | NOTE_ANSWER,
	// For output.
	NOTE_OFFER = 1 << 8, // the SYN-ACK leaves inside an offer of Fastpath
	NOTE_NEW_ID = 1 << 9, // the fragment gets the Identification `id`
	NOTE_KEEPALIVE = 1 << 10, // an empty segment goes in the packet's place
	// Only counted, as the last one is too (output/count.c).
	NOTE_REPLACED = 1 << 11,
	NOTE_LEFT_LOST = 1 << 12,
	NOTE_LEFT_SILENT = 1 << 13,
	NOTE_SPLIT = 1 << 14,
	NOTE_CHAIN_ADOPTED = 1 << 15,
	NOTE_SEARCH = 1 << 16,
	NOTE_SEARCH_LIMITED = 1 << 17,
	NOTE_KEPT_WITH_CLIENT = 1 << 18,
	NOTE_LATER_FRAGMENT = 1 << 19,
	NOTE_OUTSIDE = 1 << 20,
	NOTE_MSS_CLAMPED = 1 << 21,
	NOTE_FRAGMENTED = 1 << 22,
	NOTE_MTU_TOLD = 1 << 23,
	NOTE_LOCAL = 1 << 24, // between two VMs of this host
	NOTE_STAND_IN_SEARCH = 1 << 25,
	NOTE_ROUTED_IN = 1 << 26,
};

// What the owner of a bucket does about other backends (conntrack/passing.h).
enum passing_step : uint8_t {
	PASSING_NOTHING,
	PASSING_OFFER,
	PASSING_PASS, // the SYN goes to the candidate for good
	PASSING_FOLLOW, // a later packet of the passed flow `flow` does
	PASSING_UNANSWERED, // a repeated SYN stays, since the candidate is silent
	PASSING_WITHHELD, // a busy owner makes no offer
};

// A DIP of this shard that has had a part in the choice. Its meter gets `load`.
struct passing_side {
	struct addr_ref dip;
	struct backend_load load;
};

// The changes that a packet of an endpoint with candidates makes. PASSING_FOLLOW has only its step.
struct passing {
	enum passing_step step;
	uint8_t n_asked; // offers of this SYN so far
	bool is_returned; // a candidate has declined the SYN after it was passed
	struct addr_ref to; // the candidate that the SYN is sent to
	struct addr_ref heard; // the backend that has sent the SYN, or none
	struct addr_ref owner; // if it is of this shard, like the next one
	struct addr_ref taker;
	bool is_passed;
	uint8_t n_sides;
	struct passing_side sides[1 + OFFERS_ASKS]; // further ones replace the last
};

#define DECISION_DISPLACED_MAX 3 // both keys of a new flow, and the key that a VM sees of a call to itself

struct decision {
	enum action action;
	uint8_t reason; // enum drop_reason. With another action than ACTION_DROP, an answer goes in the packet's place
	enum resolver by;
	enum flow_op flow_op;
	enum rewrite rewrite;
	enum walls_check walls;
	enum traffic_class traffic;
	uint8_t n_displaced;
	uint32_t notes; // enum decision_note
	struct addr_ref dip; // the local DIP whose packet it is
	uint64_t hash; // chooses among gateways
	const struct flow_entry *flow;
	// The rest has a value only where a field above names it.
	uint16_t port;
	uint16_t mtu; // also of AGENT_CUT: the size of fragments, or 0
	uint16_t hold_slot;
	uint16_t mark; // of a tunnel
	enum agent_verdict verdict;
	enum packet_origin again;
	uint8_t state; // enum flow_state, maybe with FLOW_IS_SNAT
	enum opening opening;
	uint8_t shard;
	bool keeps_client; // the new flow's endpoint has affinity
	uint32_t id;
	struct addr_ref vip;
	struct addr_ref next;
	struct addr_ref way;
	const uint8_t *way6; // its 16 bytes, if it is of IPv6
	uint8_t next_hop[IP6_ADDR_BYTES]; // 4 or 16 bytes, of the family of `dip`
	struct chain_asked names; // they follow the packet in its tunnel
	uint64_t share;
	struct stray stray;
	struct flow_tuple tuple; // both sides of the translation
	uint64_t hashes[2]; // of its keys, by direction
	const struct agent_snat *policy; // of OP_OPEN_SNAT
	const struct flow_entry *stale;
	const struct flow_entry *displaced[DECISION_DISPLACED_MAX];
	struct passing passing;
};

// Initializes an empty decision for the packet.
static inline void decision_begin(struct decision *d, const struct packet *p)
{
	memset(d, 0, offsetof(struct decision, notes));
	d->notes = p->notes;
	d->dip = p->dip;
	d->hash = p->hash;
	d->flow = nullptr;
}

// Returns true if the decision opens a flow.
static inline bool decision_opens(const struct decision *d)
{
	return d->flow_op >= OP_OPEN;
}

// Returns the port of the VM that has d->dip.
static inline uint16_t decision_vm_port(const struct decision *d, const struct packet *p)
{
	return p->origin == FROM_VM ? p->port : d->port;
}

// Returns `flow`, or NULL if the decision ends that flow.
static inline const struct flow_entry *decision_spares(const struct decision *d, const struct flow_entry *flow)
{
	for (uint32_t i = 0; i < d->n_displaced; i++)
		if (d->displaced[i] == flow)
			return nullptr;
	return (d->notes & NOTE_STALE) != 0 && d->stale == flow ? nullptr : flow;
}

// Decides to drop the packet. Like the other decide_ functions with a result, it returns true, by which a resolver says
// that it has decided.
static inline bool decide_drop(struct decision *d, enum drop_reason reason)
{
	d->action = ACTION_DROP;
	d->reason = (uint8_t)reason;
	d->rewrite = REWRITE_NONE;
	d->traffic = COUNT_NOTHING;
	d->notes &= ~(uint32_t)NOTE_LOCAL;
	return true;
}

// Decides to return the frame to the edge as it is, with this verdict. Returns true.
static inline bool decide_as_is(struct decision *d, enum agent_verdict verdict)
{
	decide_drop(d, DROP_NONE);
	d->action = ACTION_AS_IS;
	d->verdict = (uint8_t)verdict;
	d->hold_slot = 0;
	d->mtu = 0;
	return true;
}

// Decides to deliver the packet to the VM at `port`. Returns true.
static inline bool decide_to_vm(struct decision *d, uint16_t port, enum rewrite rewrite, enum traffic_class traffic)
{
	d->action = ACTION_TO_VM;
	d->port = port;
	d->rewrite = (uint8_t)rewrite;
	d->traffic = (uint8_t)traffic;
	return true;
}

// Decides to take the packet through the stages once more, for this DIP and with this origin.
static inline void decide_again(struct decision *d, enum packet_origin origin, struct addr_ref dip)
{
	d->action = ACTION_AGAIN;
	d->again = (uint8_t)origin;
	d->next = dip;
}

// Decides to hand the packet over to another shard, which takes it through the stages for this DIP. Returns true.
static inline bool decide_hand_over(struct decision *d, uint32_t shard, enum packet_origin origin, struct addr_ref dip,
                                    uint16_t mark)
{
	decide_again(d, origin, dip);
	d->action = ACTION_HAND_OVER;
	d->shard = (uint8_t)shard;
	d->mark = mark;
	d->names.n = CHAIN_NO_NAMES;
	return true;
}

// Decides to encapsulate the packet for the tunnel destination `way`. For IPv6, `way6` has its 16 bytes.
static inline void decide_tunnel(struct decision *d, struct addr_ref way, const uint8_t *way6, uint16_t mark)
{
	d->action = ACTION_TUNNEL;
	d->way = way;
	d->way6 = way6;
	d->mark = mark;
	d->names.n = CHAIN_NO_NAMES;
}

// Decides to send the packet as it is through a tunnel from d->dip to another DIP of the same family, on this host or
// any other. Returns true.
// `next_hop` has 4 or 16 bytes. The caller has checked that the packet fits (docs/internals/routes.md).
static inline bool decide_route(const struct agent *a, struct decision *d, const uint8_t *next_hop)
{
	const bool is_ip6 = addr_ref_is_ip6(d->dip);
	memcpy(d->next_hop, next_hop, is_ip6 ? IP6_ADDR_BYTES : sizeof(be32));
	d->by = BY_ROUTE;
	d->action = ACTION_ROUTE;
	d->way = d->dip;
	d->next = is_ip6 ? agent_lookup_handle(a, next_hop) : arp_addr_ref(load32(next_hop));
	d->port = agent_config_lookup_dip(a->config, d->next);
	return true;
}

// Decides to tunnel a packet from a private VIP to a client behind a route, or to drop it if no route leads there. The
// tunnel's source is the VIP, too, so the next hop takes it like a member's own packet.
static inline void decide_route_of_client(const struct agent *a, struct decision *d, struct addr_ref vip,
                                          const uint8_t *client)
{
	const struct agent_route *route = network_route_of_client(a->config, d->dip, agent_addr_bytes(a, &vip), client);
	if (route == nullptr) {
		decide_drop(d, DROP_NO_ROUTE);
		return;
	}
	decide_route(a, d, route->via);
	d->way = vip;
	d->notes &= ~(uint32_t)NOTE_LOCAL;
}

// Decides to send a VM's packet to its destination: by a gateway, or to a VM of this host, which may need a pass of its
// own. Returns true.
// The machine's port carries only what its endpoints serve, so other packets reach the machine through the uplink.
static HOT_PATH bool decide_forward(const struct agent *a, const struct packet *p, struct decision *d,
                                    enum rewrite rewrite, enum traffic_class traffic)
{
	decide_to_vm(d, addr_ref_is_none(p->peer) ? AGENT_NO_PORT : agent_config_lookup_dip(a->config, p->peer), rewrite,
	             traffic);
	if (d->port == AGENT_NO_PORT || d->port == a->config->machine_port)
		d->action = ACTION_TO_UPLINK;
	else if (a->config->has_walls[d->port] || packet_enters_network(a, p, d->port) || rewrite != REWRITE_NONE ||
	         (p->kind == PACKET_FLOW && packet_is_to_local_service(a, p)))
		decide_again(d, FROM_NEIGHBOR, p->peer);
	else
		d->notes |= NOTE_LOCAL;
	return true;
}

// Decides that SNAT refuses a VM's packet. TCP gets a RST at once, and all else an ICMP error, which commit limits.
// Returns true.
static inline bool decide_refusal(const struct packet *p, struct decision *d, enum drop_reason reason)
{
	decide_drop(d, reason);
	d->by = BY_SNAT;
	if ((p->ip.tcp_flags & TCP_RST) != 0)
		return true;
	return decide_to_vm(d, p->port, p->ip.protocol == IP_PROTO_TCP ? REWRITE_RESET : REWRITE_PROHIBITED,
	                    COUNT_SNAT_ANSWER);
}

// Decides to drop a VM's packet that exceeds `mtu`, and to report that MTU to the VM, at most AGENT_ERROR_PPS times a
// second. Returns true.
static inline bool decide_too_big(const struct agent *a, const struct packet *p, struct decision *d, uint16_t mtu)
{
	d->by = BY_MTU;
	decide_drop(d, DROP_TOO_BIG);
	if (!icmp_may_answer(p->frame, &p->ip) || !token_bucket_has(&a->error_limit[p->port], a->now))
		return true;
	d->mtu = mtu;
	d->notes |= NOTE_MTU_TOLD;
	return decide_to_vm(d, p->port, REWRITE_TOO_BIG, COUNT_NOTHING);
}

// Decides to end the flow that lookup has found. `counter` is an enum decision_note, or 0.
static inline void decide_stale(struct decision *d, uint32_t counter)
{
	d->stale = d->flow;
	d->flow = nullptr;
	d->notes |= NOTE_STALE | counter;
}
