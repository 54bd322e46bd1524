// A burst from the uplink, in rounds (burst/rounds.h): read each frame, prefetch its flow, and deliver it.
#include "common/base/cpu.h"
#include "hostagent/core/path/agent.h"
#include "hostagent/core/path/burst/as_is.h"
#include "hostagent/core/path/burst/known.h"
#include "hostagent/core/path/burst/plain.h"
#include "hostagent/core/path/burst/rounds.h"
#include "hostagent/core/path/burst/syn.h"
#include "hostagent/core/path/burst/whole.h"
#include "hostagent/core/path/ingress/classify.h"
#include "hostagent/core/path/ingress/ingress.h"
#include "hostagent/core/path/lookup/lookup.h"
#include "hostagent/core/path/scalar/pipeline.h"

struct inbound_burst {
	struct usual_start usual[2]; // by family
	uint32_t n_syns;
	uint32_t n_followed; // of them
	const struct packet *syns[AGENT_BURST]; // whose slots round 2 has prefetched
};

static void enter_scalar(const struct agent *a, struct agent_packet *p)
{
	p->wait = WAIT_SCALAR;
	ingress_uplink(a, p);
}

// From the burst path to the scalar one, as ingress would have read it.
static HOT_PATH void leave_burst_path(const struct agent *a, struct agent_packet *p)
{
	struct packet *in = packet_reset(p, FROM_MUX);
	if (p->wait == WAIT_BURST)
		burst_parse(in, in->ip.l3_off, false);
	else
		burst_parse(in, in->ip.l3_off, true);
	p->wait = WAIT_SCALAR;
	classify_message(a, in);
}

// ---- Round 2 ----

APART static void prefetch_tracked(const struct agent *a, const struct agent_packet *p)
{
	if (p->in.ip.is_ip6)
		(void)flow_table_prefetch_entry6(&a->flows, whole_burst_tracked_hash(a, p, true));
	else
		(void)flow_table_prefetch_entry(&a->flows, whole_burst_tracked_hash(a, p, false));
}

// These packets of a group have no flow or were read by ingress.
APART static void prefetch_rest(const struct agent *a, struct inbound_burst *burst, struct agent_packet *const *rest,
                                struct agent_packet *const *end)
{
	const void *room[ROUNDS_GROUP];
	struct round_lines lines = { .at = room };
	for (; rest != end; rest++) {
		struct agent_packet *p = *rest;
		if (p->wait == WAIT_SCALAR) {
			lookup_prefetch_flow(a, &p->in);
		} else {
			leave_burst_path(a, p);
			if (whole_any(a) && !tcp_is_syn(p->in.ip.tcp_flags) && a->config->has_walls[p->in.port])
				prefetch_tracked(a, p);
		}
		if (!lookup_find_target(a, &p->in))
			continue;
		round_lines_add_bucket(&lines, a, p->in.target.reply_hash);
		if (rounds_have_many_meters(a) && p->in.target.endpoint != NULL) {
			syn_burst_prefetch_slots(a, &p->in);
			burst->syns[burst->n_syns++] = &p->in;
		}
	}
	(void)round_lines_prefetch(&lines);
}

// False: the packet is for prefetch_rest.
static HOT_PATH bool prefetch(const struct agent *a, struct round_arrays arrays, struct agent_packet *p)
{
	if (__builtin_expect(p->wait < WAIT_BURST, 0))
		return p->wait == WAIT_NOTHING;
	return rounds_find_flow(a, arrays, p) || p->wait >= WAIT_PLAIN;
}

APART static void prefetch_group(struct agent *a, void *state, struct agent_packet *first,
                                 const struct agent_packet *end)
{
	const struct round_arrays arrays = round_arrays_of(a);
	struct agent_packet *rest[ROUNDS_GROUP];
	size_t n_rest = 0;
	for (struct agent_packet *p = first; p != end; p++)
		if (__builtin_expect(!prefetch(a, arrays, p), 0))
			rest[n_rest++] = p;
	if (n_rest != 0)
		prefetch_rest(a, state, rest, rest + n_rest);
}

static inline void follow_group(struct agent *a, void *state, struct agent_packet *first,
                                const struct agent_packet *end)
{
	struct inbound_burst *burst = state;
	rounds_follow_flows(a, first, end, FLOW_INBOUND);
	for (; burst->n_followed < burst->n_syns && burst->syns[burst->n_followed] < &end->in; burst->n_followed++)
		syn_burst_prefetch_items(a, burst->syns[burst->n_followed]);
}

// ---- Round 3 ----

static HOT_PATH bool deliver_to_vip(struct agent *a, struct agent_packet *p)
{
	if (syn_burst_may_take(&p->in))
		return syn_burst_deliver(a, p);
	return (p->in.candidate != FLOW_NO_CANDIDATE || whole_any(a)) && known_burst_may_take(&p->in) &&
	       known_burst_deliver(a, p);
}

static HOT_PATH void deliver_parsed(struct agent *a, struct agent_packet *p)
{
	if (p->in.origin != FROM_MUX || !deliver_to_vip(a, p))
		pipeline_run(a, p);
}

APART static void deliver_rest(struct agent *a, struct agent_packet *p)
{
	if (p->wait == WAIT_PLAIN6 && plain_burst_deliver(a, p, true))
		return;
	if (p->wait == WAIT_BURST || p->wait == WAIT_BURST6)
		leave_burst_path(a, p);
	else
		enter_scalar(a, p);
	deliver_parsed(a, p);
}

static HOT_PATH void deliver(struct agent *a, struct agent_packet *p, struct burst_sums *sums)
{
	if (__builtin_expect(p->wait == WAIT_BURST, 1)) {
		if (inbound_burst_deliver(a, p, sums, false) || as_is_burst_deliver(a, p, sums, false))
			return;
	} else if (p->wait == WAIT_BURST6) {
		if (inbound_burst_deliver(a, p, sums, true) || as_is_burst_deliver(a, p, sums, true))
			return;
	} else if (p->wait == WAIT_SCALAR) {
		deliver_parsed(a, p);
		return;
	} else if (p->wait == WAIT_NOTHING || (p->wait == WAIT_PLAIN && plain_burst_deliver(a, p, false))) {
		return;
	}
	deliver_rest(a, p);
}

APART static void deliver_group(struct agent *a, void *state, struct agent_packet *first,
                                const struct agent_packet *end)
{
	struct burst_sums sums = { 0 };
	for (struct agent_packet *p = first; p != end; p++)
		deliver(a, p, &sums);
	counter_add(&a->counters.inbound_packets, sums.packets);
	counter_add(&a->counters.inbound_bytes, sums.bytes);
}

// ---- Round 1, and the burst ----

// `wholes`: NULL if the host has no whole VIPs.
FOR_EACH_FAMILY bool enter_tunnelled(struct agent *a, struct whole_burst *wholes, struct agent_packet *p,
                                     bool is_outer6, bool is_ip6)
{
	const uint8_t *ip = p->frame + ETH_BYTES + (is_outer6 ? ENCAP6_BYTES : ENCAP_BYTES);
	if (!inbound_burst_read(a, p, is_outer6, is_ip6))
		return false;
	const struct addr_ref vip = is_ip6 ? agent_lookup_handle(a, ip + 24) : addr_ref_of_ip4(load32(ip + 16));
	if (is_ip6) {
		p->in.ip.src = flow_table_addr_hash(&a->flows, ip + 8);
		p->in.ip.dst = vip;
	}
	const bool may_be_whole = wholes != NULL && a->config->may_have_whole[p->in.port];
	const struct agent_whole *w = may_be_whole ? whole_map_lookup(&a->config->wholes, vip) : NULL;
	if (w != NULL) {
		if (a->config->has_walls[p->in.port])
			flow_table_prefetch(&a->flows, whole_burst_tracked_hash(a, p, is_ip6));
		else if (!is_ip6 && whole_burst_deliver(a, wholes, p, w))
			return true;
	}
	burst_wait(a, p, ip, FLOW_INBOUND, is_ip6);
	return true;
}

FOR_EACH_FAMILY bool enter_family(struct agent *a, struct whole_burst *wholes, bool has_members, struct agent_packet *p,
                                  bool is_ip6)
{
	const uint8_t protocol = p->frame[ETH_BYTES + (is_ip6 ? 6 : 9)];
	if (protocol == (is_ip6 ? IP_PROTO_IPIP : IP_PROTO_IP6)) // to a via
		return enter_tunnelled(a, wholes, p, is_ip6, !is_ip6);
	return plain_burst_enter(a, p, has_members, is_ip6);
}

static HOT_PATH bool enter_other(struct agent *a, struct whole_burst *wholes, bool has_members, struct agent_packet *p)
{
	if (__builtin_expect(p->len < ETH_BYTES + IP4_BYTES || (p->len & AGENT_LARGE) != 0 ||
	                         !mac_equal((const struct mac *)p->frame, &a->settings.uplink_mac),
	                     0))
		return false;
	if (frame_ether_type(p->frame) == be16_from(ETHER_IP4))
		return enter_family(a, wholes, has_members, p, false);
	return frame_ether_type(p->frame) == be16_from(ETHER_IP6) && enter_family(a, wholes, has_members, p, true);
}

static HOT_PATH bool enter_frame(struct agent *a, const struct inbound_burst *burst, struct whole_burst *wholes,
                                 bool has_members, struct agent_packet *p)
{
	if (__builtin_expect(inbound_burst_is_usual(p, &burst->usual[0], false), 1))
		return enter_tunnelled(a, wholes, p, false, false);
	if (inbound_burst_is_usual(p, &burst->usual[1], true))
		return enter_tunnelled(a, wholes, p, true, true);
	return enter_other(a, wholes, has_members, p);
}

static HOT_PATH bool enter_each(struct agent *a, const struct inbound_burst *burst, struct whole_burst *wholes,
                                bool has_members, struct agent_packet *first, const struct agent_packet *end)
{
	const void *room[ROUNDS_GROUP];
	struct round_lines lines = { .at = room };
	for (struct agent_packet *p = first; p != end; p++) {
		if (!enter_frame(a, burst, wholes, has_members, p))
			enter_scalar(a, p);
		if (p->wait != WAIT_NOTHING)
			round_lines_add_packet(&lines, a, p);
	}
	return round_lines_prefetch(&lines);
}

APART static bool enter_group(struct agent *a, void *state, struct agent_packet *first, const struct agent_packet *end)
{
	return enter_each(a, state, NULL, false, first, end);
}

static HOT_PATH bool enter_with_wholes(struct agent *a, const struct inbound_burst *burst, bool has_members,
                                       struct agent_packet *first, const struct agent_packet *end)
{
	struct whole_burst wholes = { 0 };
	const bool has_waiting = enter_each(a, burst, &wholes, has_members, first, end);
	counter_add(&a->counters.inbound_packets, wholes.n_packets);
	counter_add(&a->counters.inbound_bytes, wholes.n_bytes);
	counter_add(&a->counters.whole_inbound_packets, wholes.n_packets);
	return has_waiting;
}

// Copies of their own, so that hosts without whole VIPs or members pay nothing for them.
APART static bool enter_group_with_wholes(struct agent *a, void *state, struct agent_packet *first,
                                          const struct agent_packet *end)
{
	return enter_with_wholes(a, state, false, first, end);
}

APART static bool enter_group_with_members(struct agent *a, void *state, struct agent_packet *first,
                                           const struct agent_packet *end)
{
	return enter_each(a, state, NULL, true, first, end);
}

APART static bool enter_group_with_both(struct agent *a, void *state, struct agent_packet *first,
                                        const struct agent_packet *end)
{
	return enter_with_wholes(a, state, true, first, end);
}

void agent_inbound(struct agent *a, struct agent_packet *packets, uint32_t n)
{
#ifdef CPU_HAS_TWINS
	if (cpu_has_avx2()) {
		agent_inbound_avx2(a, packets, n);
		return;
	}
#endif
	struct inbound_burst burst;
	burst.n_syns = burst.n_followed = 0;
	if (a->config == NULL) {
		agent_inbound_scalar(a, packets, n);
		return;
	}
	inbound_burst_usual(a, &burst.usual[0], false);
	inbound_burst_usual(a, &burst.usual[1], true);
	struct burst_rounds rounds = { enter_group, prefetch_group, follow_group, deliver_group };
	if (a->config->n_networks > 0)
		rounds.enter = whole_any(a) ? enter_group_with_both : enter_group_with_members;
	else if (whole_any(a))
		rounds.enter = enter_group_with_wholes;
	rounds_run(a, &burst, packets, n, rounds);
}

void agent_inbound_scalar(struct agent *a, struct agent_packet *packets, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		enter_scalar(a, &packets[i]);
	for (uint32_t i = 0; i < n; i++)
		pipeline_run(a, &packets[i]);
}
