#include "hostagent/core/path/fastpath_notes.h"

#include "common/base/check.h"
#include "common/packet/martian.h"
#include "hostagent/core/path/fastpath_forward.h"
#include "hostagent/core/path/whole.h"

// ---- Ways ----

bool fastpath_way_parse(const struct agent *a, const struct pin_addr *way, struct addr_ref *ret_way)
{
	if (pin_addr_is_ip4(way)) {
		*ret_way = addr_ref_of_ip4(pin_addr_to_ip4(way));
		return a->settings.address != 0 && !ip4_is_martian(addr_ref_ip4(*ret_way));
	}
	*ret_way = flow_table_addr_hash(&a->flows, way->bytes);
	return !ip6_is_unspecified(a->settings.address6) && !ip6_is_martian(way->bytes);
}

bool fastpath_way_is_here(const struct agent *a, struct addr_ref way, const uint8_t *way6)
{
	return agent_has_address(a, addr_ref_is_ip6(way) ? agent_lookup_handle(a, way6) : way);
}

// The whole address of what the tables know by 32 bits, but of a tag.
static struct pin_addr whole_addr(const struct agent *a, struct addr_ref addr)
{
	return addr_ref_is_ip6(addr) ? pin_addr_from_ip6(agent_addr6(a, addr)) : pin_addr_from_ip4(addr_ref_ip4(addr));
}

// 0: by the muxes, as it is.
static uint32_t outer_bytes(struct addr_ref way)
{
	if (addr_ref_is_none(way))
		return 0;
	return addr_ref_is_ip6(way) ? ENCAP6_BYTES : ENCAP_BYTES;
}

void fastpath_encapsulate(const struct agent *a, struct agent_packet *p, struct addr_ref way, const uint8_t *way6)
{
	uint8_t *packet = p->frame + p->ip.l3_off;
	uint8_t *outer = packet - outer_bytes(way);
	struct encap_template t;
	encap_template_init(&t, a->settings.address, addr_ref_ip4(way));
	if (addr_ref_is_ip6(way))
		encap_write_ip6(outer, a->settings.address6, way6, p->ip.l3_bytes, p->ip.is_ip6,
		                encap_begin_ip6(packet, p->ip.is_ip6, FASTPATH_MARK));
	else if (p->ip.is_ip6)
		encap_write_ip4_around_ip6(outer, &t, encap_begin_ip4(packet, true, p->ip.l3_bytes), FASTPATH_MARK);
	else
		encap_write_ip4(outer, &t, encap_begin_ip4(packet, false, p->ip.l3_bytes), FASTPATH_MARK);
	p->frame = outer - ETH_BYTES;
	p->len = ETH_BYTES + outer_bytes(way) + (uint32_t)p->ip.l3_bytes;
}

// ---- What is said ----

static struct fastpath_message message_of(const struct agent *a, const struct flow_entry *flow, enum fastpath_kind kind,
                                          uint32_t count)
{
	struct pin_addr remote = flow_entry_is_ip6(flow) ? pin_addr_from_ip6(flow_table_addrs(&a->flows, flow)->remote)
	                                                 : pin_addr_from_ip4(addr_ref_ip4(flow->remote));
	return (struct fastpath_message){
		.kind = kind,
		.protocol = flow_entry_protocol(flow),
		.key_id = a->config->keys.signing.id,
		.from_port = flow->vip_port,
		.to_port = flow->remote_port,
		.from = whole_addr(a, flow->vip),
		.to = remote,
		.count = count,
		.way = whole_addr(a, agent_config_way_to(a->config, flow->dip)),
	};
}

static void put_note(struct agent *a, const struct fastpath_note *note)
{
	struct fastpath *f = a->fastpath;
	if (f->n_notes - f->n_sent == FASTPATH_NOTES)
		counter_add(&a->counters.fastpath_limited, 1);
	else
		f->notes[f->n_notes++ % FASTPATH_NOTES] = *note;
}

// Those of a flow go the way of its packets, also where there are several gateways.
static uint64_t gateway_hash(const struct agent *a, const struct flow_entry *flow)
{
	struct flow_key key = flow_entry_key(&a->flows, flow, FLOW_REPLY);
	return flow_table_hash(&a->flows, &key);
}

void fastpath_say(struct agent *a, const struct flow_entry *flow, enum fastpath_kind kind, uint32_t count)
{
	const struct fastpath_flow *d = fastpath_flow_of(a, flow);
	struct fastpath_note note = { .message = message_of(a, flow, kind, count), .hash = gateway_hash(a, flow) };
	if (kind != FASTPATH_OFFER) {
		note.way = d->way;
		memcpy(note.way6, a->fastpath->ways6[d - a->fastpath->flows], IP6_ADDR_BYTES);
	}
	put_note(a, &note);
}

void fastpath_answer(struct agent *a, struct addr_ref dip, const struct fastpath_message *m, enum fastpath_kind kind,
                     uint32_t count)
{
	struct fastpath_note note = { .message = { .kind = kind,
		                                       .protocol = m->protocol,
		                                       .key_id = a->config->keys.signing.id,
		                                       .from_port = m->to_port,
		                                       .to_port = m->from_port,
		                                       .from = m->to,
		                                       .to = m->from,
		                                       .count = count,
		                                       .echo = m->count,
		                                       .way = whole_addr(a, agent_config_way_to(a->config, dip)) } };
	if (note.message.key_id == 0 || !fastpath_way_parse(a, &m->way, &note.way))
		return;
	memcpy(note.way6, m->way.bytes, IP6_ADDR_BYTES);
	struct flow_key key = flow_key_make(dip, ADDR_REF_NONE, m->to_port, m->from_port, m->protocol, FLOW_REPLY);
	note.hash = flow_table_hash(&a->flows, &key);
	put_note(a, &note);
}

// As fastpath_write. Under a key of this host's own, an offer goes to the mux, which passes it on.
static uint32_t write_signed(const struct agent *a, const struct fastpath_message *m, uint8_t *end,
                             uint32_t packet_bytes)
{
	const struct cluster_key *key = &a->config->keys.signing;
	if (m->kind != FASTPATH_OFFER || !key->node.is_set)
		return fastpath_write(m, key->bytes, end, packet_bytes);
	const struct fastpath_message for_mux = fastpath_to_mux(*m);
	return fastpath_write(&for_mux, key->node.bytes, end, packet_bytes);
}

void fastpath_offer_with(struct agent *a, struct agent_packet *p, const struct flow_entry *flow, uint32_t count)
{
	struct fastpath_message m = message_of(a, flow, FASTPATH_OFFER, count);
	uint32_t n_front = write_signed(a, &m, p->frame + p->ip.l3_off, p->ip.l3_bytes);
	p->frame -= n_front;
	p->len = p->ip.l3_off + n_front + (uint32_t)p->ip.l3_bytes;
	p->ip.l3_off = (uint16_t)(p->ip.l3_off + n_front);
	p->ip.l4_off = (uint16_t)(p->ip.l4_off + n_front);
}

// Returns the frame's length; 0: there is no way.
static uint32_t write_note(struct agent *a, const struct fastpath_note *note, uint8_t *frame, struct agent_packet *p)
{
	const struct fastpath_message *m = &note->message;
	bool is_ip6 = !pin_addr_is_ip4(&m->to);
	uint32_t n_message = (is_ip6 ? IP6_BYTES : IP4_BYTES) + (uint32_t)sizeof(struct udp_header) + FASTPATH_BYTES;
	uint8_t *packet = frame + ETH_BYTES + outer_bytes(note->way);
	uint32_t n_written = write_signed(a, m, packet + n_message, 0);
	CHECK(n_written == n_message);
	*p = (struct agent_packet){ .frame = packet - ETH_BYTES, .len = ETH_BYTES + n_message };
	p->ip = (struct parsed){ .l3_off = ETH_BYTES, .l3_bytes = (uint16_t)n_message, .is_ip6 = is_ip6 };
	if (!addr_ref_is_none(note->way))
		fastpath_encapsulate(a, p, note->way, note->way6);
	verdict_to_gateway(a, p, note->hash, addr_ref_is_none(note->way) ? is_ip6 : addr_ref_is_ip6(note->way));
	return p->verdict == AGENT_TO_UPLINK ? p->len : 0;
}

uint32_t agent_next_message(struct agent *a, uint8_t *frame)
{
	struct fastpath *f = a->fastpath;
	while (f != NULL && f->n_sent != f->n_notes) {
		struct fastpath_note note = f->notes[f->n_sent++ % FASTPATH_NOTES];
		struct agent_packet p;
		bool is_here = !addr_ref_is_none(note.way) && fastpath_way_is_here(a, note.way, note.way6);
		if (a->config == NULL || a->config->keys.signing.id != note.message.key_id)
			continue; // as good as lost
		uint32_t n = write_note(a, &note, frame, &p);
		if (n > 0 && !is_here) {
			counter_add(&a->counters.fastpath_messages, 1);
			return n;
		}
		if (n > 0) {
			eth_put(p.frame, &a->settings.uplink_mac, &a->settings.uplink_mac, addr_ref_is_ip6(note.way));
			agent_inbound(a, &p, 1);
		}
	}
	return 0;
}

// ---- What is heard ----

static enum drop_reason read_message(const struct agent *a, const struct agent_packet *p, struct fastpath_message *m)
{
	if (!fastpath_read(p->frame, &p->ip, m))
		return DROP_FASTPATH_MALFORMED;
	const struct cluster_key *key = cluster_keys_lookup(&a->config->keys, m->key_id);
	bool is_authentic =
		key != NULL &&
		fastpath_is_authentic(p->frame, &p->ip, m->kind == FASTPATH_OFFER ? cluster_key_own_bytes(key) : key->bytes);
	return is_authentic ? DROP_NONE : DROP_FASTPATH_FORGED;
}

// Which key the offer was signed with is not remembered; it is one of the two.
bool fastpath_answers_offer(const struct agent *a, const struct flow_entry *flow, const struct fastpath_message *accept)
{
	const struct fastpath_message offer = message_of(a, flow, FASTPATH_OFFER, fastpath_flow_of(a, flow)->count);
	const struct cluster_key *keys[] = { &a->config->keys.signing, &a->config->keys.other };
	for (int i = 0; i < 2; i++)
		if (accept->echo ==
		    (keys[i]->node.is_set ? fastpath_ticket(&offer, &accept->way, keys[i]->node.bytes) : offer.count))
			return true;
	return false;
}

static struct flow_entry *flow_of_message(const struct agent *a, const struct agent_packet *p,
                                          const struct fastpath_message *m)
{
	struct flow_key key = flow_key_make(p->ip.src, p->ip.dst, m->from_port, m->to_port, m->protocol, FLOW_INBOUND);
	key.remote6 = packet_remote6(p->frame, &p->ip, FLOW_INBOUND);
	struct flow_entry *flow = flow_table_lookup(&a->flows, &key, flow_table_hash(&a->flows, &key));
	return flow != NULL && addr_ref_equal(flow->dip, p->dip) ? flow : NULL;
}

// The packet that an offer brings: the SYN-ACK of the connection that it speaks of.
static bool read_syn_ack(const struct agent *a, const struct agent_packet *p, const struct fastpath_message *m,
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
static enum drop_reason decline(const struct agent *a, const struct agent_packet *p, struct fastpath_message offer,
                                struct parsed *ret_syn_ack)
{
	if (fastpath_packet_bytes(&p->ip) == 0)
		return DROP_FASTPATH_MISDIRECTED;
	return read_syn_ack(a, p, &offer, ret_syn_ack) ? DROP_NONE : DROP_FASTPATH_MALFORMED;
}

static enum drop_reason take_message(struct agent *a, struct agent_packet *p, struct parsed *ret_syn_ack)
{
	struct fastpath_message m;
	if (whole_takes_no_offers(a, p) && fastpath_read(p->frame, &p->ip, &m) && m.kind == FASTPATH_OFFER)
		return decline(a, p, fastpath_is_for_mux(p->frame, &p->ip) ? fastpath_from_mux(m) : m, ret_syn_ack);
	enum drop_reason reason = read_message(a, p, &m);
	if (reason != DROP_NONE)
		return reason;
	bool has_syn_ack = fastpath_packet_bytes(&p->ip) > 0;
	if (has_syn_ack && !read_syn_ack(a, p, &m, ret_syn_ack))
		return DROP_FASTPATH_MALFORMED;
	struct flow_entry *flow = flow_of_message(a, p, &m);
	if (flow != NULL)
		return fastpath_on_message(a, flow, &m,
		                           has_syn_ack ? (const struct tcp_header *)(p->frame + ret_syn_ack->l4_off) : NULL);
	if (m.kind == FASTPATH_ASK || m.kind == FASTPATH_ACCEPT)
		fastpath_answer(a, p->dip, &m, FASTPATH_REFUSE, 0);
	return DROP_FASTPATH_MISDIRECTED;
}

bool fastpath_take_message(struct agent *a, struct agent_packet *p)
{
	struct parsed syn_ack = { 0 };
	enum drop_reason reason = take_message(a, p, &syn_ack);
	if (reason != DROP_NONE) {
		verdict_drop(a, p, reason);
		return false;
	}
	p->verdict = AGENT_DROP; // it has come to whom it was for
	if (syn_ack.l3_bytes == 0)
		return false;
	p->ip = syn_ack;
	return true;
}
