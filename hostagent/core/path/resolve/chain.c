#include "hostagent/core/path/resolve/chain.h"

#include <stdckdint.h>

#include "common/packet/icmp.h"
#include "common/packet/sctp.h"
#include "hostagent/core/path/conntrack/chain_limit.h"
#include "hostagent/core/path/conntrack/metering.h"
#include "hostagent/core/path/resolve/affinity.h"
#include "hostagent/core/path/resolve/balance.h"
#include "hostagent/core/path/resolve/stand_in_search.h"
#include "hostagent/core/path/resolve/target.h"

#include "hostagent/core/path/packet/read_only.h"

// Notes a stray about which the first `n_asked` owners of its bucket are asked.
COLD_PATH static void note_stray(const struct agent *a, const struct packet *p, struct decision *d,
                                 const struct bucket_owners *bucket, uint32_t n_asked)
{
	const uint64_t hash = packet_stray_hash(p);
	d->notes |= NOTE_STRAY | NOTE_QUERY;
	d->stray.hash = hash;
	d->stray.idle_s = flow_idles_timeout_s(&a->config->idles, p->ip.dst, FLOW_ESTABLISHED);
	d->stray.owners = bucket->more != MORE_NONE ? strays_owner_bits(hash, ADDR_REF_NONE.value) : 0;
	for (uint32_t i = 0; i < n_asked; i++)
		if (!addr_ref_equal(bucket->dips[i], d->dip))
			d->stray.owners |= strays_owner_bits(hash, bucket->dips[i].value);
}

// Starts the present owner's timeout (strays.h) for a connection that may be at a silent DIP, so that its VM says that
// the connection is lost as soon as that DIP is known to be dead.
static void note_lost(const struct agent *a, const struct packet *p, struct decision *d, const struct chain_flow *f,
                      const struct bucket_owners *bucket)
{
	if ((bucket->n_silent > 0 || bucket->more == MORE_AND_SILENT) && f->kind == CHAIN_TCP &&
	    addr_ref_equal(bucket->dips[0], d->dip))
		note_stray(a, p, d, bucket, bucket->n - bucket->n_silent);
}

static bool has_room_for_names(const struct agent *a, const struct packet *p)
{
	return p->ip.l3_bytes + ENCAP6_BYTES + CHAIN_HOPS_MAX * sizeof(uint32_t) <= a->settings.mtu;
}

// The names of those who were asked lie behind the packet.
static void read_names(const struct agent *a, const struct packet *p, uint16_t mark, struct chain_asked *ret_asked)
{
	const uint32_t n = (mark & CHAIN_MARK) != 0 ? mark & CHAIN_MARK_HOPS : 0;
	const uint32_t n_bytes = n * (uint32_t)sizeof *ret_asked->names;
	ret_asked->n = CHAIN_NO_NAMES;
	if (!has_room_for_names(a, p) || p->trailer_bytes != n_bytes)
		return;
	ret_asked->n = n;
	memcpy(ret_asked->names, p->frame + packet_end(p), n_bytes);
}

// Walks on among the DIPs of this shard, at most CHAIN_HOPS_MAX times: each step counts in the mark.
static struct chain_step walk(const struct agent *a, const struct packet *p, struct decision *d,
                              const struct chain_flow *f, const struct endpoint_owners *owners, uint16_t mark,
                              struct chain_asked *asked)
{
	struct bucket_owners bucket = chain_find_owners(a, owners, f);
	note_lost(a, p, d, f, &bucket);
	struct chain_packet c = { .kind = f->kind, .mark = mark, .asked = asked };
	for (;;) {
		c.position = chain_position(&bucket, d->dip);
		if (c.position != 0 && f->kind == CHAIN_TCP)
			d->notes |= NOTE_QUERY;
		c.name = chain_name_of(a, d->dip);
		c.is_present = owners_is_present(owners, d->dip);
		c.can_adopt = chain_is_served(a, f, d->dip);
		c.has_ended_flow = addr_ref_equal(f->ended_at, d->dip);
		struct chain_step step = chain_decide(&bucket, &c);
		if (step.action == CHAIN_FORWARD)
			chain_asked_add(asked, c.has_ended_flow ? chain_deferred_name(c.name) : c.name);
		if (step.action != CHAIN_FORWARD || !agent_owns_dip(a, step.to))
			return step;
		d->dip = step.to;
		c.mark = step.mark;
	}
}

// Tunnel destinations are of both families, so the next outer header may be longer than the last one. A packet that may
// be cut (IPv4 without DF) is lost: there is no second buffer here.
COLD_PATH void chain_refuse_too_big(const struct packet *p, struct decision *d, uint32_t most)
{
	decide_drop(d, DROP_TOO_BIG);
	if (packet_may_be_fragmented(p) || packet_is_piece(p) || !icmp_may_answer(p->frame, &p->ip))
		return;
	d->action = ACTION_TO_UPLINK;
	d->rewrite = REWRITE_TOO_BIG;
	d->mtu = (uint16_t)most;
}

// `asked`: NULL for no names.
static HOT_PATH void send_on(const struct agent *a, const struct packet *p, struct decision *d,
                             const struct chain_step *step, const struct chain_asked *asked)
{
	const struct addr_ref way = agent_config_tunnel_dst(a->config, step->to);
	const bool is_ip6 = addr_ref_is_ip6(way);
	const uint32_t outer_bytes = is_ip6 ? ENCAP6_BYTES : ENCAP_BYTES;
	if (a->shard.n_others != 0 && agent_config_lookup_dip(a->config, step->to) != AGENT_NO_PORT &&
	    !agent_owns_dip(a, step->to)) {
		decide_hand_over(d, agent_config_shard_of(a->config, step->to), FROM_MUX, step->to, step->mark);
		if (asked != nullptr)
			d->names = *asked;
	} else if (!agent_has_family(a, is_ip6)) {
		decide_drop(d, DROP_NO_NEXT_HOP);
	} else if (a->settings.mtu != 0 && p->ip.l3_bytes + outer_bytes > a->settings.mtu) {
		chain_refuse_too_big(p, d, a->settings.mtu - outer_bytes);
	} else {
		decide_tunnel(d, way, is_ip6 ? agent_addr6(a, way) : nullptr, step->mark);
		d->next = step->to;
		d->traffic = COUNT_CHAIN;
		if (asked != nullptr)
			d->names = *asked;
	}
}

// A VIP has several shares of the limit, so that a flood of one kind of packet leaves the others their way. Commit takes the token.
enum { SHARE_CHAIN, SHARE_SYN, SHARE_SEARCH };

static HOT_PATH uint64_t share_of(const struct agent *a, struct addr_ref vip, uint32_t share)
{
	return hash_mix64(vip.value ^ a->flows.seed) + share;
}

static HOT_PATH bool is_within_limit(const struct agent *a, struct decision *d, struct addr_ref vip, uint32_t share)
{
	d->share = share_of(a, vip, share);
	d->notes |= NOTE_CHAIN_TOKEN;
	return token_shares_has(&a->chain_limit, d->share, a->now);
}

// Returns true if a packet may leave that will come back unless an owner knows its flow (conntrack/chain_limit.h).
static HOT_PATH bool may_ask_owners(const struct agent *a, struct decision *d, struct addr_ref vip)
{
	d->share = share_of(a, vip, SHARE_CHAIN);
	if (chain_limit_is_flooded(a, d->share))
		return is_within_limit(a, d, vip, SHARE_CHAIN);
	if (chain_limit_samples(a))
		d->notes |= NOTE_CHAIN_TOKEN;
	return true;
}

// Charges a packet that has come back from the chain, unless it was charged when it left.
static void charge_return(const struct agent *a, struct decision *d, struct addr_ref vip)
{
	d->share = share_of(a, vip, SHARE_CHAIN);
	if (!chain_limit_is_flooded(a, d->share))
		d->notes |= NOTE_CHAIN_TOKEN;
}

static bool to_next_shard(const struct agent *a, struct decision *d)
{
	d->by = BY_OUTSIDE;
	return decide_hand_over(d, (a->shard.index + 1u) % (a->shard.n_others + 1u), FROM_NETWORK, ADDR_REF_NONE, 0);
}

// The flows of a VM that has left have no block here, so the limit is lifted during moves.
COLD_PATH bool chain_ask_shards(const struct agent *a, const struct packet *p, struct decision *d)
{
	if (a->shard.n_hops >= a->shard.n_others || p->kind > PACKET_ERROR || p->ip.protocol == IP_PROTO_SCTP ||
	    tcp_is_syn(p->ip.tcp_flags))
		return false;
	const uint32_t share = packet_has_ports(&p->ip) && !packet_is_piece(p) ? SHARE_CHAIN : SHARE_SEARCH;
	return (a->shard.n_hops > 0 || moves_any(a) || is_within_limit(a, d, p->ip.dst, share)) && to_next_shard(a, d);
}

void chain_follow(const struct agent *a, const struct packet *p, struct decision *d)
{
	const struct chain_step step = { .action = CHAIN_FORWARD, .to = p->stored.addr, .mark = (uint16_t)p->stored.id };
	d->hash = hash_mix64(step.to.value); // one gateway for all of them
	if (addr_ref_is_none(step.to) && a->shard.n_hops < a->shard.n_others)
		to_next_shard(a, d);
	else if (addr_ref_is_none(step.to))
		decide_drop(d, DROP_CHAIN_LOOP);
	else if (may_ask_owners(a, d, p->ip.dst))
		send_on(a, p, d, &step, nullptr);
	else
		decide_drop(d, DROP_CHAIN_LIMITED);
	if (d->action == ACTION_HAND_OVER) // the last shard counts it
		d->notes &= ~(uint32_t)NOTE_LATER_FRAGMENT;
}

// Beyond the limit a TCP packet is lost and comes again; a datagram does not, so its flow begins here.
static bool adopts_beyond_limit(const struct agent *a, struct decision *d, const struct chain_flow *f)
{
	if (f->kind == CHAIN_UDP && chain_is_served(a, f, d->dip))
		return true;
	decide_drop(d, DROP_CHAIN_LIMITED);
	return false;
}

// ---- the search (owner_search.h) ----

struct search {
	const struct chain_flow *flow;
	const struct endpoint_owners *owners;
	struct bucket_owners bucket;
	uint64_t hash;
	enum search_round round;
};

static uint64_t rank_of(const struct agent *a, const struct search *s, struct addr_ref dip)
{
	return s->hash ^ chain_search_key(a, dip);
}

// The candidate after this one, or the first after none; none after the last. Listed owners are asked again, since other agents may not list them.
static struct addr_ref next_candidate(const struct agent *a, const struct search *s, struct addr_ref dip)
{
	uint64_t from = 0;
	if (!addr_ref_is_none(dip) && ckd_add(&from, rank_of(a, s, dip), 1))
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

// Walks on from this candidate. Returns the next one elsewhere, or one of this shard that keeps the client; none: all were asked.
static struct addr_ref search_here(const struct agent *a, const struct decision *d, struct search *s,
                                   struct addr_ref dip)
{
	const enum chain_kind kind = s->flow->kind;
	const bool wants_client = s->owners->history.is_by_client && (kind == CHAIN_SYN || kind == CHAIN_UDP);
	for (;; dip = next_candidate(a, s, dip)) {
		be16 dip_port;
		if (addr_ref_is_none(dip)) {
			if (s->round != SEARCH_FLOW_THEN_CLIENT)
				return dip;
			s->round = SEARCH_CLIENT;
		} else if (!agent_owns_dip(a, dip)) {
			if (kind != CHAIN_SYN || owners_is_keeper(s->owners, dip))
				return dip;
		} else if (wants_client && affinity_keeps_client(a, d, s->flow, s->owners, dip, &dip_port)) {
			if (s->round == SEARCH_CLIENT)
				return dip;
			s->round = SEARCH_FLOW_THEN_CLIENT;
		}
	}
}

static struct chain_step end_search(const struct agent *a, struct decision *d, const struct search *s, uint16_t mark)
{
	if (agent_owns_dip(a, s->bucket.dips[0]))
		d->dip = s->bucket.dips[0];
	const struct chain_packet c = { .kind = s->flow->kind,
		                            .mark = mark,
		                            .position = chain_position(&s->bucket, d->dip),
		                            .can_adopt = chain_is_served(a, s->flow, d->dip) };
	return chain_end_search(&s->bucket, &c);
}

// As take_step. `round` is SEARCH_NONE where the search begins. Each kind of packet has its own share of the limit. Beyond it, a packet that may begin
// a flow goes to the present owner.
COLD_PATH static bool take_search_step(const struct agent *a, const struct packet *p, struct decision *d,
                                       const struct chain_flow *f, const struct endpoint_owners *owners, uint16_t mark,
                                       enum search_round round)
{
	struct search s = { .flow = f,
		                .owners = owners,
		                .bucket = chain_find_owners(a, owners, f),
		                .hash = chain_flow_hash(f, &a->config->hash),
		                .round = round };
	if (round == SEARCH_NONE) {
		s.round = f->kind == CHAIN_SYN ? SEARCH_CLIENT : SEARCH_FLOW;
		d->notes |= NOTE_SEARCH;
	}
	d->notes |= f->kind == CHAIN_TCP ? NOTE_QUERY : 0;
	const struct addr_ref next =
		search_here(a, d, &s, round == SEARCH_NONE ? next_candidate(a, &s, ADDR_REF_NONE) : d->dip);
	struct chain_step step = { .action = CHAIN_FORWARD,
		                       .to = next,
		                       .mark = chain_search_mark(&s.bucket, mark, s.round) };
	if (addr_ref_is_none(next)) {
		step = end_search(a, d, &s, step.mark);
	} else if (agent_owns_dip(a, next)) {
		d->dip = next;
		d->notes |= addr_ref_equal(next, s.bucket.dips[0]) ? 0 : NOTE_KEPT_WITH_CLIENT;
		return true;
	} else if (!is_within_limit(a, d, f->vip, SHARE_SEARCH + f->kind)) {
		d->notes |= NOTE_SEARCH_LIMITED;
		step = f->kind == CHAIN_SYN || f->kind == CHAIN_UDP
		           ? end_search(a, d, &s, step.mark)
		           : (struct chain_step){ .action = CHAIN_DROP, .reason = DROP_CHAIN_LIMITED };
	}
	if (step.action == CHAIN_DROP)
		decide_drop(d, step.reason);
	else if (step.action == CHAIN_FORWARD)
		send_on(a, p, d, &step, nullptr);
	return step.action == CHAIN_ADOPT;
}

// ---- a packet's step ----

// SYNs that look for their client have a share of their own, so that a flood of them leaves established connections theirs. Only the first host
// counts them, and beyond the limit they begin there.
COLD_PATH static bool take_syn_by_client(const struct agent *a, const struct packet *p, struct decision *d,
                                         const struct chain_flow *f, const struct endpoint_owners *owners,
                                         struct chain_asked *asked)
{
	const struct addr_ref first = d->dip;
	const struct chain_step step = affinity_walk(a, p, d, f, owners, asked);
	if (step.action == CHAIN_SEARCH)
		return take_search_step(a, p, d, f, owners, step.mark, SEARCH_NONE);
	if (step.action == CHAIN_DROP)
		decide_drop(d, step.reason);
	if (step.action != CHAIN_FORWARD)
		return step.action == CHAIN_ADOPT;
	if ((p->mark & be16_from(CHAIN_MARK)) != 0 || is_within_limit(a, d, f->vip, SHARE_SYN)) {
		send_on(a, p, d, &step, asked);
		return false;
	}
	d->dip = first;
	return owners_is_present(owners, first) || adopts_beyond_limit(a, d, f);
}

// Returns false if the ordinary rules apply to this SYN. Only its owner charges the limit, once for each offer,
// and beyond the limit it begins there.
APART static bool balance(const struct agent *a, const struct packet *p, struct decision *d, const struct chain_flow *f,
                          const struct endpoint_owners *owners, bool *ret_adopts)
{
	struct chain_step step;
	struct chain_asked trailer;
	const bool is_whole = p->segment_bytes == 0 && !packet_is_piece(p);
	const bool may_send = is_within_limit(a, d, f->vip, SHARE_SYN) && is_whole && has_room_for_names(a, p);
	const bool is_decided = balance_syn(a, p, d, f, owners, may_send, &step, &trailer);
	const bool is_sent = is_decided && step.action == CHAIN_FORWARD;
	if (!is_sent || (encap_is_marked(be16_to(p->mark), PASS_MASK) && step.mark != PASS_OFFER))
		d->notes &= ~(uint32_t)NOTE_CHAIN_TOKEN;
	if (is_sent) {
		send_on(a, p, d, &step, &trailer);
		d->traffic = COUNT_NOTHING;
	}
	*ret_adopts = !is_sent;
	return is_decided;
}

// False: nobody has the flow, as far as stand-ins go. The chain then begins here.
COLD_PATH static bool ask_stand_ins(const struct agent *a, const struct packet *p, struct decision *d,
                                    const struct chain_flow *f, const struct endpoint_owners *owners)
{
	const uint16_t mark = be16_to(p->mark);
	const struct chain_step step = stand_in_search_step(a, owners, f, d->dip, mark);
	d->notes |= NOTE_QUERY;
	if (!stand_in_search_has_begun(mark)) {
		const struct bucket_owners bucket = chain_find_owners(a, owners, f);
		note_lost(a, p, d, f, &bucket);
		d->notes |= NOTE_STAND_IN_SEARCH;
		if (owners->stays_at_holder) // the search may get lost for want of tunnels
			note_stray(a, p, d, &bucket, 0);
	}
	if (step.action == CHAIN_ADOPT)
		return false;
	if (step.action == CHAIN_DROP)
		return decide_drop(d, step.reason);
	if (!is_within_limit(a, d, f->vip, SHARE_SEARCH + f->kind))
		return decide_drop(d, DROP_CHAIN_LIMITED);
	send_on(a, p, d, &step, nullptr);
	return true;
}

// True: d->dip adopts the packet. False: it is decided.
static bool take_step(const struct agent *a, const struct packet *p, struct decision *d, const struct chain_flow *f,
                      const struct endpoint_owners *owners)
{
	struct chain_asked asked;
	uint16_t mark = be16_to(p->mark);
	if (__builtin_expect(mark != 0, 0)) {
		if (search_round_of(mark) != SEARCH_NONE)
			return take_search_step(a, p, d, f, owners, mark, search_round_of(mark));
		const bool may_begin = f->kind == CHAIN_SYN || f->kind == CHAIN_UDP;
		if (may_begin && encap_is_marked(mark, ENCAP_STAND_IN) && chain_is_served(a, f, d->dip))
			return true;
		if (f->kind == CHAIN_TCP && stand_in_search_is_due(mark)) {
			if (ask_stand_ins(a, p, d, f, owners))
				return false;
			mark = 0;
		}
	}
	if (__builtin_expect(owners->stays_at_holder, 0))
		return true;
	bool adopts;
	if (f->kind == CHAIN_SYN && owners->history.has_candidates && balance(a, p, d, f, owners, &adopts))
		return adopts;
	read_names(a, p, mark, &asked);
	const bool is_by_client = __builtin_expect(owners->history.is_by_client, 0);
	if (is_by_client && f->kind == CHAIN_SYN)
		return take_syn_by_client(a, p, d, f, owners, &asked);
	struct chain_step step = is_by_client && f->kind == CHAIN_UDP ? affinity_walk(a, p, d, f, owners, &asked)
	                                                              : walk(a, p, d, f, owners, mark, &asked);
	const bool asks_owners = f->kind == CHAIN_TCP || f->kind == CHAIN_UDP;
	if (step.action == CHAIN_ADOPT && asks_owners && (mark & CHAIN_MARK) != 0)
		charge_return(a, d, f->vip);
	if (step.action == CHAIN_ADOPT)
		return true;
	if (step.action == CHAIN_SEARCH)
		return take_search_step(a, p, d, f, owners, step.mark, SEARCH_NONE);
	if (step.action == CHAIN_DROP)
		decide_drop(d, step.reason);
	else if (asks_owners ? !may_ask_owners(a, d, f->vip) : !is_within_limit(a, d, f->vip, SHARE_CHAIN))
		return adopts_beyond_limit(a, d, f);
	else
		send_on(a, p, d, &step, &asked);
	return false;
}

static enum chain_kind kind_of(const struct packet *p)
{
	if (p->ip.protocol != IP_PROTO_TCP)
		return CHAIN_UDP;
	return tcp_is_syn(p->ip.tcp_flags) ? CHAIN_SYN : CHAIN_TCP;
}

static HOT_PATH struct chain_flow flow_of_packet(const struct packet *p)
{
	return (struct chain_flow){
		.remote = p->ip.src,
		.vip = p->ip.dst,
		.remote_port = p->ip.src_port,
		.vip_port = p->ip.dst_port,
		.protocol = p->ip.protocol,
		.kind = kind_of(p),
		.remote6 = packet_remote6(p->frame, &p->ip, FLOW_INBOUND),
		.vip6 = p->ip.is_ip6 ? parsed_dst6(p->frame, &p->ip) : nullptr,
	};
}

// ---- the resolvers ----

// From the middle of a connection, and more than a RST: its flow would be adopted.
static bool is_adoption(const struct packet *p)
{
	return p->ip.protocol == IP_PROTO_TCP && (p->ip.tcp_flags & TCP_RST) == 0 && !tcp_is_syn(p->ip.tcp_flags);
}

// Of an endpoint that is not known to have changed, unless a SYN asks: was the packet sent by a mux that knows of a change before this
// agent does? And of one for all protocols.
COLD_PATH static const struct endpoint_owners *present_owners(const struct agent *a, const struct parsed *ip)
{
	uint8_t protocol = ip_protocol_of_endpoint(ip->protocol);
	const struct endpoint_owners *owners = nullptr;
	if (protocol == IP_PROTO_ANY)
		owners = agent_config_lookup_owners(a->config, ip->dst, 0, IP_PROTO_ANY);
	if (owners == nullptr && !tcp_is_syn(ip->tcp_flags))
		owners = agent_config_find_present(a->config, ip->dst, ip->dst_port, protocol);
	return owners;
}

static bool was_as_is(const struct agent *a, const struct packet *p, struct addr_ref dip)
{
	struct flow_tuple tuple = packet_tuple(p, FLOW_INBOUND);
	tuple.dip = dip;
	const struct ground *g = agent_config_authorization_of_flow(a->config, &tuple, false);
	return g != nullptr && g->as_is;
}

// A removed DIP has no endpoint here, but still gets the new flows of clients that affinity keeps with it.
COLD_PATH static void find_kept_target(const struct agent *a, const struct packet *p, const struct decision *d,
                                       const struct endpoint_owners *owners, struct packet_target *target)
{
	static const struct agent_endpoint removed = { .protocol = IP_PROTO_ANY, .keeps_clients = true };
	static const struct agent_endpoint removed_as_is = { .protocol = IP_PROTO_ANY,
		                                                 .as_is = true,
		                                                 .keeps_clients = true };
	const struct chain_flow f = flow_of_packet(p);
	be16 dip_port;
	if (owners->history.is_by_client && f.kind != CHAIN_TCP &&
	    affinity_keeps_client(a, d, &f, owners, d->dip, &dip_port))
		*target = was_as_is(a, p, d->dip) ? target_at(a, p, d->dip, &removed_as_is, p->ip.dst_port)
		                                  : target_at(a, p, d->dip, &removed, dip_port);
}

bool chain_resolve(const struct agent *a, const struct packet *p, struct decision *d, struct packet_target *ret_target)
{
	d->by = BY_CHAIN;
	if (moves_await_flows(a, p->dip, MOVE_WAIT_EARLY) && is_adoption(p))
		return decide_drop(d, DROP_MOVE_PENDING);
	const struct endpoint_owners *owners =
		agent_config_lookup_owners(a->config, p->ip.dst, p->ip.dst_port, p->ip.protocol);
	if (owners == nullptr)
		owners = present_owners(a, &p->ip);
	const struct chain_flow f = flow_of_packet(p);
	if (owners != nullptr && !take_step(a, p, d, &f, owners))
		return true;
	*ret_target = target_find(a, p, d->dip);
	if (ret_target->endpoint == nullptr && owners != nullptr)
		find_kept_target(a, p, d, owners, ret_target);
	if (ret_target->endpoint == nullptr || !is_adoption(p))
		return false;
	// A holder leaves the mark off when no other backend can have the connection.
	if (p->mark == 0 && agent_config_vip_has(a->config, p->ip.dst, VIP_RESETS_STRAYS))
		return false;
	struct bucket_owners bucket = {};
	if (owners != nullptr && !owners->stays_at_holder)
		bucket = chain_find_owners(a, owners, &f);
	note_stray(a, p, d, &bucket, bucket.n);
	if (!strays_are_due(&a->strays, &d->stray, a->now))
		return decide_drop(d, DROP_CHAIN_SKEW);
	d->notes |= (p->mark & be16_from(CHAIN_MARK)) != 0 ? NOTE_CHAIN_ADOPTED : 0;
	return false;
}

static bool is_from_agent(const struct packet *p)
{
	return (be16_to(p->mark) & CHAIN_MARK) != 0 || encap_is_marked(be16_to(p->mark), PASS_MASK);
}

// Returns true if an earlier owner must ask the others before its ended flow takes this packet. A repeated FIN that has
// already passed the present owner stays. The chain would not bring the packet back to a DIP that is not listed, so
// such a DIP lets it go only if its own connection is certainly closed, and the sender may know of a newer history.
COLD_PATH static bool must_defer(const struct agent *a, const struct packet *p, const struct flow_entry *flow,
                                 const struct chain_flow *f, const struct endpoint_owners *owners)
{
	const struct bucket_owners bucket = chain_find_owners(a, owners, f);
	if (chain_position(&bucket, flow->dip) == CHAIN_NOT_OWNER)
		return is_from_agent(p) && flow_entry_state(flow) == FLOW_CLOSED && !metering_is_client_end(a, flow, p);
	return (p->mark & be16_from(CHAIN_MARK)) == 0 || !metering_is_client_end(a, flow, p);
}

// Returns true if the packet should go on as if this DIP had no flow. An owner that defers gets the packet back before
// the search begins, and the client's next connection may be at any DIP that only the search asks.
COLD_PATH static bool must_search(const struct agent *a, const struct packet *p, const struct flow_entry *flow,
                                  const struct chain_flow *f, const struct endpoint_owners *owners)
{
	const enum flow_state state = flow_entry_state(flow);
	if (state != FLOW_RESET && (state != FLOW_CLOSED || metering_is_client_end(a, flow, p)))
		return false;
	return chain_find_owners(a, owners, f).more != MORE_NONE;
}

bool chain_resolve_ended(const struct agent *a, const struct packet *p, struct decision *d)
{
	const struct endpoint_owners *owners = chain_owners_of_flow(a, d->flow);
	const struct flow_tuple tuple = flow_entry_tuple(&a->flows, d->flow);
	struct chain_flow f = flow_of_packet(p);
	const bool may_have_stand_in = stand_in_search_is_due(be16_to(p->mark));
	if (owners == nullptr && may_have_stand_in)
		owners = present_owners(a, &p->ip);
	if (owners == nullptr || tcp_is_syn(p->ip.tcp_flags))
		return false;
	const bool is_searched = may_have_stand_in || search_round_of(be16_to(p->mark)) != SEARCH_NONE;
	if (!is_searched && chain_way_back(a, &tuple) != CHAIN_FROM_MUXES && !must_search(a, p, d->flow, &f, owners)) {
		if (!must_defer(a, p, d->flow, &f, owners))
			return false;
		f.ended_at = d->flow->dip;
	}
	d->by = BY_CHAIN;
	return !take_step(a, p, d, &f, owners);
}

bool chain_resolve_passed(const struct agent *a, const struct packet *p, struct decision *d)
{
	const struct endpoint_owners *owners = chain_owners_of_flow(a, d->flow);
	const struct chain_flow f = flow_of_packet(p);
	struct chain_step step;
	if (owners == nullptr || !balance_follow(a, p, d, &f, owners, &step))
		return false;
	d->by = BY_CHAIN;
	send_on(a, p, d, &step, nullptr);
	d->traffic = COUNT_NOTHING;
	return true;
}

bool chain_resolve_error(const struct agent *a, const struct packet *p, struct decision *d)
{
	const struct icmp_error *error = &p->error;
	const struct chain_flow f = {
		.remote = error->dst,
		.vip = error->src,
		.remote_port = error->dst_port,
		.vip_port = error->src_port,
		.protocol = error->protocol,
		.kind = CHAIN_ERROR,
		.remote6 = error->is_ip6 ? icmp_error_dst6(p->frame, error) : nullptr,
		.vip6 = error->is_ip6 ? icmp_error_src6(p->frame, error) : nullptr,
	};
	const struct endpoint_owners *owners =
		agent_config_lookup_owners(a->config, f.vip, f.vip_port, ip_protocol_of_endpoint(f.protocol));
	d->by = BY_CHAIN;
	if (owners == nullptr || take_step(a, p, d, &f, owners)) // an error is adopted nowhere
		decide_drop(d, DROP_ICMP_UNKNOWN);
	return true;
}
