#include "hostagent/core/path/local/fastpath.h"

#include "hostagent/core/path/fastpath/fastpath.h"
#include "hostagent/core/path/fastpath/messages.h"

// Is it to an address whose VM takes no offers, since it has no lease?
static bool takes_no_offers(const struct agent *a, const struct packet *p)
{
	return agent_is_outside(a, p->ip.dst) || whole_of_receiver(a, p) != nullptr;
}

static enum drop_reason read_message(const struct agent *a, const struct packet *p, struct fastpath_message *m)
{
	if (!fastpath_read(p->frame, &p->ip, m))
		return DROP_FASTPATH_MALFORMED;
	const struct cluster_key *key = cluster_keys_lookup(&a->config->keys, m->key_id);
	bool is_authentic =
		key != nullptr &&
		fastpath_is_authentic(p->frame, &p->ip, m->kind == FASTPATH_OFFER ? cluster_key_own_bytes(key) : key->bytes);
	return is_authentic ? DROP_NONE : DROP_FASTPATH_FORGED;
}

static struct flow_entry *flow_of_message(const struct agent *a, const struct packet *p,
                                          const struct fastpath_message *m)
{
	struct flow_key key = flow_key_make(p->ip.src, p->ip.dst, m->from_port, m->to_port, m->protocol, FLOW_INBOUND);
	key.remote6 = packet_remote6(p->frame, &p->ip, FLOW_INBOUND);
	struct flow_entry *flow = flow_table_lookup(&a->flows, &key, flow_table_hash(&a->flows, &key));
	return flow != nullptr && addr_ref_equal(flow->dip, p->dip) ? flow : nullptr;
}

// The packet that an offer brings: the SYN-ACK of the connection that it speaks of.
static bool read_syn_ack(const struct agent *a, const struct packet *p, const struct fastpath_message *m,
                         struct parsed *ret_ip)
{
	uint32_t end = (uint32_t)p->ip.l3_off + p->ip.l3_bytes;
	if (frame_parse(p->frame, end, fastpath_packet_off(&p->ip), p->ip.is_ip6, ret_ip) != DROP_NONE)
		return false;
	if (p->ip.is_ip6 && (!ip6_addr_equal(parsed_src6(p->frame, ret_ip), m->from.bytes) ||
	                     !ip6_addr_equal(parsed_dst6(p->frame, ret_ip), m->to.bytes)))
		return false;
	if (p->ip.is_ip6)
		parsed_handle_inbound(a, p->frame, ret_ip);
	return ret_ip->protocol == IP_PROTO_TCP && m->protocol == IP_PROTO_TCP && tcp_is_syn_ack(ret_ip->tcp_flags) &&
	       addr_ref_equal(ret_ip->src, p->ip.src) && addr_ref_equal(ret_ip->dst, p->ip.dst) &&
	       ret_ip->src_port == m->from_port && ret_ip->dst_port == m->to_port &&
	       ret_ip->l3_bytes == fastpath_packet_bytes(&p->ip);
}

// No mux has vouched for the offer, and nothing of it is believed. Its SYN-ACK is a packet like any other from that VIP.
static enum drop_reason decline(const struct agent *a, const struct packet *p, struct fastpath_message offer,
                                struct parsed *ret_syn_ack)
{
	if (fastpath_packet_bytes(&p->ip) == 0)
		return DROP_FASTPATH_MISDIRECTED;
	return read_syn_ack(a, p, &offer, ret_syn_ack) ? DROP_NONE : DROP_FASTPATH_MALFORMED;
}

static enum drop_reason take_message(struct agent *a, const struct packet *p, struct parsed *ret_syn_ack)
{
	struct fastpath_message m;
	if (takes_no_offers(a, p) && fastpath_read(p->frame, &p->ip, &m) && m.kind == FASTPATH_OFFER)
		return decline(a, p, fastpath_is_for_mux(p->frame, &p->ip) ? fastpath_from_mux(m) : m, ret_syn_ack);
	enum drop_reason reason = read_message(a, p, &m);
	if (reason != DROP_NONE)
		return reason;
	bool has_syn_ack = fastpath_packet_bytes(&p->ip) > 0;
	if (has_syn_ack && !read_syn_ack(a, p, &m, ret_syn_ack))
		return DROP_FASTPATH_MALFORMED;
	struct flow_entry *flow = flow_of_message(a, p, &m);
	if (flow != nullptr)
		return fastpath_on_message(a, flow, &m,
		                           has_syn_ack ? (const struct tcp_header *)(p->frame + ret_syn_ack->l4_off) : nullptr);
	if (m.kind == FASTPATH_ASK || m.kind == FASTPATH_ACCEPT)
		fastpath_answer(a, p->dip, &m, FASTPATH_REFUSE, 0);
	return DROP_FASTPATH_MISDIRECTED;
}

bool fastpath_take_message(struct agent *a, struct packet *p, struct decision *d)
{
	struct parsed syn_ack = {};
	const enum drop_reason reason = take_message(a, p, &syn_ack);
	if (reason != DROP_NONE || syn_ack.l3_bytes == 0)
		return decide_drop(d, reason);
	p->ip = syn_ack;
	p->kind = PACKET_FLOW;
	p->candidate = 0; // as good as any: the flow is looked up
	p->hash = d->hash = packet_hash(a, p);
	return false;
}
