#include "hostagent/core/path/conntrack/pinning.h"

#include "hostagent/core/path/conntrack/owners.h"

// The whole address, which of IPv6 lies beside the flow.
static struct pin_addr pin_addr(struct addr_ref addr, const uint8_t *addr6)
{
	return addr_ref_is_ip6(addr) ? pin_addr_from_ip6(addr6) : pin_addr_from_ip4(addr_ref_ip4(addr));
}

void pinning_report(struct agent *a, const struct flow_entry *flow, enum pin_kind kind, uint64_t hash)
{
	const struct flow_tuple tuple = chain_tuple_of(a, flow);
	const struct pin pin = {
		.remote = pin_addr(tuple.remote, tuple.remote6),
		.vip = pin_addr(flow->vip, flow_table_addrs(&a->flows, flow)->vip),
		.dip = pin_addr(flow->dip, flow_table_addrs(&a->flows, flow)->dip),
		.remote_port = flow->remote_port,
		.vip_port = flow->vip_port,
		.protocol = flow_entry_protocol(flow),
		.kind = (uint8_t)kind,
	};
	(void)pin_reports_note(&a->pin_reports, &pin, hash, a->now);
}

void pinning_on_report(struct agent *a, const struct snat_order *order)
{
	struct pin pin = { .vip_port = be16_from(order->first_port),
		               .protocol = order->protocol,
		               .kind = order->health == SERVICE_WELL ? PIN_SERVING : PIN_FAILING };
	if (a->config == nullptr)
		return;
	addr_handles_expand(agent_handles(a), order->vip, pin.vip.bytes);
	addr_handles_expand(agent_handles(a), order->dip, pin.dip.bytes);
	pin.remote = pin.vip;
	const uint64_t hash = hash_bytes(&pin, sizeof pin, a->now.us); // a new mux needs it even if it has just been sent
	(void)pin_reports_note(&a->pin_reports, &pin, hash, a->now);
}

// ---- stand-in flows ----

// To the flow's own DIP. Another DIP of this host would not do, since a mux may be avoiding just that one.
static enum chain_way way_to(const struct agent *a, const struct flow_entry *flow)
{
	if (flow->state == FLOW_FREE || !flow_entry_is_balanced(flow) || flow_state_is_over(flow_entry_state(flow)) ||
	    !agent_owns_dip(a, flow->dip))
		return CHAIN_FROM_MUXES;
	const struct flow_tuple tuple = chain_tuple_of(a, flow);
	struct bucket_owners bucket;
	if (!chain_owners(a, &tuple, &bucket) || addr_ref_equal(bucket.dips[0], flow->dip))
		return CHAIN_FROM_MUXES;
	if (chain_position(&bucket, flow->dip) != CHAIN_NOT_OWNER)
		return CHAIN_BY_CHAIN;
	return bucket.more != MORE_NONE && chain_way_back(a, &tuple) != CHAIN_NOT_BACK ? CHAIN_BY_CHAIN : CHAIN_NOT_BACK;
}

COLD_PATH void pinning_on_stand_in(struct agent *a, const struct flow_entry *flow, uint64_t hash)
{
	struct pinning *p = &a->pinning;
	if (way_to(a, flow) == CHAIN_FROM_MUXES)
		return;
	counter_add(&a->counters.flows_stood_in, 1);
	if (!p->is_on)
		p->due = mono_add_us(a->now, PINNING_PASS_US);
	p->is_on = p->has_found = p->has_stood_in = true;
	pinning_report(a, flow, PIN_STAND_IN, hash);
}

void pinning_check_flow(struct agent *a, const struct flow_entry *flow)
{
	if (!a->pinning.has_found && way_to(a, flow) == CHAIN_NOT_BACK && !chain_is_out(a, flow))
		pinning_on_foreign_flows(a);
}

// A flow that began at a stand-in may have found an earlier owner there, and lose that cover when the generation expires.
static void look_at(struct agent *a, uint32_t idx)
{
	struct pinning *p = &a->pinning;
	const struct flow_entry *flow = &a->flows.entries[idx];
	const enum chain_way way = way_to(a, flow);
	p->has_found |= way == CHAIN_NOT_BACK || (way == CHAIN_BY_CHAIN && p->has_stood_in);
	if (way == CHAIN_NOT_BACK && token_bucket_take(&p->limit, a->now))
		pinning_report(a, flow, PIN_STAND_IN, hash_mix64(idx ^ a->now.us << 32));
}

static void end_pass(struct pinning *p, struct mono_time now)
{
	p->is_on = p->has_found;
	p->has_stood_in &= p->has_found;
	p->has_found = false;
	p->at = 0;
	p->due = mono_add_us(now, PINNING_PASS_US);
}

bool pinning_go_on(struct agent *a)
{
	struct pinning *p = &a->pinning;
	if (a->config == nullptr || mono_is_before(a->now, p->due))
		return false;
	for (uint32_t n = 0; n < PINNING_ENTRIES && a->pin_reports.n < PINS_MAX; n++) {
		if (p->at >= a->flows.high_water) {
			end_pass(p, a->now);
			return false;
		}
		if (!token_bucket_has(&p->limit, a->now))
			return false;
		look_at(a, p->at++);
	}
	return true;
}
