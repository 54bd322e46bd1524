// A burst from VMs, in rounds (burst/rounds.h): read each frame, prefetch its flow, and send it on its way.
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
#include "hostagent/core/path/output/egress.h"
#include "hostagent/core/path/scalar/pipeline.h"

static void enter_scalar(const struct agent *a, struct agent_packet *p)
{
	p->wait = WAIT_SCALAR;
	ingress_vm(a, p);
}

// From the burst path to the scalar one, as ingress would have read it.
FOR_EACH_FAMILY void leave_burst_path(const struct agent *a, struct agent_packet *p, bool is_ip6)
{
	struct packet *in = packet_reset(p, FROM_VM);
	burst_parse(in, ETH_BYTES, is_ip6);
	if (!is_ip6)
		in->peer = in->ip.dst;
	in->dip = in->ip.src;
	in->port = p->port;
	p->wait = WAIT_SCALAR;
	classify_service(a, in);
}

// ---- Round 2: the flow is on its way, or, when it will be a new one of SNAT, what says which ports are in use ----

APART static void prefetch_leased(const struct agent *a, struct agent_packet *p)
{
	p->in.candidate = as_is_burst_find_leased(a, p);
}

// Returns whether the packet is for prefetch_rest. One without a flow may need none, unless it is a SYN.
static HOT_PATH bool prefetch(const struct agent *a, struct round_arrays arrays, struct agent_packet *p)
{
	if (__builtin_expect(p->wait < WAIT_BURST, 0))
		return p->wait == WAIT_SCALAR;
	if (rounds_find_flow(a, arrays, p))
		return false;
	if (p->wait >= WAIT_AS_IS) {
		prefetch_leased(a, p);
		return false;
	}
	const bool is_ip6 = p->wait == WAIT_BURST6;
	const uint8_t *ip = p->frame + ETH_BYTES;
	p->wait = is_ip6 ? WAIT_PLAIN6 : WAIT_PLAIN;
	return tcp_is_syn(is_ip6 ? burst_tcp_flags(ip, true) : burst_tcp_flags(ip, false));
}

// The SYNs of a burst for which SNAT may choose a port.
struct new_connections {
	uint32_t n;
	uint32_t n_followed; // of them
	uint8_t n_of_group[AGENT_BURST / ROUNDS_GROUP];
	const struct agent_packet *packets;
	struct snat_lead leads[AGENT_BURST];
};

// Of these packets of a group, a bit for each.
APART static void prefetch_rest(const struct agent *a, struct new_connections *news, struct agent_packet *first,
                                uint32_t rest)
{
	const void *room[ROUNDS_GROUP];
	struct round_lines lines = { .at = room };
	struct snat_lead *leads = news->leads + news->n;
	for (; rest != 0; rest &= rest - 1) {
		struct agent_packet *p = first + __builtin_ctz(rest);
		const struct parsed *ip = &p->in.ip;
		if (p->wait == WAIT_SCALAR)
			lookup_prefetch_flow(a, &p->in);
		else
			leave_burst_path(a, p, p->wait == WAIT_PLAIN6);
		if (!lookup_expects_snat(a, &p->in))
			continue;
		const struct snat_lead lead = snat_lead_of(a->snat, snat_dip_lookup(a->snat, ip->src), ip->dst, ip->dst_port);
		leads[lines.n] = lead;
		lines.at[lines.n++] = snat_lead_line(a->snat, &lead);
	}
	news->n += (uint32_t)lines.n;
	news->n_of_group[(first - news->packets) / ROUNDS_GROUP] = (uint8_t)lines.n;
	(void)round_lines_prefetch(&lines);
}

APART static void prefetch_ports(const struct agent *a, struct new_connections *news, const struct agent_packet *first)
{
	const uint32_t n = news->n_of_group[(first - news->packets) / ROUNDS_GROUP];
	const void *room[ROUNDS_GROUP];
	struct round_lines lines = { .at = room };
	const struct snat_lead *leads = news->leads + news->n_followed;
	while (lines.n < n)
		round_lines_add_bucket(&lines, a, snat_guess_hash(a->snat, &a->flows, &leads[lines.n]));
	news->n_followed += n;
	(void)round_lines_prefetch(&lines);
}

APART static void prefetch_group(struct agent *a, void *state, struct agent_packet *first,
                                 const struct agent_packet *end)
{
	struct outbound_burst *burst = state;
	const struct round_arrays arrays = round_arrays_of(a);
	uint32_t rest = 0;
	for (struct agent_packet *p = first; p != end; p++)
		if (prefetch(a, arrays, p))
			rest |= 1u << (p - first);
	if (rest != 0)
		prefetch_rest(a, burst->news, first, rest);
}

static inline void follow_group(struct agent *a, void *state, struct agent_packet *first,
                                const struct agent_packet *end)
{
	const struct outbound_burst *burst = state;
	rounds_follow_flows(a, first, end, FLOW_REPLY);
	if (burst->news->n_followed < burst->news->n)
		prefetch_ports(a, burst->news, first);
}

// ---- Round 3 ----

static HOT_PATH void forward_parsed(struct agent *a, struct agent_packet *p)
{
	const bool is_done =
		syn_burst_may_take(&p->in) ? syn_burst_send(a, p) : known_burst_may_take(&p->in) && known_burst_send(a, p);
	if (!is_done)
		pipeline_run(a, p);
}

APART static void forward_rest4(struct agent *a, struct agent_packet *p)
{
	leave_burst_path(a, p, false);
	forward_parsed(a, p);
}

APART static void forward_rest6(struct agent *a, struct agent_packet *p)
{
	if (plain_burst_send(a, p, true))
		return;
	leave_burst_path(a, p, true);
	forward_parsed(a, p);
}

APART static void forward_as_is(struct agent *a, const struct outbound_burst *burst, struct agent_packet *p)
{
	if (p->wait == WAIT_AS_IS6 ? as_is_burst_send(a, burst, p, true) : as_is_burst_send(a, burst, p, false))
		return;
	enter_scalar(a, p);
	forward_parsed(a, p);
}

static HOT_PATH void forward_one(struct agent *a, const struct outbound_burst *burst, struct agent_packet *p,
                                 struct burst_sums *sums)
{
	if (__builtin_expect(p->wait == WAIT_BURST, 1) && outbound_burst_forward(a, burst, p, sums, false))
		return;
	if (p->wait == WAIT_BURST6 && outbound_burst_forward(a, burst, p, sums, true))
		return;
	if (p->wait == WAIT_BURST || p->wait == WAIT_PLAIN) {
		if (!plain_burst_send(a, p, false))
			forward_rest4(a, p);
	} else if (p->wait == WAIT_SCALAR) {
		forward_parsed(a, p);
	} else if (p->wait >= WAIT_AS_IS) {
		forward_as_is(a, burst, p);
	} else if (p->wait != WAIT_NOTHING) {
		forward_rest6(a, p);
	}
}

APART static void forward_group(struct agent *a, void *state, struct agent_packet *first,
                                const struct agent_packet *end)
{
	struct burst_sums sums = { 0 };
	for (struct agent_packet *p = first; p != end; p++)
		forward_one(a, state, p, &sums);
	counter_add(&a->counters.outbound_packets, sums.packets);
	counter_add(&a->counters.outbound_bytes, sums.bytes);
	counter_add(&a->counters.fastpath_packets, sums.direct_packets);
	counter_add(&a->counters.fastpath_bytes, sums.direct_bytes);
}

// May it be a reply that must take a route (resolve/routed.h)?
static bool may_need_route(const struct agent *a, const struct agent_packet *p)
{
	if (a->config->network_of_port[p->port] == NULL)
		return false;
	if (p->wait != WAIT_BURST && p->wait != WAIT_BURST6)
		return p->wait >= WAIT_AS_IS;
	const struct flow_entry *e = &a->flows.entries[p->in.candidate];
	const bool is_ip6 = p->wait == WAIT_BURST6;
	if (e->state == FLOW_FREE || flow_entry_is_ip6(e) != is_ip6)
		return true;
	return network_vip_needs_route(a, e->vip, e->dip, p->frame + ETH_BYTES + (is_ip6 ? 24 : 16));
}

// A step of its own, so that hosts without routes pay nothing for them.
APART static void forward_group_with_routes(struct agent *a, void *state, struct agent_packet *first,
                                            const struct agent_packet *end)
{
	for (struct agent_packet *p = first; p != end; p++)
		if (p->wait >= WAIT_BURST && may_need_route(a, p))
			enter_scalar(a, p);
	forward_group(a, state, first, end);
}

// ---- Round 1, and the burst ----

static HOT_PATH bool enter_each(struct agent *a, struct outbound_burst *burst, struct agent_packet *first,
                                const struct agent_packet *end, bool has_wholes)
{
	struct whole_burst wholes = { 0 };
	const void *room[ROUNDS_GROUP];
	struct round_lines lines = { .at = room };
	for (struct agent_packet *p = first; p != end; p++) {
		if (__builtin_expect(outbound_burst_is_usual(a, burst, p, false), 1)) {
			if (has_wholes && whole_burst_send(a, burst, &wholes, p))
				continue;
			if (!outbound_burst_enter(a, burst, p, false))
				enter_scalar(a, p);
		} else if (!outbound_burst_is_usual(a, burst, p, true) || !outbound_burst_enter(a, burst, p, true)) {
			enter_scalar(a, p);
		}
		round_lines_add_packet(&lines, a, p);
	}
	if (has_wholes) {
		counter_add(&a->counters.outbound_packets, wholes.n_packets);
		counter_add(&a->counters.outbound_bytes, wholes.n_bytes);
		counter_add(&a->counters.whole_outbound_packets, wholes.n_packets);
	}
	return round_lines_prefetch(&lines);
}

APART static bool enter_group(struct agent *a, void *state, struct agent_packet *first, const struct agent_packet *end)
{
	return enter_each(a, state, first, end, false);
}

// A copy of its own, so that hosts without whole VIPs pay nothing for them.
APART static bool enter_group_with_wholes(struct agent *a, void *state, struct agent_packet *first,
                                          const struct agent_packet *end)
{
	return enter_each(a, state, first, end, true);
}

APART static void forward_burst(struct agent *a, struct agent_packet *packets, uint32_t n)
{
	struct new_connections news;
	memset(&news, 0, offsetof(struct new_connections, packets));
	news.packets = packets;
	struct outbound_burst burst;
	outbound_burst_init(&burst, a, &news);
	const bool has_wholes = n > 0 && a->config->may_have_whole[packets[0].port]; // a burst is mostly of one VM
	rounds_run(a, &burst, packets, n,
	           (struct burst_rounds){ has_wholes ? enter_group_with_wholes : enter_group, prefetch_group, follow_group,
	                                  a->config->had_routes ? forward_group_with_routes : forward_group });
}

static void forward_each(struct agent *a, struct agent_packet *packets, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		enter_scalar(a, &packets[i]);
	for (uint32_t i = 0; i < n; i++)
		pipeline_run(a, &packets[i]);
}

APART static void forward_limited(struct agent *a, struct agent_packet *packets, uint32_t n,
                                  void (*forward)(struct agent *a, struct agent_packet *packets, uint32_t n))
{
	struct sender senders[AGENT_BURST];
	const uint32_t n_senders = egress_note_senders(a, packets, n, senders);
	forward(a, packets, n);
	egress_limit(a, packets, n_senders, senders);
}

void agent_outbound(struct agent *a, struct agent_packet *packets, uint32_t n)
{
#ifdef CPU_HAS_TWINS
	if (cpu_has_avx2()) {
		agent_outbound_avx2(a, packets, n);
		return;
	}
#endif
	if (a->config == NULL)
		forward_each(a, packets, n);
	else if (a->config->has_egress_limits)
		forward_limited(a, packets, n, forward_burst);
	else
		forward_burst(a, packets, n);
}

void agent_outbound_scalar(struct agent *a, struct agent_packet *packets, uint32_t n)
{
	if (a->config != NULL && a->config->has_egress_limits)
		forward_limited(a, packets, n, forward_each);
	else
		forward_each(a, packets, n);
}
