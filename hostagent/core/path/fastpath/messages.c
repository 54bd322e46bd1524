#include "hostagent/core/path/fastpath/messages.h"

#include "hostagent/core/path/fastpath/fastpath.h"

// ---- Tunnel destinations ----

bool fastpath_parse_tunnel_dst(const struct agent *a, const struct pin_addr *way, struct addr_ref *ret_way)
{
	if (pin_addr_is_ip4(way)) {
		*ret_way = addr_ref_of_ip4(pin_addr_to_ip4(way));
		return a->settings.address != 0 && !ip4_is_martian(addr_ref_ip4(*ret_way));
	}
	*ret_way = flow_table_addr_hash(&a->flows, way->bytes);
	return !ip6_is_unspecified(a->settings.address6) && !ip6_is_martian(way->bytes);
}

struct addr_ref fastpath_local_dip(const struct agent *a, struct addr_ref way, const uint8_t *way6)
{
	const struct addr_ref addr = addr_ref_is_ip6(way) ? agent_lookup_handle(a, way6) : way;
	if (a->config == nullptr)
		return ADDR_REF_NONE;
	const struct addr_ref member = addr_pair_lookup(&a->config->local_locators, addr);
	return agent_dip_at(a, addr_ref_is_none(member) ? addr : member);
}

// The whole address of what the tables know by 32 bits, but of a tag.
static struct pin_addr whole_addr(const struct agent *a, struct addr_ref addr)
{
	return addr_ref_is_ip6(addr) ? pin_addr_from_ip6(agent_addr6(a, addr)) : pin_addr_from_ip4(addr_ref_ip4(addr));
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
		.way = whole_addr(a, agent_config_public_way_to(a->config, flow->dip)),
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
		                                       .way = whole_addr(a, agent_config_public_way_to(a->config, dip)) } };
	if (note.message.key_id == 0 || !fastpath_parse_tunnel_dst(a, &m->way, &note.way))
		return;
	memcpy(note.way6, m->way.bytes, IP6_ADDR_BYTES);
	struct flow_key key = flow_key_make(dip, ADDR_REF_NONE, m->to_port, m->from_port, m->protocol, FLOW_REPLY);
	note.hash = flow_table_hash(&a->flows, &key);
	put_note(a, &note);
}

uint32_t fastpath_write_signed(const struct agent *a, const struct fastpath_message *m, uint8_t *end,
                               uint32_t packet_bytes)
{
	const struct cluster_key *key = &a->config->keys.signing;
	if (m->kind != FASTPATH_OFFER || !key->node.is_set)
		return fastpath_write(m, key->bytes, end, packet_bytes);
	const struct fastpath_message for_mux = fastpath_to_mux(*m);
	return fastpath_write(&for_mux, key->node.bytes, end, packet_bytes);
}

struct fastpath_message fastpath_offer_of(const struct agent *a, const struct flow_entry *flow)
{
	return message_of(a, flow, FASTPATH_OFFER, fastpath_flow_of(a, flow)->count);
}

// Which key the offer was signed with is not remembered; it is one of the two.
bool fastpath_answers_offer(const struct agent *a, const struct flow_entry *flow, const struct fastpath_message *accept)
{
	const struct fastpath_message offer = fastpath_offer_of(a, flow);
	const struct cluster_key *keys[] = { &a->config->keys.signing, &a->config->keys.other };
	for (int i = 0; i < 2; i++)
		if (accept->echo ==
		    (keys[i]->node.is_set ? fastpath_ticket(&offer, &accept->way, keys[i]->node.bytes) : offer.count))
			return true;
	return false;
}
