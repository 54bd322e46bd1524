#include "hostagent/core/path/chained.h"

#include <string.h>

#include "common/model/flow_hash.h"
#include "common/packet/checksum.h"
#include "common/packet/martian.h"
#include "hostagent/core/chain/chain.h"
#include "hostagent/core/path/verdict.h"

// The flow as its packets to the VIP have it.
struct chained_flow {
	struct addr_ref remote;
	struct addr_ref vip;
	be16 remote_port;
	be16 vip_port;
	uint8_t protocol;
	enum chain_kind kind;
	const uint8_t *remote6; // of IPv6, as the next one: the whole address; else NULL
	const uint8_t *vip6;
};

// By a range, or the endpoint of all protocols.
COLD_PATH static bool serves_otherwise(const struct agent *a, const struct chained_flow *f, struct addr_ref dip)
{
	const uint8_t protocol = ip_protocol_of_endpoint(f->protocol);
	return agent_config_lookup_endpoint(a->config, f->vip, protocol == IP_PROTO_ANY ? 0 : f->vip_port, protocol, dip) !=
	       NULL;
}

static inline bool serves(const struct agent *a, const struct chained_flow *f, struct addr_ref dip)
{
	return agent_config_find_endpoint(a->config, f->vip, f->vip_port, f->protocol, dip) != NULL ||
	       serves_otherwise(a, f, dip);
}

// As muxes have it: over whole addresses.
static inline uint64_t flow_hash_of(const struct chained_flow *f, const struct flow_hash_key *key)
{
	if (f->remote6 != NULL)
		return flow_hash_ip6(f->remote6, f->vip6, f->remote_port, f->vip_port, f->protocol, key);
	return flow_hash_v4(addr_ref_ip4(f->remote), addr_ref_ip4(f->vip), f->remote_port, f->vip_port, f->protocol,
	                    key->seed);
}

static uint64_t client_hash_of(const struct chained_flow *f, const struct flow_hash_key *key)
{
	const struct chained_flow client = { .remote = f->remote, .vip = f->vip, .remote6 = f->remote6, .vip6 = f->vip6 };
	return flow_hash_of(&client, key);
}

COLD_PATH static struct bucket_owners owners_by_client(const struct endpoint_owners *owners,
                                                       const struct chained_flow *f, const struct flow_hash_key *key)
{
	return owners_of_client(owners, flow_hash_of(f, key), client_hash_of(f, key));
}

// Whom to ask. TCP asks those that are silent, too, since their links may come back and the connection is still there. Of other
// protocols any packet may begin a flow, and none is to wait for them.
static HOT_PATH struct bucket_owners find_owners(const struct agent *a, const struct endpoint_owners *owners,
                                                 const struct chained_flow *f)
{
	const struct flow_hash_key *key = &a->config->hash;
	struct bucket_owners bucket;
	if (__builtin_expect(owner_history_knows_clients(&owners->history), 0))
		bucket = owners_by_client(owners, f, key);
	else
		bucket = owners_of(owners, flow_hash_of(f, key));
	if (f->protocol != IP_PROTO_TCP) {
		bucket.n -= bucket.n_silent;
		bucket.n_silent = 0;
	}
	return bucket;
}

// A connection that may be at a silent DIP: the present owner's patience with it (strays.h) begins, so that its VM says that the connection is
// lost as soon as that DIP is known to be dead.
static void note_lost(struct agent *a, const struct agent_packet *p, const struct chained_flow *f,
                      const struct bucket_owners *bucket)
{
	if ((bucket->n_silent > 0 || bucket->more == MORE_AND_SILENT) && f->kind == CHAIN_TCP &&
	    addr_ref_equal(bucket->dips[0], p->dip))
		(void)strays_note(&a->strays, p->hash, a->now);
}

// ---- the names of those who were asked, behind the packet (chain.h) ----

static uint32_t outer_end(const struct agent_packet *p)
{
	const uint8_t *outer = p->frame + ETH_BYTES;
	return chained_outer_is_ip6(p) ? ETH_BYTES + IP6_BYTES + be16_to(load16(outer + 4))
	                               : ETH_BYTES + be16_to(((const struct ip4_header *)outer)->total_length);
}

static bool has_room_for_names(const struct agent *a, const struct agent_packet *p)
{
	return p->ip.l3_bytes + ENCAP6_BYTES + CHAIN_HOPS_MAX * sizeof(uint32_t) <= a->settings.mtu;
}

static void read_names(const struct agent *a, const struct agent_packet *p, struct chain_asked *ret_asked)
{
	const uint32_t packet_end = (uint32_t)p->ip.l3_off + p->ip.l3_bytes;
	const uint16_t mark = be16_to(chained_mark(p));
	const uint32_t n = (mark & CHAIN_MARK) != 0 ? mark & CHAIN_MARK_HOPS : 0;
	const uint32_t n_bytes = n * (uint32_t)sizeof *ret_asked->names;
	ret_asked->n = CHAIN_NO_NAMES;
	if (!has_room_for_names(a, p) || outer_end(p) != packet_end + n_bytes)
		return;
	ret_asked->n = n;
	memcpy(ret_asked->names, p->frame + packet_end, n_bytes);
}

// Returns how many bytes they are.
static uint32_t write_names(struct agent_packet *p, const struct chain_asked *asked)
{
	if (asked->n == CHAIN_NO_NAMES)
		return 0;
	const uint32_t n_bytes = asked->n * (uint32_t)sizeof *asked->names;
	memcpy(p->frame + p->ip.l3_off + p->ip.l3_bytes, asked->names, n_bytes);
	return n_bytes;
}

static uint32_t name_of(const struct agent *a, struct addr_ref dip)
{
	return chain_name(addr_ref_is_ip6(dip) ? owners_word(agent_addr6(a, dip)) : dip.value);
}

// ---- client affinity: a new flow begins at the latest owner at which its client has an open one ----

static bool has_affinity(const struct agent_config *c, const struct flow_entry *e)
{
	const uint8_t protocol = ip_protocol_of_endpoint(flow_entry_protocol(e));
	const struct endpoint_owners *o = agent_config_lookup_owners(c, e->vip, e->vip_port, protocol);
	if (o == NULL)
		o = agent_config_find_present(c, e->vip, e->vip_port, protocol);
	return o != NULL && o->history.is_by_client;
}

// Does every DIP get the flow at the port that the client asked for, as in a range?
static bool keeps_port(const struct agent_config *c, const struct chained_flow *f)
{
	const be16 first = agent_config_first_port(c, f->vip, f->vip_port, f->protocol);
	const be16 second = be16_from((uint16_t)(be16_to(first) + 1));
	return ip_protocol_is_any(f->protocol) || agent_config_first_port(c, f->vip, second, f->protocol) == first;
}

// Has the client an open flow at the DIP that draws the new one there? A DIP that is no keeper keeps only UDP to the same port, which is
// most likely the same connection. *ret_dip_port: for a DIP that the endpoint no longer lists.
static bool keeps_client(const struct agent *a, const struct chained_flow *f, const struct endpoint_owners *owners,
                         struct addr_ref dip, be16 *ret_dip_port)
{
	const struct flow_table *flows = a->looks_at != NULL ? a->looks_at : &a->flows;
	const struct flow_tuple tuple = { .remote = f->remote, .vip = f->vip, .dip = dip, .remote6 = f->remote6 };
	const bool is_keeper = owners_is_keeper(owners, dip);
	const bool is_listed = serves(a, f, dip);
	if (!is_keeper && (f->protocol != IP_PROTO_UDP || !is_listed))
		return false;
	const bool takes_any = is_keeper && (is_listed || keeps_port(a->config, f));
	struct client_search search = { 0 };
	for (const struct flow_entry *e; (e = client_flows_next(flows, &tuple, &search)) != NULL;) {
		if (takes_any ? has_affinity(a->config, e)
		              : e->vip_port == f->vip_port && flow_entry_protocol(e) == f->protocol) {
			*ret_dip_port = takes_any ? f->vip_port : e->dip_port;
			return true;
		}
	}
	return false;
}

// Whom a SYN asks: the present owner of its client, and the earlier ones that are keepers.
static struct bucket_owners find_keepers(const struct agent *a, const struct endpoint_owners *owners,
                                         const struct chained_flow *f)
{
	struct bucket_owners b = owners_of(owners, client_hash_of(f, &a->config->hash));
	const uint32_t n = b.n;
	b.n = 1;
	for (uint32_t i = 1; i < n; i++) {
		if (!owners_is_keeper(owners, b.dips[i]))
			continue;
		if (addr_ref_is_ip6(b.dips[i]))
			b.words[b.n] = b.words[i];
		b.dips[b.n++] = b.dips[i];
	}
	return b;
}

// An owner that has the client leaves the complement of its name. Restores the names, and returns the latest such owner; 0: there is none.
static struct addr_ref read_claims(const struct agent *a, const struct bucket_owners *bucket, struct chain_asked *asked)
{
	struct addr_ref latest = ADDR_REF_NONE;
	for (uint32_t i = bucket->n; asked->n != CHAIN_NO_NAMES && i-- > 0;) {
		const uint32_t name = name_of(a, bucket->dips[i]);
		for (uint32_t k = 0; k < asked->n; k++) {
			if (asked->names[k] != ~name)
				continue;
			asked->names[k] = name;
			latest = bucket->dips[i];
		}
	}
	return latest;
}

// As decide, of a packet that may begin a flow. A SYN ends its walk where its client is. A datagram asks all owners first, since one of them may
// know its very flow.
COLD_PATH static struct chain_step decide_by_client(struct agent *a, struct agent_packet *p,
                                                    const struct chained_flow *f, const struct endpoint_owners *owners,
                                                    struct chain_asked *asked)
{
	const bool is_syn = f->kind == CHAIN_SYN;
	const struct bucket_owners bucket = is_syn ? find_keepers(a, owners, f) : find_owners(a, owners, f);
	struct chain_asked names;
	struct chain_packet c = { .kind = bucket.n > 1 || bucket.more != MORE_NONE ? CHAIN_UDP : f->kind,
		                      .mark = be16_to(chained_mark(p)),
		                      .asked = &names };
	for (;;) {
		be16 dip_port;
		names = *asked;
		const struct addr_ref claimant = read_claims(a, &bucket, &names);
		c.position = chain_position(&bucket, p->dip);
		c.name = name_of(a, p->dip);
		c.is_present = owners_is_present(owners, p->dip);
		c.can_adopt = serves(a, f, p->dip);
		struct chain_step step = chain_decide(&bucket, &c);
		if (step.action == CHAIN_SEARCH && !is_syn)
			return step;
		const bool has_client = keeps_client(a, f, owners, p->dip, &dip_port);
		const bool is_last = step.action != CHAIN_FORWARD || (step.mark & CHAIN_MARK_ADOPT) != 0;
		const bool is_claimed = !addr_ref_is_none(claimant) && !addr_ref_equal(claimant, p->dip);
		if (has_client && (is_syn || (is_last && !is_claimed))) {
			counter_add(&a->counters.flows_kept_with_client, c.position != 0);
			return (struct chain_step){ .action = CHAIN_ADOPT };
		}
		if (step.action != CHAIN_FORWARD)
			return step;
		if (is_last && is_claimed)
			step.to = claimant;
		chain_asked_add(asked, has_client ? ~c.name : c.name);
		if (agent_config_lookup_dip(a->config, step.to) == AGENT_NO_PORT)
			return step;
		p->dip = step.to;
		c.mark = step.mark;
	}
}

// ---- the walk ----

// Walks on among the DIPs of this host, at most CHAIN_HOPS_MAX times: each step counts in the mark.
static struct chain_step decide(struct agent *a, struct agent_packet *p, const struct chained_flow *f,
                                const struct endpoint_owners *owners, struct chain_asked *asked)
{
	struct bucket_owners bucket = find_owners(a, owners, f);
	note_lost(a, p, f, &bucket);
	struct chain_packet c = { .kind = f->kind, .mark = be16_to(chained_mark(p)), .asked = asked };
	for (;;) {
		c.position = chain_position(&bucket, p->dip);
		c.name = name_of(a, p->dip);
		c.is_present = owners_is_present(owners, p->dip);
		c.can_adopt = serves(a, f, p->dip);
		struct chain_step step = chain_decide(&bucket, &c);
		if (step.action == CHAIN_FORWARD)
			chain_asked_add(asked, c.name);
		if (step.action != CHAIN_FORWARD || agent_config_lookup_dip(a->config, step.to) == AGENT_NO_PORT)
			return step;
		p->dip = step.to;
		c.mark = step.mark;
	}
}

static void write_outer4(const struct agent *a, struct agent_packet *p, be32 to, uint32_t inner_bytes, uint16_t mark)
{
	struct encap_template t;
	struct ip4_header *outer = (struct ip4_header *)(p->frame + ETH_BYTES);
	const uint8_t *inner = p->frame + ETH_BYTES + ENCAP_BYTES;
	encap_template_init(&t, a->settings.address, to);
	encap_write_ip4(p->frame + ETH_BYTES, &t, encap_begin_ip4(inner, p->ip.is_ip6, inner_bytes), mark);
	if (!p->ip.is_ip6)
		return;
	be16 old_word = load16(&outer->ttl);
	outer->protocol = IP_PROTO_IP6;
	outer->checksum = checksum_update16(outer->checksum, old_word, load16(&outer->ttl));
}

static void write_outer(const struct agent *a, struct agent_packet *p, struct addr_ref to, uint32_t inner_bytes,
                        uint16_t mark)
{
	if (addr_ref_is_ip6(to))
		encap_write_ip6(p->frame + ETH_BYTES, a->settings.address6, agent_addr6(a, to), inner_bytes, p->ip.is_ip6,
		                encap_begin_ip6(p->frame + ETH_BYTES + ENCAP6_BYTES, p->ip.is_ip6, mark));
	else
		write_outer4(a, p, addr_ref_ip4(to), inner_bytes, mark);
}

// What fitted behind the outer header with which it came does not behind this one, which is longer: ways are of both families. Its
// sender is told, as by a mux. What may be cut (IPv4 without DF) is lost: there is no second buffer here.
COLD_PATH void chained_refuse_too_big(struct agent *a, struct agent_packet *p, uint32_t most)
{
	const struct ip4_header *ip4 = (const struct ip4_header *)(p->frame + p->ip.l3_off);
	bool may_be_cut = !p->ip.is_ip6 && ip4->fragment != be16_from(IP4_DONT_FRAGMENT);
	verdict_drop(a, p, DROP_TOO_BIG);
	if (may_be_cut || p->ip.fragment_off != 0 || !icmp_may_answer(p->frame, &p->ip))
		return;
	struct icmp_answer answer = icmp_answer_make(&p->ip, ICMP_SAYS_TOO_BIG, (uint16_t)most);
	p->len = ETH_BYTES + icmp_write_answer(p->frame, &p->ip, &answer);
	p->frame += (int32_t)p->ip.l3_off - (int32_t)(icmp_error_bytes(&p->ip) + ETH_BYTES);
	verdict_to_gateway(a, p, p->hash, p->ip.is_ip6);
}

// The outer header anew, in front of the inner packet: of the family of the way to that DIP.
static HOT_PATH void send_on(struct agent *a, struct agent_packet *p, const struct chain_step *step,
                             const struct chain_asked *asked)
{
	struct addr_ref way = agent_config_way_to(a->config, step->to);
	bool is_ip6 = addr_ref_is_ip6(way);
	if (is_ip6 ? ip6_is_unspecified(a->settings.address6) : a->settings.address == 0) {
		verdict_drop(a, p, DROP_NO_NEXT_HOP);
		return;
	}
	uint32_t outer_bytes = is_ip6 ? ENCAP6_BYTES : ENCAP_BYTES;
	if (__builtin_expect(a->settings.mtu != 0 && p->ip.l3_bytes + outer_bytes > a->settings.mtu, 0)) {
		chained_refuse_too_big(a, p, a->settings.mtu - outer_bytes);
		return;
	}
	const uint32_t inner_bytes = p->ip.l3_bytes + write_names(p, asked);
	p->frame += (int32_t)p->ip.l3_off - (int32_t)(outer_bytes + ETH_BYTES);
	p->len = ETH_BYTES + outer_bytes + inner_bytes;
	p->dip = step->to;
	write_outer(a, p, way, inner_bytes, step->mark);
	verdict_to_gateway(a, p, p->hash, is_ip6);
	if (p->verdict == AGENT_TO_UPLINK)
		counter_add(&a->counters.chain_forwarded, 1);
}

// A flood at one VIP leaves the connections of others their way.
static bool may_send_on(struct agent *a, struct addr_ref vip)
{
	return token_shares_take(&a->chain_limit, hash_mix64(vip.value ^ a->flows.seed), a->now);
}

void chained_follow(struct agent *a, struct agent_packet *p, struct addr_ref to, uint16_t mark)
{
	static const struct chain_asked asked = { .n = CHAIN_NO_NAMES };
	struct chain_step step = { .action = CHAIN_FORWARD, .to = to, .mark = mark };
	p->hash = hash_mix64(to.value); // one gateway for all of them
	if (may_send_on(a, p->ip.dst))
		send_on(a, p, &step, &asked);
	else
		verdict_drop(a, p, DROP_CHAIN_LIMITED);
}

// Beyond the limit a TCP packet is lost and comes again; a datagram does not, so its flow begins here.
static bool adopts_beyond_limit(struct agent *a, struct agent_packet *p, const struct chained_flow *f)
{
	if (f->kind == CHAIN_UDP && serves(a, f, p->dip))
		return true;
	verdict_drop(a, p, DROP_CHAIN_LIMITED);
	return false;
}

// ---- the search (owner_search.h) ----

struct search {
	const struct chained_flow *flow;
	const struct endpoint_owners *owners;
	struct bucket_owners bucket;
	uint64_t hash;
	enum search_round round;
};

static uint64_t rank_of(const struct agent *a, const struct search *s, struct addr_ref dip)
{
	return s->hash ^ (addr_ref_is_ip6(dip) ? search_key6(agent_addr6(a, dip)) : be32_to(addr_ref_ip4(dip)));
}

// The candidate after this one, or the first after none; none after the last. Listed owners are asked again, since other agents may not list them.
static struct addr_ref next_candidate(const struct agent *a, const struct search *s, struct addr_ref dip)
{
	uint64_t from = 0;
	if (!addr_ref_is_none(dip) && __builtin_add_overflow(rank_of(a, s, dip), 1, &from))
		return ADDR_REF_NONE;
	const uint32_t at = search_find(s->owners->unlisted_keys, s->owners->n_unlisted, s->hash, from);
	struct addr_ref next = at == SEARCH_NOT_FOUND ? ADDR_REF_NONE : s->owners->unlisted[at];
	for (uint32_t i = 0; i < s->bucket.n; i++) {
		const uint64_t rank = rank_of(a, s, s->bucket.dips[i]);
		if (rank >= from && (addr_ref_is_none(next) || rank < rank_of(a, s, next)))
			next = s->bucket.dips[i];
	}
	return next;
}

// Walks on from this candidate. Returns the next one on another host, or one of this host that keeps the client; none: all were asked.
static struct addr_ref search_here(const struct agent *a, struct search *s, struct addr_ref dip)
{
	const enum chain_kind kind = s->flow->kind;
	const bool wants_client = s->owners->history.is_by_client && (kind == CHAIN_SYN || kind == CHAIN_UDP);
	for (;; dip = next_candidate(a, s, dip)) {
		be16 dip_port;
		if (addr_ref_is_none(dip)) {
			if (s->round != SEARCH_FLOW_THEN_CLIENT)
				return dip;
			s->round = SEARCH_CLIENT;
		} else if (agent_config_lookup_dip(a->config, dip) == AGENT_NO_PORT) {
			if (kind != CHAIN_SYN || owners_is_keeper(s->owners, dip))
				return dip;
		} else if (wants_client && keeps_client(a, s->flow, s->owners, dip, &dip_port)) {
			if (s->round == SEARCH_CLIENT)
				return dip;
			s->round = SEARCH_FLOW_THEN_CLIENT;
		}
	}
}

static struct chain_step end_search(const struct agent *a, struct agent_packet *p, const struct search *s,
                                    uint16_t mark)
{
	if (agent_config_lookup_dip(a->config, s->bucket.dips[0]) != AGENT_NO_PORT)
		p->dip = s->bucket.dips[0];
	const struct chain_packet c = { .kind = s->flow->kind,
		                            .mark = mark,
		                            .position = chain_position(&s->bucket, p->dip),
		                            .can_adopt = serves(a, s->flow, p->dip) };
	return chain_end_search(&s->bucket, &c);
}

// As take_step. `round` is SEARCH_NONE where the search begins. Each kind of packet has its own share of the limit. Beyond it, a packet that may begin
// a flow goes to the present owner.
COLD_PATH static bool take_search_step(struct agent *a, struct agent_packet *p, const struct chained_flow *f,
                                       const struct endpoint_owners *owners, uint16_t mark, enum search_round round)
{
	static const struct chain_asked no_names = { .n = CHAIN_NO_NAMES };
	struct search s = { .flow = f,
		                .owners = owners,
		                .bucket = find_owners(a, owners, f),
		                .hash = flow_hash_of(f, &a->config->hash),
		                .round = round };
	if (round == SEARCH_NONE) {
		s.round = f->kind == CHAIN_SYN ? SEARCH_CLIENT : SEARCH_FLOW;
		counter_add(&a->counters.chain_searches, 1);
	}
	const struct addr_ref next =
		search_here(a, &s, round == SEARCH_NONE ? next_candidate(a, &s, ADDR_REF_NONE) : p->dip);
	struct chain_step step = { .action = CHAIN_FORWARD,
		                       .to = next,
		                       .mark = chain_search_mark(&s.bucket, mark, s.round) };
	if (addr_ref_is_none(next)) {
		step = end_search(a, p, &s, step.mark);
	} else if (agent_config_lookup_dip(a->config, next) != AGENT_NO_PORT) {
		p->dip = next;
		counter_add(&a->counters.flows_kept_with_client, !addr_ref_equal(next, s.bucket.dips[0]));
		return true;
	} else if (!token_shares_take(&a->chain_limit, hash_mix64(f->vip.value ^ a->flows.seed) + 2 + f->kind, a->now)) {
		counter_add(&a->counters.chain_searches_limited, 1);
		step = f->kind == CHAIN_SYN || f->kind == CHAIN_UDP
		           ? end_search(a, p, &s, step.mark)
		           : (struct chain_step){ .action = CHAIN_DROP, .reason = DROP_CHAIN_LIMITED };
	}
	if (step.action == CHAIN_DROP)
		verdict_drop(a, p, step.reason);
	else if (step.action == CHAIN_FORWARD)
		send_on(a, p, &step, &no_names);
	return step.action == CHAIN_ADOPT;
}

// ---- a packet's step ----

// SYNs that look for their client have a share of their own, so that a flood of them leaves established connections theirs. Only the first host
// counts them, and beyond the limit they begin there.
COLD_PATH static bool take_syn_by_client(struct agent *a, struct agent_packet *p, const struct chained_flow *f,
                                         const struct endpoint_owners *owners, struct chain_asked *asked)
{
	const struct addr_ref first = p->dip;
	const struct chain_step step = decide_by_client(a, p, f, owners, asked);
	if (step.action == CHAIN_SEARCH)
		return take_search_step(a, p, f, owners, step.mark, SEARCH_NONE);
	if (step.action == CHAIN_DROP)
		verdict_drop(a, p, step.reason);
	if (step.action != CHAIN_FORWARD)
		return step.action == CHAIN_ADOPT;
	const uint64_t share = hash_mix64(f->vip.value ^ a->flows.seed) + 1;
	if ((chained_mark(p) & be16_from(CHAIN_MARK)) != 0 || token_shares_take(&a->chain_limit, share, a->now)) {
		send_on(a, p, &step, asked);
		return false;
	}
	p->dip = first;
	return owners_is_present(owners, first) || adopts_beyond_limit(a, p, f);
}

static bool take_step(struct agent *a, struct agent_packet *p, const struct chained_flow *f,
                      const struct endpoint_owners *owners)
{
	struct chain_asked asked;
	const uint16_t mark = be16_to(chained_mark(p));
	if (__builtin_expect(search_round_of(mark) != SEARCH_NONE, 0))
		return take_search_step(a, p, f, owners, mark, search_round_of(mark));
	read_names(a, p, &asked);
	const bool is_by_client = __builtin_expect(owners->history.is_by_client, 0);
	if (is_by_client && f->kind == CHAIN_SYN)
		return take_syn_by_client(a, p, f, owners, &asked);
	struct chain_step step = is_by_client && f->kind == CHAIN_UDP ? decide_by_client(a, p, f, owners, &asked)
	                                                              : decide(a, p, f, owners, &asked);
	if (step.action == CHAIN_ADOPT)
		return true;
	if (step.action == CHAIN_SEARCH)
		return take_search_step(a, p, f, owners, step.mark, SEARCH_NONE);
	if (step.action == CHAIN_DROP)
		verdict_drop(a, p, step.reason);
	else if (!may_send_on(a, f->vip))
		return adopts_beyond_limit(a, p, f);
	else
		send_on(a, p, &step, &asked);
	return false;
}

static enum chain_kind kind_of(const struct agent_packet *p)
{
	if (p->ip.protocol != IP_PROTO_TCP)
		return CHAIN_UDP;
	return tcp_is_syn(p->ip.tcp_flags) ? CHAIN_SYN : CHAIN_TCP;
}

static HOT_PATH struct chained_flow flow_of_packet(const struct agent_packet *p)
{
	return (struct chained_flow){
		.remote = p->ip.src,
		.vip = p->ip.dst,
		.remote_port = p->ip.src_port,
		.vip_port = p->ip.dst_port,
		.protocol = p->ip.protocol,
		.kind = kind_of(p),
		.remote6 = packet_remote6(p->frame, &p->ip, FLOW_INBOUND),
		.vip6 = p->ip.is_ip6 ? parsed_dst6(p->frame, &p->ip) : NULL,
	};
}

COLD_PATH bool chained_find_kept_port(const struct agent *a, struct agent_packet *p,
                                      const struct endpoint_owners *owners)
{
	const struct chained_flow f = flow_of_packet(p);
	return owners->history.is_by_client && f.kind != CHAIN_TCP && keeps_client(a, &f, owners, p->dip, &p->dip_port);
}

bool chained_adopts(struct agent *a, struct agent_packet *p, const struct endpoint_owners *owners)
{
	const struct chained_flow f = flow_of_packet(p);
	if (!take_step(a, p, &f, owners))
		return false;
	p->port = agent_config_lookup_dip(a->config, p->dip);
	return true;
}

static struct chained_flow flow_of_tuple(const struct agent *a, const struct flow_tuple *tuple)
{
	return (struct chained_flow){
		.remote = tuple->remote,
		.vip = tuple->vip,
		.remote_port = tuple->remote_port,
		.vip_port = tuple->vip_port,
		.protocol = tuple->protocol,
		.remote6 = tuple->remote6,
		.vip6 = tuple->remote6 == NULL ? NULL : agent_addr6(a, tuple->vip),
	};
}

bool chained_owners(const struct agent *a, const struct flow_tuple *tuple, struct bucket_owners *ret_owners)
{
	const struct chained_flow f = flow_of_tuple(a, tuple);
	const uint8_t protocol = ip_protocol_of_endpoint(f.protocol);
	const struct endpoint_owners *owners = agent_config_lookup_owners(a->config, f.vip, f.vip_port, protocol);
	if (owners == NULL)
		owners = agent_config_find_present(a->config, f.vip, f.vip_port, protocol);
	if (owners != NULL)
		*ret_owners = find_owners(a, owners, &f);
	return owners != NULL;
}

// Does a search for the flow come to its DIP?
COLD_PATH static bool is_unlisted(const struct agent *a, const struct flow_tuple *tuple)
{
	const struct endpoint_owners *o =
		agent_config_lookup_owners(a->config, tuple->vip, tuple->vip_port, ip_protocol_of_endpoint(tuple->protocol));
	const uint64_t key = rank_of(a, &(struct search){ 0 }, tuple->dip);
	const uint32_t at = o == NULL ? SEARCH_NOT_FOUND : search_find(o->unlisted_keys, o->n_unlisted, 0, key);
	return at != SEARCH_NOT_FOUND && o->unlisted_keys[at] == key;
}

// Without the cluster's seed nobody can tell buckets apart.
enum chained_way chained_way_back(const struct agent *a, const struct flow_tuple *tuple)
{
	struct bucket_owners bucket;
	if (!chained_owners(a, tuple, &bucket))
		return CHAINED_FROM_MUXES;
	for (uint32_t i = 0; i < bucket.n; i++)
		if (agent_config_lookup_dip(a->config, bucket.dips[i]) != AGENT_NO_PORT)
			return i == 0 ? CHAINED_FROM_MUXES : CHAINED_BY_CHAIN;
	return bucket.more != MORE_NONE && is_unlisted(a, tuple) ? CHAINED_BY_CHAIN : CHAINED_NOT_BACK;
}

void chained_error(struct agent *a, struct agent_packet *p, const struct icmp_error *error)
{
	struct chained_flow f = {
		.remote = error->dst,
		.vip = error->src,
		.remote_port = error->dst_port,
		.vip_port = error->src_port,
		.protocol = error->protocol,
		.kind = CHAIN_ERROR,
		.remote6 = error->is_ip6 ? icmp_error_dst6(p->frame, error) : NULL,
		.vip6 = error->is_ip6 ? icmp_error_src6(p->frame, error) : NULL,
	};
	const struct endpoint_owners *owners =
		agent_config_lookup_owners(a->config, f.vip, f.vip_port, ip_protocol_of_endpoint(f.protocol));
	if (owners == NULL)
		verdict_drop(a, p, DROP_ICMP_UNKNOWN);
	else
		(void)take_step(a, p, &f, owners); // an error is adopted nowhere
}

// The whole address, which of IPv6 lies beside the flow.
static struct pin_addr pin_addr(struct addr_ref addr, const uint8_t *addr6)
{
	return addr_ref_is_ip6(addr) ? pin_addr_from_ip6(addr6) : pin_addr_from_ip4(addr_ref_ip4(addr));
}

void chained_found(struct agent *a, const struct agent_packet *p, const struct flow_entry *flow)
{
	counter_add(&a->counters.chain_delivered, (chained_mark(p) & be16_from(CHAIN_MARK)) != 0);
	if (!flow_entry_is_balanced(flow) || flow_state_is_over(flow_entry_state(flow)))
		return;
	if (flow_entry_is_half_open(flow)) // a SYN alone, which anybody can forge, moves no pin
		return;
	struct pin pin = {
		.remote = pin_addr(flow->remote, flow_table_addrs(&a->flows, flow)->remote),
		.vip = pin_addr(flow->vip, flow_table_addrs(&a->flows, flow)->vip),
		.dip = pin_addr(flow->dip, flow_table_addrs(&a->flows, flow)->dip),
		.remote_port = flow->remote_port,
		.vip_port = flow->vip_port,
		.protocol = flow_entry_protocol(flow),
	};
	(void)pin_reports_note(&a->pin_reports, &pin, p->hash, a->now);
}

// Of its endpoint; NULL: they have not changed lately.
static const struct endpoint_owners *owners_of_flow(const struct agent *a, const struct flow_entry *flow)
{
	return agent_config_lookup_owners(a->config, flow->vip, flow->vip_port,
	                                  ip_protocol_of_endpoint(flow_entry_protocol(flow)));
}

bool chained_keeps_ended(struct agent *a, struct agent_packet *p, const struct flow_entry *flow)
{
	const struct endpoint_owners *owners = owners_of_flow(a, flow);
	const struct flow_tuple tuple = flow_entry_tuple(&a->flows, flow);
	const uint16_t port = p->port;
	if (owners == NULL || tcp_is_syn(p->ip.tcp_flags))
		return true;
	if (search_round_of(be16_to(chained_mark(p))) == SEARCH_NONE && chained_way_back(a, &tuple) != CHAINED_FROM_MUXES)
		return true;
	if (!chained_adopts(a, p, owners))
		return false;
	p->port = port;
	return true;
}

bool chained_is_out(const struct agent *a, const struct flow_entry *flow)
{
	const struct endpoint_owners *owners = owners_of_flow(a, flow);
	return owners != NULL && !owners_is_present(owners, flow->dip);
}

enum chained_owner chained_owner_of(const struct agent *a, const struct flow_entry *flow)
{
	const struct endpoint_owners *owners = owners_of_flow(a, flow);
	if (owners == NULL)
		return CHAINED_HERE;
	if (!owners_is_present(owners, flow->dip))
		return CHAINED_OUT;
	const struct flow_tuple tuple = flow_entry_tuple(&a->flows, flow);
	const struct chained_flow f = flow_of_tuple(a, &tuple);
	const struct bucket_owners bucket = find_owners(a, owners, &f);
	return addr_ref_equal(bucket.dips[0], flow->dip) ? CHAINED_HERE : CHAINED_ELSEWHERE;
}
