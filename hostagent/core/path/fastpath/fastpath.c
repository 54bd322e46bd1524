#include "hostagent/core/path/fastpath/fastpath.h"

#include <stdcountof.h>
#include <string.h>

#include "common/base/hash.h"
#include "hostagent/core/chain/chain.h"
#include "hostagent/core/path/fastpath/messages.h"

// ---- Tunnel destinations that did not work ----

static struct fastpath_distrust *distrust_of(struct fastpath *f, struct addr_ref addr)
{
	return &f->distrusted[(uint32_t)(hash_mix64(addr.value) >> 32) % countof(f->distrusted)];
}

static void distrust(struct agent *a, struct addr_ref addr)
{
	const uint64_t distrust_us = FASTPATH_DISTRUST_MS * 1000ull;
	struct fastpath_distrust *d = distrust_of(a->fastpath, addr);
	bool is_in_a_row = addr_ref_equal(d->addr, addr) && mono_elapsed_us(d->until, a->now) < distrust_us;
	d->n_failed = is_in_a_row ? d->n_failed + 1 : 1;
	d->addr = addr;
	d->until = mono_add_us(a->now, distrust_us);
}

static void trust(struct fastpath *f, struct addr_ref addr)
{
	struct fastpath_distrust *d = distrust_of(f, addr);
	if (addr_ref_equal(d->addr, addr))
		d->n_failed = 0;
}

static bool is_distrusted(const struct agent *a, struct addr_ref addr)
{
	const struct fastpath_distrust *d = distrust_of(a->fastpath, addr);
	return addr_ref_equal(d->addr, addr) && d->n_failed >= FASTPATH_FAILURES && mono_is_before(a->now, d->until);
}

// ---- States ----

static uint32_t elapsed_ms(const struct agent *a, uint32_t since_ms)
{
	return a->fastpath->now_ms - since_ms;
}

static struct fastpath_flow *begin(struct agent *a, struct flow_entry *flow, enum fastpath_state state, uint32_t count)
{
	struct fastpath_flow *d = fastpath_flow_of(a, flow);
	if (flow_entry_has_fastpath(flow))
		fastpath_leave(a, flow);
	*d = (struct fastpath_flow){ .state = (uint8_t)state, .count = count, .heard_ms = a->fastpath->now_ms };
	flow->state |= FLOW_HAS_FASTPATH;
	return d;
}

// Those that are over are remembered for a while, and count no more.
static bool is_counted(const struct agent *a, const struct flow_entry *flow)
{
	return fastpath_flow_of(a, flow)->state == FASTPATH_DIRECT && !flow_state_is_over(flow_entry_state(flow));
}

void fastpath_pack(const struct agent *a, struct flow_entry *flow)
{
	const struct fastpath_flow *d = fastpath_flow_of(a, flow);
	// Of a packed flow nobody asks any more whether its VM's packets change the state.
	bool is_steady = flow_state_is_steady(flow->state & FLOW_STATE_MASK, FLOW_REPLY, 0);
	if (is_steady && !d->is_other && !flow_entry_is_escaped(flow) && d->vip != 0 &&
	    d->config == (uint32_t)a->config->version)
		flow_entry_pack(flow, d->way, (uint16_t)d->config, (uint16_t)d->waits_ms);
}

// When the last packet came direct is not known any more: should they come by the muxes from now on, that is seen all the same.
bool fastpath_unpack(const struct agent *a, struct flow_entry *flow)
{
	if (!flow_entry_is_packed(flow))
		return false;
	struct fastpath_flow *d = fastpath_flow_of(a, flow);
	uint32_t now_ms = a->fastpath->now_ms;
	d->waits_ms = flow->waits_ms == 0 ? 0 : now_ms - (uint16_t)(now_ms - flow->waits_ms);
	d->heard_ms = now_ms;
	flow_entry_unpack(&a->flows, flow);
	return true;
}

void fastpath_leave(struct agent *a, struct flow_entry *flow)
{
	(void)fastpath_unpack(a, flow);
	if (is_counted(a, flow))
		counter_add(&a->fastpath->n_direct, (uint64_t)-1);
	flow->state &= (uint8_t)~FLOW_HAS_FASTPATH;
}

void fastpath_on_moved(struct agent *a, const struct flow_entry *flow, bool was_over)
{
	bool is_over = flow_state_is_over(flow_entry_state(flow));
	if (was_over != is_over && fastpath_flow_of(a, flow)->state == FASTPATH_DIRECT)
		counter_add(&a->fastpath->n_direct, is_over ? (uint64_t)-1 : 1);
}

static void fall_back(struct agent *a, struct flow_entry *flow)
{
	fastpath_leave(a, flow);
	counter_add(&a->counters.fastpath_fallbacks, 1);
}

void fastpath_go_direct(struct agent *a, const struct flow_entry *flow)
{
	struct fastpath_flow *d = fastpath_flow_of(a, flow);
	d->most_bytes = fastpath_most_bytes(a, addr_ref_is_ip6(d->way));
	d->state = FASTPATH_DIRECT;
	d->is_asked = false;
	d->waits_ms = 0;
	counter_add(&a->fastpath->n_direct, is_counted(a, flow));
	counter_add(&a->counters.fastpath_agreed, 1);
}

static bool has_locator(const struct agent *a, const struct flow_entry *flow)
{
	return !addr_ref_is_none(agent_config_lookup_locator(a->config, flow->dip));
}

// Both sides know. Nothing may overtake what the VM sent since the state began.
static void agree(struct agent *a, const struct flow_entry *flow, struct fastpath_flow *d)
{
	d->config = (uint32_t)a->config->version;
	d->vip = (uint16_t)fastpath_vip_place(a->fastpath, flow->vip);
	d->is_located = has_locator(a, flow);
	d->heard_ms = 0;
	d->count = 0;
	d->state = FASTPATH_AGREED;
	d->n_in_a_row = 0;
	if (d->sent_ms == 0)
		fastpath_go_direct(a, flow);
}

static bool remote_is_peer(const struct agent *a, const struct flow_entry *flow)
{
	if (flow_entry_is_ip6(flow))
		return agent_config_is_fastpath_peer6(a->config, flow_table_addrs(&a->flows, flow)->remote);
	return agent_config_is_fastpath_peer(a->config, addr_ref_ip4(flow->remote)) &&
	       !agent_config_is_of_cluster(a->config, flow->remote, nullptr);
}

bool fastpath_is_allowed(const struct agent *a, const struct flow_entry *flow)
{
	return a->config->keys.signing.id != 0 && agent_config_has_fastpath(a->config, flow->vip) &&
	       remote_is_peer(a, flow) && !agent_config_is_machine(a->config, flow->dip);
}

// Is the other VM on this host?
static void find_here(const struct agent *a, struct fastpath_flow *d)
{
	d->is_here = !addr_ref_is_none(fastpath_local_dip(a, d->way, a->fastpath->ways6[d - a->fastpath->flows]));
	d->is_other = d->is_here || addr_ref_is_ip6(d->way);
}

// Stores the tunnel destination of the other VM. Returns false if this host cannot send there, or distrusts it.
static bool put_tunnel_dst(struct agent *a, const struct flow_entry *flow, struct fastpath_flow *d,
                           const struct pin_addr *way)
{
	struct encap_template t;
	if (!fastpath_parse_tunnel_dst(a, way, &d->way) || is_distrusted(a, d->way))
		return false;
	memcpy(a->fastpath->ways6[flow - a->flows.entries], way->bytes, IP6_ADDR_BYTES);
	encap_template_init(&t, a->settings.address, addr_ref_ip4(d->way));
	d->sum = t.sum;
	find_here(a, d);
	return true;
}

// ---- What the VM's packets do ----

static bool may_offer(struct agent *a, const struct flow_entry *flow)
{
	struct fastpath *f = a->fastpath;
	struct token_bucket *vip = &f->vip_limits[hash_mix64(flow->vip.value) % countof(f->vip_limits)];
	if (!fastpath_is_allowed(a, flow) || whole_has_flow(a, flow) || is_distrusted(a, flow->remote))
		return false;
	if (token_bucket_take(vip, a->now) && token_bucket_take(&f->offer_limit, a->now))
		return true;
	counter_add(&a->counters.fastpath_limited, 1);
	return false;
}

void fastpath_watch(struct agent *a, struct flow_entry *flow)
{
	if (a->fastpath != nullptr && flow_entry_protocol(flow) == IP_PROTO_UDP && !addr_ref_equal(flow->vip, flow->dip))
		(void)begin(a, flow, FASTPATH_WATCHED, 0);
}

void fastpath_on_begun(struct agent *a, const struct packet *p, struct flow_entry *flow)
{
	if (p->ip.protocol == IP_PROTO_TCP && flow->remote_port != FASTPATH_PORT && fastpath_is_allowed(a, flow))
		(void)begin(a, flow, FASTPATH_SYN, be32_to(packet_tcp(p)->seq));
}

bool fastpath_on_syn_ack(struct agent *a, const struct packet *p, struct flow_entry *flow)
{
	if (packet_is_piece(p) || !may_offer(a, flow))
		return false;
	(void)begin(a, flow, FASTPATH_OFFERED, fastpath_new_count(a->fastpath));
	counter_add(&a->counters.fastpath_offers, 1);
	return true;
}

// Of a flow that is under way.
static void offer_alone(struct agent *a, struct flow_entry *flow)
{
	uint8_t protocol = flow_entry_protocol(flow);
	bool is_under_way = flow_state_is_steady(flow->state & FLOW_STATE_MASK, FLOW_INBOUND, 0) &&
	                    (protocol == IP_PROTO_TCP || protocol == IP_PROTO_UDP);
	if (!is_under_way || !flow_entry_is_balanced(flow) || !may_offer(a, flow))
		return;
	struct fastpath_flow *d = begin(a, flow, FASTPATH_OFFERED, fastpath_new_count(a->fastpath));
	d->sent_ms = a->fastpath->now_ms;
	fastpath_say(a, flow, FASTPATH_OFFER, d->count);
	counter_add(&a->counters.fastpath_offers, 1);
}

// The seconds are spread over the flows.
void fastpath_on_second(struct agent *a, struct flow_entry *flow)
{
	uint32_t turn = (uint32_t)(flow - a->flows.entries) + flow->seen_s;
	if (flow->remote_port == FASTPATH_PORT)
		fastpath_watch(a, flow);
	else if (turn % FASTPATH_AGAIN_S == 0)
		offer_alone(a, flow);
}

// Queries the other side when the VM's data has waited too long. Returns false if that goes unanswered, too.
static bool wait_on(struct agent *a, struct flow_entry *flow, struct fastpath_flow *d)
{
	uint32_t patience = flow_entry_protocol(flow) == IP_PROTO_TCP ? FASTPATH_TCP_TIMEOUT_MS : FASTPATH_UDP_TIMEOUT_MS;
	if (d->waits_ms == 0 || elapsed_ms(a, d->waits_ms) < patience)
		return true;
	if (d->is_asked) {
		distrust(a, d->way);
		fall_back(a, flow);
		return false;
	}
	d->is_asked = true;
	d->waits_ms = a->fastpath->now_ms;
	d->count = fastpath_new_count(a->fastpath);
	fastpath_say(a, flow, FASTPATH_ASK, d->count);
	return true;
}

static bool reconsider_direct(struct agent *a, const struct packet *p, struct flow_entry *flow, struct fastpath_flow *d)
{
	if (d->config != (uint32_t)a->config->version) {
		d->config = (uint32_t)a->config->version;
		find_here(a, d);
		if (!fastpath_is_allowed(a, flow) ||
		    d->is_located != has_locator(a, flow)) { // the other side follows to the muxes
			fall_back(a, flow);
			return false;
		}
	}
	if (!fastpath_fits(p, d)) {
		fall_back(a, flow);
		return false;
	}
	return wait_on(a, flow, d);
}

// Nobody answers, or the handshake went by without an offer.
static bool is_in_vain(const struct agent *a, const struct flow_entry *flow, const struct fastpath_flow *d)
{
	switch ((enum fastpath_state)d->state) {
	case FASTPATH_SYN: return flow_entry_state(flow) != FLOW_SYN_OUT;
	case FASTPATH_OFFERED:
	case FASTPATH_ACCEPTED: return elapsed_ms(a, d->heard_ms) >= FASTPATH_UNANSWERED_MS;
	case FASTPATH_AGREED: return !fastpath_is_allowed(a, flow);
	case FASTPATH_WATCHED:
	case FASTPATH_WAITING:
	case FASTPATH_DIRECT: break;
	}
	return false;
}

bool fastpath_reconsider(struct agent *a, const struct packet *p, struct flow_entry *flow)
{
	struct fastpath_flow *d = fastpath_flow_of(a, flow);
	if (d->state == FASTPATH_DIRECT)
		return reconsider_direct(a, p, flow, d);
	bool is_repeated = d->state == FASTPATH_OFFERED && tcp_is_syn_ack(p->ip.tcp_flags);
	if (is_repeated || is_in_vain(a, flow, d)) {
		if (d->state == FASTPATH_OFFERED)
			distrust(a, flow->remote);
		fastpath_leave(a, flow);
		return false;
	}
	if (d->state == FASTPATH_AGREED && elapsed_ms(a, d->sent_ms) > FASTPATH_GAP_MS) {
		fastpath_go_direct(a, flow);
		return reconsider_direct(a, p, flow, d);
	}
	uint32_t n_in_a_row = d->n_in_a_row + p->n_packets;
	if (d->state == FASTPATH_AGREED)
		d->n_in_a_row = (uint8_t)(n_in_a_row < FASTPATH_STREAM_PACKETS ? n_in_a_row : FASTPATH_STREAM_PACKETS);
	d->sent_ms = a->fastpath->now_ms;
	return false;
}

// ---- What comes in ----

// What comes through muxes although the other side went direct was sent so since it does not trust that way any more.
void fastpath_hear_other(struct agent *a, struct flow_entry *flow, be16 mark)
{
	struct fastpath_flow *d = fastpath_flow_of(a, flow);
	if ((d->state == FASTPATH_AGREED || d->state == FASTPATH_WAITING) && mark == be16_from(FASTPATH_MARK))
		d->heard_ms = a->fastpath->now_ms;
	else if (d->state < FASTPATH_DIRECT && is_in_vain(a, flow, d))
		fastpath_leave(a, flow);
	else if ((mark & be16_from(CHAIN_MARK)) == 0 && d->state == FASTPATH_DIRECT && d->heard_ms != 0 &&
	         elapsed_ms(a, d->heard_ms) > FASTPATH_FELL_BACK_MS)
		fall_back(a, flow);
}

static bool is_expected(const struct flow_entry *flow, const struct fastpath_flow *d, enum fastpath_state state)
{
	return flow_entry_has_fastpath(flow) && d->state == state;
}

static bool is_same_tunnel_dst(const struct agent *a, const struct fastpath_flow *d, const struct fastpath_message *m)
{
	struct addr_ref named;
	return fastpath_parse_tunnel_dst(a, &m->way, &named) && addr_ref_equal(named, d->way);
}

// With the SYN-ACK inside, nothing of the VM can be in flight but what it sent again.
static enum drop_reason on_offered_syn_ack(struct agent *a, struct flow_entry *flow, const struct fastpath_message *m,
                                           const struct tcp_header *syn_ack)
{
	struct fastpath_flow *d = fastpath_flow_of(a, flow);
	if (flow_entry_state(flow) != FLOW_SYN_OUT)
		return DROP_FASTPATH_STALE;
	if (!is_expected(flow, d, FASTPATH_SYN))
		return DROP_NONE; // Fastpath was off when the SYN went out: the VM gets its answer all the same
	if (be32_to(syn_ack->ack) - d->count - 1 > FLOW_EARLY_BYTES)
		return DROP_FASTPATH_STALE;
	if (!fastpath_is_allowed(a, flow) || !put_tunnel_dst(a, flow, d, &m->way)) {
		fastpath_leave(a, flow);
		return DROP_NONE;
	}
	agree(a, flow, d);
	fastpath_answer(a, flow->dip, m, FASTPATH_ACCEPT, 0);
	return DROP_NONE;
}

// Nobody knows how old an offer is that comes alone: the other side has to confirm it.
static enum drop_reason on_offer(struct agent *a, struct flow_entry *flow, const struct fastpath_message *m)
{
	struct fastpath_flow *d = fastpath_flow_of(a, flow);
	if (!fastpath_is_allowed(a, flow))
		return DROP_NONE;
	bool has_agreed = flow_entry_has_fastpath(flow) && d->state >= FASTPATH_AGREED;
	if (has_agreed && !is_same_tunnel_dst(a, d, m))
		return DROP_FASTPATH_STALE;
	if (has_agreed) { // the other side forgot it, or this is an old one: nothing changes here
		fastpath_answer(a, flow->dip, m, FASTPATH_ACCEPT, 0);
		return DROP_NONE;
	}
	d = begin(a, flow, FASTPATH_ACCEPTED, fastpath_new_count(a->fastpath));
	d->sent_ms = a->fastpath->now_ms;
	if (put_tunnel_dst(a, flow, d, &m->way))
		fastpath_answer(a, flow->dip, m, FASTPATH_ACCEPT, d->count);
	else
		fastpath_leave(a, flow);
	return DROP_NONE;
}

static enum drop_reason on_accept(struct agent *a, struct flow_entry *flow, const struct fastpath_message *m)
{
	struct fastpath_flow *d = fastpath_flow_of(a, flow);
	if (!is_expected(flow, d, FASTPATH_OFFERED) || !fastpath_answers_offer(a, flow, m))
		return DROP_FASTPATH_STALE;
	trust(a->fastpath, flow->remote);
	if (!fastpath_is_allowed(a, flow) || !put_tunnel_dst(a, flow, d, &m->way)) {
		fastpath_leave(a, flow);
		return DROP_NONE;
	}
	agree(a, flow, d);
	if (m->count != 0)
		fastpath_answer(a, flow->dip, m, FASTPATH_CONFIRM, 0);
	return DROP_NONE;
}

static enum drop_reason on_confirm(struct agent *a, struct flow_entry *flow, const struct fastpath_message *m)
{
	struct fastpath_flow *d = fastpath_flow_of(a, flow);
	if (!flow_entry_has_fastpath(flow) || d->count == 0 || m->echo != d->count || d->state < FASTPATH_ACCEPTED)
		return DROP_FASTPATH_STALE;
	if (d->state == FASTPATH_ACCEPTED) {
		agree(a, flow, d);
		return DROP_NONE;
	}
	d->count = 0;
	if (d->state == FASTPATH_DIRECT && !is_same_tunnel_dst(a, d, m)) { // the other VM has got a locator
		fall_back(a, flow);
	} else if (d->state == FASTPATH_DIRECT) {
		(void)fastpath_unpack(a, flow);
		d->is_asked = false;
		d->waits_ms = 0;
	}
	return DROP_NONE;
}

// Who asks sends direct. If this side does not, it may as well.
static enum drop_reason on_ask(struct agent *a, struct flow_entry *flow, const struct fastpath_message *m)
{
	bool goes_on = fastpath_is_allowed(a, flow);
	fastpath_answer(a, flow->dip, m, goes_on ? FASTPATH_CONFIRM : FASTPATH_REFUSE, 0);
	if (goes_on && !flow_entry_has_fastpath(flow))
		offer_alone(a, flow);
	return DROP_NONE;
}

static enum drop_reason on_refuse(struct agent *a, struct flow_entry *flow, const struct fastpath_message *m)
{
	const struct fastpath_flow *d = fastpath_flow_of(a, flow);
	if (!flow_entry_has_fastpath(flow) || d->count == 0 || m->echo != d->count || d->state < FASTPATH_ACCEPTED)
		return DROP_FASTPATH_STALE;
	fall_back(a, flow);
	return DROP_NONE;
}

enum drop_reason fastpath_on_message(struct agent *a, struct flow_entry *flow, const struct fastpath_message *m,
                                     const struct tcp_header *syn_ack)
{
	bool is_for_client = m->kind == FASTPATH_OFFER;
	bool is_for_server = m->kind == FASTPATH_ACCEPT;
	if ((is_for_client && !flow_entry_is_snat(flow)) || (is_for_server && !flow_entry_is_balanced(flow)))
		return DROP_FASTPATH_MISDIRECTED;
	switch (m->kind) {
	case FASTPATH_OFFER: return syn_ack != nullptr ? on_offered_syn_ack(a, flow, m, syn_ack) : on_offer(a, flow, m);
	case FASTPATH_ACCEPT: return on_accept(a, flow, m);
	case FASTPATH_CONFIRM: return on_confirm(a, flow, m);
	case FASTPATH_ASK: return on_ask(a, flow, m);
	case FASTPATH_REFUSE: return on_refuse(a, flow, m);
	}
	return DROP_FASTPATH_MALFORMED;
}
