// A burst from the uplink, in three rounds: read each frame, prefetch its flow, and deliver it.
#include "hostagent/core/path/agent.h"
#include "hostagent/core/path/burst/as_is.h"
#include "hostagent/core/path/burst/direct6.h"
#include "hostagent/core/path/burst/plain.h"
#include "hostagent/core/path/burst/whole.h"
#include "hostagent/core/path/ingress/classify.h"
#include "hostagent/core/path/ingress/ingress.h"
#include "hostagent/core/path/lookup/lookup.h"
#include "hostagent/core/path/scalar/pipeline.h"

static void enter_scalar(const struct agent *a, struct agent_packet *p)
{
	p->wait = WAIT_SCALAR;
	ingress_uplink(a, p);
}

// From the burst path to the scalar one, as ingress would have read it.
static HOT_PATH void leave_burst_path(const struct agent *a, struct agent_packet *p)
{
	const uint8_t *outer = p->frame + ETH_BYTES;
	struct packet *in = packet_reset(p, FROM_MUX);
	if (p->wait == WAIT_BURST) {
		burst_parse(in, INBOUND_BURST_L3);
		in->dip = addr_ref_of_ip4(load32(outer + 16));
		in->mark = load16(outer + 4);
	} else {
		burst6_parse(in, INBOUND_BURST6_L3);
		in->dip = agent_lookup_handle(a, outer + 24);
		in->mark = load16(outer + 2);
	}
	p->wait = WAIT_SCALAR;
	in->port = agent_config_lookup_dip(a->config, in->dip);
	if (__builtin_expect(in->port == AGENT_NO_PORT, 0))
		ingress_uplink(a, p);
	else
		classify_message(a, in);
}

// ---- Round 2 ----

APART static void prefetch_other(const struct agent *a, struct agent_packet *p)
{
	if (p->wait == WAIT_PLAIN6) {
		p->in.candidate = flow_table_prefetch_entry6(&a->flows, p->in.hash);
	} else if (p->wait == WAIT_SCALAR) {
		lookup_prefetch_flow(a, &p->in);
		lookup_prefetch_target(a, &p->in);
	}
}

static HOT_PATH void prefetch(const struct agent *a, struct agent_packet *p)
{
	if (__builtin_expect(p->wait == WAIT_BURST, 1)) {
		p->in.candidate = flow_table_prefetch_entry(&a->flows, p->in.hash);
	} else if (p->wait == WAIT_BURST6) {
		p->in.candidate = flow_table_prefetch_entry6(&a->flows, p->in.hash);
	} else {
		if (p->wait == WAIT_PLAIN)
			p->in.candidate = flow_table_prefetch_entry(&a->flows, p->in.hash);
		else if (p->wait != WAIT_NOTHING)
			prefetch_other(a, p);
		return;
	}
	if (__builtin_expect(p->in.candidate != FLOW_NO_CANDIDATE, 1))
		return;
	leave_burst_path(a, p);
	lookup_prefetch_target(a, &p->in);
}

APART static void prefetch_all(const struct agent *a, struct agent_packet *packets, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		prefetch(a, &packets[i]);
	burst_prefetch_fastpath(a, packets, n);
}

// ---- Round 3 ----

APART static bool deliver_as_is(struct agent *a, struct agent_packet *p)
{
	return p->wait == WAIT_BURST ? as_is_burst_deliver(a, p, false)
	                             : p->wait == WAIT_BURST6 && as_is_burst_deliver(a, p, true);
}

APART static void deliver_rest(struct agent *a, struct agent_packet *p)
{
	if (p->wait == WAIT_PLAIN6 ? plain_burst_deliver(a, p, true)
	                           : p->wait == WAIT_BURST6 && direct_burst6_deliver(a, p))
		return;
	if (a->flows.n_as_is != 0 && deliver_as_is(a, p))
		return;
	if (p->wait == WAIT_BURST || p->wait == WAIT_BURST6)
		leave_burst_path(a, p);
	else
		enter_scalar(a, p);
	pipeline_run(a, p);
}

// Plain packets mostly follow each other. This and enter_plain take such a run, or else one other packet, and return the last one taken.
APART static struct agent_packet *deliver_plain(struct agent *a, struct agent_packet *p, const struct agent_packet *end)
{
	for (; plain_burst_deliver(a, p, false); p++)
		if (p + 1 == end || p[1].wait != WAIT_PLAIN)
			return p;
	deliver_rest(a, p);
	return p;
}

static HOT_PATH void deliver_all(struct agent *a, struct agent_packet *packets, uint32_t n)
{
	struct burst_sums sums = { 0 };
	for (struct agent_packet *p = packets, *end = packets + n; p != end; p++) {
		if (__builtin_expect(p->wait == WAIT_BURST, 1) && inbound_burst_deliver(a, p, &sums))
			continue;
		if (p->wait == WAIT_BURST6 && inbound_burst6_deliver(a, p, &sums))
			continue;
		if (p->wait == WAIT_SCALAR)
			pipeline_run(a, p);
		else if (p->wait == WAIT_PLAIN)
			p = deliver_plain(a, p, end);
		else if (p->wait != WAIT_NOTHING)
			deliver_rest(a, p);
	}
	counter_add(&a->counters.inbound_packets, sums.packets);
	counter_add(&a->counters.inbound_bytes, sums.bytes);
}

// ---- Round 1, and the burst ----

static inline bool is_to_us(const struct agent *a, const struct agent_packet *p, uint16_t ether_type)
{
	return p->len - ETH_BYTES <= UINT16_MAX && frame_ether_type(p->frame) == be16_from(ether_type) &&
	       mac_equal((const struct mac *)p->frame, &a->settings.uplink_mac);
}

APART static void enter_rest(struct agent *a, struct agent_packet *p)
{
	if (!is_to_us(a, p, ETHER_IP6) || !plain_burst_enter(a, p, burst6_beyond_max(a->least_vm_mtu), true))
		enter_scalar(a, p);
}

APART static struct agent_packet *enter_plain(struct agent *a, struct agent_packet *first,
                                              const struct agent_packet *end)
{
	const uint32_t beyond_max = burst_beyond_max(a->least_vm_mtu, BURST_PACKET_BYTES_MIN);
	struct agent_packet *p = first;
	while (p != end && is_to_us(a, p, ETHER_IP4) && plain_burst_enter(a, p, beyond_max, false))
		p++;
	if (p != first)
		return p - 1;
	enter_rest(a, p);
	return p;
}

static HOT_PATH void take_burst_as(struct agent *a, struct agent_packet *packets, uint32_t n, bool has_wholes)
{
	const struct inbound_burst burst = inbound_burst_of(a);
	struct whole_burst wholes = { 0 };
	for (struct agent_packet *p = packets, *end = packets + n; p != end; p++) {
		const uint32_t total = inbound_burst_read(a, &burst, p);
		if (__builtin_expect(total != 0, 1)) {
			if (!has_wholes || !whole_burst_deliver(a, &wholes, p, total))
				burst_wait(a, p, p->frame + INBOUND_BURST_L3, FLOW_INBOUND);
			continue;
		}
		if (is_to_us(a, p, ETHER_IP6) && inbound_burst6_enter(a, p, burst.beyond6_max))
			continue;
		p = enter_plain(a, p, end);
	}
	if (has_wholes) {
		counter_add(&a->counters.inbound_packets, wholes.n_packets);
		counter_add(&a->counters.inbound_bytes, wholes.n_bytes);
		counter_add(&a->counters.whole_inbound_packets, wholes.n_packets);
		if (wholes.n_packets == n)
			return;
	}
	prefetch_all(a, packets, n);
	deliver_all(a, packets, n);
}

// A copy of its own, so that hosts without whole VIPs pay nothing for them.
APART static void take_burst_with_wholes(struct agent *a, struct agent_packet *packets, uint32_t n)
{
	take_burst_as(a, packets, n, true);
}

void agent_inbound(struct agent *a, struct agent_packet *packets, uint32_t n)
{
	if (a->config == NULL)
		agent_inbound_scalar(a, packets, n);
	else if (whole_any(a))
		take_burst_with_wholes(a, packets, n);
	else
		take_burst_as(a, packets, n, false);
}

void agent_inbound_scalar(struct agent *a, struct agent_packet *packets, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		enter_scalar(a, &packets[i]);
	prefetch_all(a, packets, n);
	for (uint32_t i = 0; i < n; i++)
		pipeline_run(a, &packets[i]);
}
