#include "mux/core/path/gate.h"

#include "common/packet/fragments.h"
#include "common/packet/icmp_error.h"
#include "mux/core/path/member_tunnel.h"
#include "mux/core/path/relay.h"
#include "mux/core/path/verdict.h"
#include "mux/core/path/vip_ping.h"
#include "common/base/allowance.h"
#include "mux/core/tables/family.h"

void gate_init(struct gate *g, uint64_t max_pps, struct mono_time now)
{
	overload_init(&g->overload, max_pps);
	g->window_begun = now;
	g->window = 1;
	g->level = FAIR_SHARE_UNLIMITED;
	g->dues = g->own_dues;
	g->syns = &g->own_syns;
}

void gate_share_limits(struct gate *g, struct gate *other)
{
	g->dues = other->own_dues;
}

uint64_t gate_read_clock(const struct gate *g)
{
	return allowance_time((g->clock.read_ns(g->clock.user) - g->clock_offset_ns) / 1000);
}

// ---- what a packet is ----

// A member's tunnel meets the lists and limits of the packet inside, with the member as its client.
COLD_PATH static void read_member_tunnel(const struct mux_tables *t, const uint8_t *frame, struct parsed *p)
{
	struct member_tunnel tunnel;
	if (!member_tunnel_parse(t, frame, p, &tunnel))
		return;
	tunnel.inner.src = p->src;
	tunnel.inner.l3_off = p->l3_off;
	tunnel.inner.l3_bytes = p->l3_bytes;
	*p = tunnel.inner;
}

// False: it is malformed, or neither IPv4 nor IPv6.
static bool read_packet(const struct mux_worker *w, const struct mux_tables *t, const uint8_t *frame, uint32_t len,
                        struct parsed *p)
{
	if (len < ETH_BYTES)
		return false;
	be16 type = frame_ether_type(frame);
	enum drop_reason reason;
	if (__builtin_expect(type == be16_from(ETHER_IP4), 1)) {
		reason = parse_ip4(frame, len, ETH_BYTES, p);
	} else if (type == be16_from(ETHER_IP6)) {
		reason = parse_ip6(frame, len, ETH_BYTES, p);
		if (reason == DROP_NONE || reason == DROP_FRAGMENT)
			p->dst = vip_of_destination6(t, family_find_handle(w->settings.handles, parsed_dst6(frame, p)),
			                             parsed_dst6(frame, p));
	} else {
		return false;
	}
	struct fragment fragment;
	if (__builtin_expect(reason == DROP_FRAGMENT, 0) && fragment_parse(frame, p, &fragment) == DROP_NONE &&
	    fragment.begin == 0)
		fragment_read_ports(frame, p); // the others go where it goes, or nowhere
	if (reason != DROP_NONE && reason != DROP_FRAGMENT)
		return false;
	if (!p->is_ip6 && addr_ref_is_handle(p->dst))
		p->dst = ADDR_REF_NONE; // what an IPv4 packet says is no handle
	if (reason == DROP_NONE && ip_protocol_is_tunnel(p->protocol))
		read_member_tunnel(t, frame, p);
	return true;
}

// ---- what is asked ----

// The list of a VIP's VM, of a packet that is for the VM. ICMP errors come from any router: the host judges them by the packet inside. Later
// fragments that may be an endpoint's follow their first one.
APART static const struct endpoint_policy *find_list_of_vm(const struct mux_tables *t, const uint8_t *frame,
                                                           const struct parsed *p)
{
	const struct endpoint_policy *list = vip_policies_lookup(t->vip_policies, vip_own_key(p->dst));
	struct parsed again;
	if (list == NULL)
		return NULL;
	if (ip_protocol_is_icmp(p->protocol)) {
		const uint32_t len = (uint32_t)p->l3_off + p->l3_bytes;
		const enum drop_reason whole =
			p->is_ip6 ? parse_ip6(frame, len, p->l3_off, &again) : parse_ip4(frame, len, p->l3_off, &again);
		return whole == DROP_NONE && icmp_kind_of(frame, p) == ICMP_KIND_ERROR ? NULL : list;
	}
	if ((vip_lookup(t, p->dst, 0, 0)->traits & VIP_HAS_ONLY_VM) != 0 || p->protocol == 0)
		return list;
	const bool lacks_ports = (p->protocol == IP_PROTO_TCP || p->protocol == IP_PROTO_UDP) && p->dst_port == 0;
	return lacks_ports || vip_lookup(t, p->dst, p->dst_port, ip_protocol_of_endpoint(p->protocol)) != NULL ? NULL
	                                                                                                       : list;
}

static inline const struct endpoint_policy *find_list(const struct mux_tables *t, const uint8_t *frame,
                                                      const struct parsed *p)
{
	const uint8_t protocol = ip_protocol_of_endpoint(p->protocol);
	const uint64_t key = vip_key(p->dst, p->dst_port, protocol);
	const struct endpoint_policy *e = vip_policies_lookup(t->vip_policies, key);
	const struct vip_entry *range = e == NULL && t->n_ranges > 0 ? vip_lookup_range(t, p->dst, key) : NULL;
	if (range != NULL) // its list is under its first port
		e = vip_policies_lookup(t->vip_policies, range->key);
	return e == NULL && t->n_vms > 0 ? find_list_of_vm(t, frame, p) : e;
}

static bool is_denied(const struct mux_tables *t, const uint8_t *frame, const struct parsed *p, uint32_t *ret_slot)
{
	const struct endpoint_policy *e = find_list(t, frame, p);
	if (e == NULL)
		return false;
	*ret_slot = e->slot;
	return !(p->is_ip6 ? access_list_allows6(e->list, parsed_src6(frame, p))
	                   : access_list_allows4(e->list, addr_ref_ip4(p->src)));
}

// A packet that one limit refuses takes nothing from the others that were asked before: they are a little stricter then, on a VIP
// that is above its limits anyway.
static inline enum drop_reason ask_rates(struct vip_dues *due, const struct policy_limits *l, const struct parsed *p,
                                         uint64_t now)
{
	if (l->packet != 0 && !allowance_take_shared(&due->packet, l->packet, now, l->burst))
		return DROP_OVER_VIP_PPS;
	if (l->bits != 0 && !allowance_take_shared(&due->bits, allowance_bytes(l->bits, p->l3_bytes), now, l->burst))
		return DROP_OVER_VIP_BPS;
	return DROP_NONE;
}

APART static enum drop_reason ask_limits_of_syn(struct gate *g, struct mux_worker *w, const struct policy_limits *l,
                                                const struct limited_packet *syn)
{
	struct vip_dues *due = &g->dues[syn->slot];
	const uint64_t now = allowance_time(syn->now_us);
	const bool is_over = l->syn != 0 && !allowance_take_shared(&due->syn, l->syn, now, l->burst);
	const enum drop_reason reason = is_over ? DROP_OVER_VIP_SYN : ask_rates(due, l, syn->parsed, now);
	limit_signs_on_syn(g->syns, w, syn, reason != DROP_NONE);
	return reason;
}

static inline enum drop_reason ask_limits(struct gate *g, struct mux_worker *w, struct limited_packet p)
{
	const struct vip_policies *policies = p.tables->vip_policies;
	const struct policy_limits *l = &policies->limits[policies->vips[p.slot].limits_idx];
	if ((p.parsed->tcp_flags & (TCP_SYN | TCP_ACK)) == TCP_SYN)
		return ask_limits_of_syn(g, w, l, (const struct limited_packet[]){ p });
	const enum drop_reason reason = ask_rates(&g->dues[p.slot], l, p.parsed, allowance_time(p.now_us));
	if (reason != DROP_NONE)
		limit_signs_on_dropped(g->syns, w, (const struct limited_packet[]){ p });
	return reason;
}

APART static enum drop_reason ask_limits_beside_filters(struct gate *g, struct mux_worker *w,
                                                        const struct mux_tables *t, const uint8_t *frame,
                                                        const struct parsed *p, uint32_t slot)
{
	return ask_limits(g, w, (struct limited_packet){ t, frame, p, slot, gate_read_clock(g) >> ALLOWANCE_SHIFT });
}

enum drop_reason gate_ask_limits(struct gate *g, struct mux_worker *w, const struct mux_tables *t, const uint8_t *frame,
                                 const struct parsed *p, uint32_t slot)
{
	if (__builtin_expect(g->clock.read_ns != NULL, 0))
		return ask_limits_beside_filters(g, w, t, frame, p, slot);
	return ask_limits(g, w, (struct limited_packet){ t, frame, p, slot, w->now.us });
}

enum drop_reason gate_ask_share_beside_filters(struct gate *g, uint32_t slot)
{
	const uint64_t price = g->meters[slot].share_price;
	if (!allowance_take_shared(&g->dues[slot].share, price, gate_read_clock(g), allowance_time(FAIR_SHARE_BURST_US)))
		return DROP_OVER_FAIR_SHARE;
	return DROP_NONE;
}

// The first packet of a window.
void gate_enter_window(struct gate *g, struct vip_meter *m, uint32_t slot, uint32_t weight)
{
	m->window = g->window;
	m->n = 0;
	m->weight = weight;
	if (g->clock.read_ns != NULL && slot != GATE_RELAY) // the filters relay nothing
		m->share_due = UINT64_MAX;
	const uint64_t pps = gate_share_pps(g, weight);
	m->share_price = pps == 0 ? 0 : allowance_price(pps);
	g->active[g->n_active++] = slot;
}

// ---- asking ----

static uint32_t slot_of(const struct mux_tables *t, struct addr_ref dst)
{
	const struct vip_entry *vip = vip_lookup(t, dst, 0, 0);
	if (vip != NULL)
		return vip->slot;
	return relay_is_for_member(t, dst) ? GATE_RELAY : VIP_SLOTS_MAX;
}

enum drop_reason gate_refuse(struct mux_worker *w, uint32_t slot, uint32_t len, enum drop_reason reason)
{
	w->counters.rx_packets++;
	w->counters.rx_bytes += len;
	w->counters.drops[reason]++;
	if (slot >= VIP_SLOTS_MAX)
		return reason;
	struct vip_refused *refused = &w->vips->refused[slot];
	refused->bytes += len - ETH_BYTES;
	if (reason == DROP_ACCESS_DENIED)
		refused->denied++;
	else if (reason == DROP_OVER_FAIR_SHARE)
		refused->over_share++;
	else
		refused->over_limits++;
	return reason;
}

enum drop_reason gate_ask(struct gate *g, struct mux_worker *w, const struct mux_tables *t, const uint8_t *frame,
                          uint32_t len)
{
	struct parsed p;
	const struct vip_policies *vip_policies = t->vip_policies;
	const uint64_t now = allowance_time(w->now.us);
	const bool is_overloaded = g->overload.state != OVERLOAD_NONE;
	const bool is_packet = read_packet(w, t, frame, len, &p);
	uint32_t slot = VIP_SLOTS_MAX;
	if (is_packet && (is_overloaded || vip_policies->bins[vip_policies_bin(p.dst)])) {
		if (ip_protocol_is_icmp(p.protocol) && vip_ping_is_ours(t, frame, len))
			return DROP_NONE;
		if (vip_policies->n_endpoints > 0 && is_denied(t, frame, &p, &slot))
			return gate_refuse(w, slot, len, DROP_ACCESS_DENIED);
		if (slot == VIP_SLOTS_MAX && (is_overloaded || vip_policies->n_limited > 0))
			slot = slot_of(t, p.dst);
	}
	if (slot < VIP_SLOTS_MAX && vip_policies->vips[slot].limits_idx != 0) {
		const enum drop_reason reason = gate_ask_limits(g, w, t, frame, &p, slot);
		if (reason != DROP_NONE)
			return gate_refuse(w, slot, len, reason);
	}
	if (is_overloaded && gate_ask_share(g, vip_policies, slot, now) != DROP_NONE)
		return gate_refuse(w, slot, len, DROP_OVER_FAIR_SHARE);
	return DROP_NONE;
}

const struct access_list *gate_find_list(const struct mux_tables *t, const struct parsed *p)
{
	const struct endpoint_policy *e = t->vip_policies->n_endpoints > 0 ? find_list(t, NULL, p) : NULL;
	return e != NULL ? e->list : NULL;
}

// ---- windows ----

uint64_t gate_share_pps(const struct gate *g, uint32_t weight)
{
	if (g->level == FAIR_SHARE_UNLIMITED)
		return 0;
	return fair_share_pps(g->level, weight);
}

static uint64_t find_level(struct gate *g, uint64_t elapsed_us)
{
	for (uint32_t i = 0; i < g->n_active; i++) {
		const struct vip_meter *m = &g->meters[g->active[i]];
		uint64_t pps = m->n * 1000000ull / elapsed_us;
		g->demands[i] = (struct fair_demand){ .weight = m->weight, .n = (uint32_t)pps };
	}
	const uint64_t capacity = overload_capacity_pps(&g->overload);
	return capacity > UINT32_MAX ? FAIR_SHARE_UNLIMITED : fair_share_level(g->demands, g->n_active, capacity);
}

// Packets for no VIP may be the flood, but need no protection.
static bool is_even(const struct gate *g)
{
	uint64_t least = UINT64_MAX;
	uint64_t most = 0;
	for (uint32_t i = 0; i < g->n_active; i++) {
		const struct vip_meter *m = &g->meters[g->active[i]];
		const uint64_t demand = ((uint64_t)m->n << FAIR_SHARE_SHIFT) / m->weight;
		if (demand < least && g->active[i] != VIP_SLOTS_MAX)
			least = demand;
		if (demand > most)
			most = demand;
	}
	return least >= most / 2;
}

// An average over some windows, for what comes in one says little: who is above its share gets all that the others leave, whenever they leave
// it, and the gap of a flood that pulses does not let in the next pulse. Who is alone may have all that the mux can do, and no more.
static uint64_t next_level(const struct gate *g, uint64_t found)
{
	const uint64_t capacity = overload_capacity_pps(&g->overload);
	if (capacity > UINT32_MAX)
		return FAIR_SHARE_UNLIMITED;
	if (found == FAIR_SHARE_UNLIMITED)
		found = capacity << FAIR_SHARE_SHIFT;
	if (g->level == FAIR_SHARE_UNLIMITED)
		return found;
	return found > g->level ? g->level + (found - g->level) / 8 : g->level - (g->level - found) / 8;
}

void gate_end_window(struct gate *g, struct mono_time now)
{
	g->seen.elapsed_us = mono_elapsed_us(g->window_begun, now);
	if (g->seen.elapsed_us == 0)
		return;
	g->seen.is_even = is_even(g);
	overload_step(&g->overload, &g->seen, now);
	g->level = gate_is_policing(g) ? next_level(g, find_level(g, g->seen.elapsed_us)) : FAIR_SHARE_UNLIMITED;
	g->seen = (struct overload_window){ 0 };
	g->window_begun = now;
	g->window++;
	g->n_active = 0;
}
