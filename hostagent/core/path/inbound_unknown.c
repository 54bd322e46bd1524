// A packet to a VIP whose flow nobody here knows: it begins one, belongs to another owner of its bucket, or is dropped.
#include "common/packet/martian.h"
#include "hostagent/core/chain/chain.h"
#include "hostagent/core/flows/rewrite.h"
#include "hostagent/core/path/chained.h"
#include "hostagent/core/path/fastpath_forward.h"
#include "hostagent/core/path/flows.h"
#include "hostagent/core/path/inbound.h"
#include "hostagent/core/path/moved.h"
#include "hostagent/core/path/move_wait.h"
#include "hostagent/core/path/mux_probe.h"
#include "hostagent/core/path/probe_path.h"
#include "hostagent/core/path/services.h"
#include "hostagent/core/path/whole.h"

// ---- One client port, two VIPs, one port of the VM ----

// The key and hash with which the VM's replies will find a new flow, and the client port that it is shown; 0: the client's own.
struct reply_side {
	struct flow_key key;
	uint64_t hash;
	be16 shown_port;
};

static void replace(struct agent *a, struct flow_entry *old)
{
	agent_flow_remove(a, old);
	counter_add(&a->counters.flows_replaced, 1);
}

// What the shown port depends on beside the client's own: the same for every process, so that an agent that has lost its table
// may well find it again.
static uint64_t service_word(const struct agent_packet *p)
{
	uint64_t vip = p->ip.is_ip6 ? hash_bytes(parsed_dst6(p->frame, &p->ip), IP6_ADDR_BYTES, 0) : p->ip.dst.value;
	return hash_mix64(vip ^ (uint64_t)p->ip.dst_port << 48);
}

// Another port on the same side of 1024, by which some services know who may ask (NFS, rsh): never 0, nor the port itself.
static be16 other_port(be16 port, uint64_t hash)
{
	uint32_t number = be16_to(port);
	uint32_t first = number < 1024 ? 1 : 1024;
	uint32_t n = number < 1024 ? 1023 : 65536 - 1024;
	uint32_t step = 1 + (uint32_t)(hash % (n - 1));
	return be16_from((uint16_t)(first + (number + n - first + step) % n));
}

// A port with which the VM has no flow of this client.
static bool find_shown_port(const struct agent *a, const struct agent_packet *p, struct reply_side *reply)
{
	const uint64_t service = service_word(p);
	struct reply_side other = *reply;
	for (uint32_t i = 0; i < SHOWN_PORT_TRIES; i++) {
		other.shown_port = other_port(p->ip.src_port, hash_mix64(service + i));
		other.key.ports = (reply->key.ports & 0xffff) | (uint32_t)other.shown_port << 16;
		other.hash = flow_table_hash(&a->flows, &other.key);
		if (flow_table_lookup(&a->flows, &other.key, other.hash) != NULL)
			continue;
		*reply = other;
		return true;
	}
	return false;
}

// Is there nothing behind it that the VM, or anybody else, would miss?
static bool is_forgotten(const struct flow_entry *old)
{
	enum flow_state state = flow_entry_state(old);
	return state == FLOW_RESET || state == FLOW_REFUSED || flow_entry_is_guess(old);
}

// The VM cannot tell two connections of one client address and port to one port of its own apart. An old one that is forgotten gives way;
// else the VM is shown another client port for the new one. Where that cannot be (what comes to the DIP itself is not rewritten, other
// protocols have no ports, all that were tried are taken), an old connection that is over gives way, and without connections the latest VIP
// speaks. Returns false when the old one stays.
COLD_PATH static bool make_way(struct agent *a, const struct agent_packet *p, struct reply_side *reply)
{
	struct flow_entry *old = flow_table_lookup(&a->flows, &reply->key, reply->hash);
	if (old == NULL)
		return true;
	enum flow_state state = flow_entry_state(old);
	bool has_ports = p->ip.protocol == IP_PROTO_TCP || p->ip.protocol == IP_PROTO_UDP;
	bool is_plain = addr_ref_equal(p->ip.dst, p->dip);
	if (is_forgotten(old)) {
		replace(a, old);
		return true;
	}
	if (has_ports && !is_plain && find_shown_port(a, p, reply)) {
		counter_add(&a->counters.client_ports_changed, 1);
		return true;
	}
	bool is_latest = !is_plain && flow_state_is_udp(state);
	if (!flow_state_is_over(state) && !is_latest)
		return false;
	replace(a, old);
	return true;
}

COLD_PATH static void note_adopted(struct agent *a, const struct flow_entry *flow)
{
	counter_add(&a->counters.flows_adopted, 1);
	if (agent_flow_is_over(flow)) // it began with a RST
		dip_flows_turn_over(&a->dip_flows, flow->dip, true);
}

struct flow_entry *inbound_open_flow(struct agent *a, const struct agent_packet *p, be16 dip_port, uint64_t reply_hash,
                                     enum drop_reason *ret_reason)
{
	struct flow_key reply = inbound_reply_key(p, dip_port);
	be16 shown_port = 0;
	if (probe_path_is_source(a, p->frame, &p->ip)) { // the VM's answers to probes would be taken for those of this flow
		*ret_reason = DROP_PROBE_NOT_LOCAL;
		return NULL;
	}
	bool is_taken = flow_table_lookup_usual(&a->flows, &reply, reply_hash) != NULL;
	if (__builtin_expect(is_taken || a->flows.n_shown_ports != 0, 0)) {
		struct reply_side side = { .key = reply, .hash = reply_hash };
		if (!make_way(a, p, &side)) {
			*ret_reason = DROP_FLOW_CONFLICT;
			return NULL;
		}
		reply_hash = side.hash;
		shown_port = side.shown_port;
	}
	*ret_reason = agent_flows_make_room(a, p->dip);
	if (__builtin_expect(*ret_reason != DROP_NONE, 0))
		return NULL;
	struct flow_tuple tuple = {
		.remote = p->ip.src,
		.vip = p->ip.dst,
		.dip = p->dip,
		.remote_port = p->ip.src_port,
		.vip_port = p->ip.dst_port,
		.dip_port = dip_port,
		.protocol = p->ip.protocol,
		.shown_port = shown_port,
		.remote6 = reply.remote6,
	};
	enum flow_state state = flow_state_first(tuple.protocol, FLOW_INBOUND, p->ip.tcp_flags);
	struct flow_entry *flow = flow_table_insert_hashed(&a->flows, &tuple, state, p->hash, reply_hash);
	if (flow == NULL) {
		*ret_reason = DROP_FLOW_TABLE_FULL;
		return NULL;
	}
	agent_flow_opened(a, flow);
	bool is_first = state == FLOW_UDP_IN || state == FLOW_SYN;
	if (__builtin_expect(!is_first, 0))
		note_adopted(a, flow);
	else
		counter_add(&a->counters.flows_created, 1);
	return flow;
}

bool inbound_find_other_endpoint(const struct agent *a, struct agent_packet *p)
{
	const uint8_t protocol = ip_protocol_of_endpoint(p->ip.protocol);
	const be16 port = agent_config_first_port(a->config, p->ip.dst, p->ip.dst_port, protocol);
	p->endpoint = agent_config_find_endpoint(a->config, p->ip.dst, port, protocol, p->dip);
	p->dip_port = p->ip.dst_port;
	return p->endpoint != NULL;
}

// To a port that the DIP has leased, but not from where the VM connected to: filtered (RFC 4787 section 5, RFC 5382 REQ-3).
static enum drop_reason reason_of_no_endpoint(const struct agent *a, const struct agent_packet *p)
{
	if (a->snat != NULL && snat_has_port(a->snat, p->ip.dst, p->ip.dst_port, p->dip))
		return DROP_SNAT_NO_FLOW;
	return packet_is_icmp(&p->ip) ? DROP_ICMP_UNKNOWN : DROP_ENCAP_NO_ENDPOINT;
}

// From the middle of a connection, and more than a RST: its flow would be adopted.
static bool is_adoption(const struct agent_packet *p)
{
	return p->ip.protocol == IP_PROTO_TCP && (p->ip.tcp_flags & TCP_RST) == 0 && !tcp_is_syn(p->ip.tcp_flags);
}

// Of an endpoint that is not known to have changed, unless a SYN asks: was the packet sent by a mux that knows of a change before this
// agent does? And of one for all protocols.
COLD_PATH static const struct endpoint_owners *present_owners(const struct agent *a, const struct parsed *ip)
{
	uint8_t protocol = ip_protocol_of_endpoint(ip->protocol);
	const struct endpoint_owners *owners = NULL;
	if (protocol == IP_PROTO_ANY)
		owners = agent_config_lookup_owners(a->config, ip->dst, 0, IP_PROTO_ANY);
	if (owners == NULL && !tcp_is_syn(ip->tcp_flags))
		owners = agent_config_find_present(a->config, ip->dst, ip->dst_port, protocol);
	return owners;
}

// A removed DIP has no endpoint here, but still gets the new flows of clients that affinity keeps with it.
COLD_PATH static void find_kept_endpoint(const struct agent *a, struct agent_packet *p,
                                         const struct endpoint_owners *owners)
{
	static const struct agent_endpoint removed = { .protocol = IP_PROTO_ANY, .keeps_clients = true };
	if (!chained_find_kept_port(a, p, owners))
		return;
	const struct flow_key key = inbound_reply_key(p, p->dip_port);
	p->endpoint = &removed;
	p->reply_hash = flow_table_hash(&a->flows, &key);
}

// Is a packet that may belong to another owner of its bucket this DIP's, or one's of this host (p->dip)? When all of them were
// asked, or when its endpoint's DIPs have not changed, no other host can know it; and it has come for a while (strays.h).
// False: it has its verdict.
COLD_PATH bool inbound_belongs_here(struct agent *a, struct agent_packet *p)
{
	if (is_adoption(p) && move_wait_drops(a, p, p->dip, MOVE_WAIT_EARLY))
		return false;
	const struct endpoint_owners *owners =
		agent_config_lookup_owners(a->config, p->ip.dst, p->ip.dst_port, p->ip.protocol);
	if (owners == NULL)
		owners = present_owners(a, &p->ip);
	if (owners != NULL && !chained_adopts(a, p, owners))
		return false;
	inbound_find_endpoint(a, p); // it may be another DIP's by now
	if (p->endpoint == NULL && owners != NULL)
		find_kept_endpoint(a, p, owners);
	if (p->endpoint == NULL || !is_adoption(p))
		return true;
	if (!strays_note(&a->strays, p->hash, a->now)) {
		verdict_drop(a, p, DROP_CHAIN_SKEW);
		return false;
	}
	if ((chained_mark(p) & be16_from(CHAIN_MARK)) != 0)
		counter_add(&a->counters.chain_adopted, 1);
	return true;
}

// A place that nothing comes from: no answer would get there, or it would go round (RFC 1812 section 5.3.7; a "land" packet has the
// very address and port that it goes to).
static bool has_bad_source(const struct agent_packet *p)
{
	bool is_same_port = p->ip.src_port == p->ip.dst_port;
	if (!p->ip.is_ip6)
		return ip4_is_martian(addr_ref_ip4(p->ip.src)) || (addr_ref_equal(p->ip.src, p->ip.dst) && is_same_port);
	const uint8_t *src = parsed_src6(p->frame, &p->ip);
	return ip6_is_martian(src) || (ip6_addr_equal(src, parsed_dst6(p->frame, &p->ip)) && is_same_port);
}

static void rewrite_without_flow(const struct agent *a, struct agent_packet *p, be16 dip_port)
{
	if (p->ip.is_ip6)
		nat6_rewrite_dst(p->frame, &p->ip, agent_addr6(a, p->dip), dip_port);
	else
		nat_rewrite_dst(p->frame, &p->ip, addr_ref_ip4(p->dip), dip_port);
}

APART static bool passes_walls(struct agent *a, struct agent_packet *p)
{
	const struct flow_tuple tuple = {
		.remote = p->ip.src,
		.vip = p->ip.dst,
		.dip = p->dip,
		.vip_port = p->ip.dst_port,
		.dip_port = p->dip_port,
		.protocol = p->ip.protocol,
		.remote6 = packet_remote6(p->frame, &p->ip, FLOW_INBOUND),
	};
	return walled_admits(a, p, &tuple, FLOW_INBOUND);
}

// What is not known must be for an endpoint that the DIP serves. A packet from the middle of a connection may be somebody else's;
// a SYN only where DIPs have changed. A RST makes no flow.
void inbound_deliver_unknown(struct agent *a, struct agent_packet *p)
{
	if (packet_may_be_message(a, p)) {
		if (fastpath_take_message(a, p))
			inbound_deliver_again(a, p);
		return;
	}
	if (__builtin_expect(mux_probe_is_one(p), 0)) {
		mux_probe_answer(a, p);
		return;
	}
	if (whole_any(a) && whole_deliver(a, p))
		return;
	if (__builtin_expect(!tcp_is_syn(p->ip.tcp_flags) || a->config->n_owners > 0, 0)) {
		if ((a->has_self_calls && self_call_deliver_known(a, p)) || !inbound_belongs_here(a, p))
			return;
	} else if (p->candidate != FLOW_NO_CANDIDATE) { // stage 2 expected to find the flow
		inbound_find_endpoint(a, p);
	}
	if (p->endpoint == NULL) {
		verdict_drop(a, p, reason_of_no_endpoint(a, p));
		return;
	}
	if (__builtin_expect(has_bad_source(p), 0)) {
		verdict_drop(a, p, DROP_BAD_SOURCE);
		return;
	}
	if (__builtin_expect(a->config->is_walled[p->port], 0) && !passes_walls(a, p))
		return;
	if (__builtin_expect(a->config->n_moves != 0, 0))
		moved_make_way(a, p);
	if (__builtin_expect(self_call_is_one(a, p), 0) && p->endpoint->protocol != IP_PROTO_ANY) {
		self_call_deliver(a, p);
		return;
	}
	be16 dip_port = p->dip_port;
	if ((p->ip.tcp_flags & TCP_RST) != 0) {
		rewrite_without_flow(a, p, dip_port);
		inbound_deliver_any(a, p, p->dip);
		return;
	}
	enum drop_reason reason = DROP_NONE;
	struct flow_entry *flow = inbound_open_flow(a, p, dip_port, p->reply_hash, &reason);
	if (flow == NULL && reason == DROP_FLOW_CONFLICT && tcp_is_syn(p->ip.tcp_flags)) {
		// The client's ports are all in use here. The VM answers a SYN in the middle of a connection by an acknowledgement (RFC 5961 section
		// 4), which a client that has lost the old connection answers by a RST: then the SYN that it repeats finds the port free.
		rewrite_without_flow(a, p, dip_port);
		inbound_deliver_any(a, p, p->dip);
		return;
	}
	if (flow == NULL) {
		verdict_drop(a, p, reason);
		return;
	}
	if (__builtin_expect(p->ip.src_port == FASTPATH_PORT, 0))
		fastpath_watch(a, flow);
	if (__builtin_expect(p->endpoint->keeps_clients, 0))
		client_flows_note(&a->flows, flow);
	rewrite_inbound_as(&a->flows, p->frame, &p->ip, flow, flow_entry_deltas(flow), p->ip.is_ip6);
	inbound_deliver_any(a, p, p->dip);
}
