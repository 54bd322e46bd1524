#include "mux/core/path/explain/mux_explain.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/packet/address_nat.h"
#include "common/packet/sample_packet.h"
#include "mux/core/path/encapsulate.h"
#include "mux/core/path/relay.h"
#include "mux/core/path/snat_path.h"
#include "mux/core/tables/family.h"

static struct ip_addr addr_of(const struct addr_handles *handles, struct addr_ref ref)
{
	struct ip_addr addr;
	addr_handles_expand(handles, ref, addr.bytes);
	return addr;
}

// ---- the packet ----

static struct mux_frame make_frame(struct mux_explainer *x, const struct mux_settings *s, const struct explain_query *q)
{
	uint8_t *frame = x->room + MUX_HEADROOM_BYTES;
	const bool is_ip6 = !ip_addr_is_v4(&q->dst);
	const struct sample_packet sample = { .src = q->src.bytes,
		                                  .dst = q->dst.bytes,
		                                  .src_port = q->src_port,
		                                  .dst_port = q->dst_port,
		                                  .protocol = q->protocol,
		                                  .tcp_flags = q->is_first ? TCP_SYN : TCP_ACK,
		                                  .is_ip6 = is_ip6 };
	const struct eth_header eth = { .dst = s->mac,
		                            .src = s->mac,
		                            .ether_type = be16_from(is_ip6 ? ETHER_IP6 : ETHER_IP4) };
	memcpy(frame, &eth, sizeof eth);
	return (struct mux_frame){ .data = frame, .len = ETH_BYTES + sample_packet_write(frame + ETH_BYTES, &sample) };
}

// Parses the packet as the pipeline does.
static void read_packet(const struct mux_worker *w, const struct mux_tables *t, const struct mux_frame *f,
                        struct parsed *ret_parsed)
{
	family_parse_again(f->data, f->len, ret_parsed);
	if (ret_parsed->is_ip6)
		ret_parsed->dst =
			vip_of_destination6(t, family_find_handle(w->settings.handles, parsed_dst6(f->data, ret_parsed)),
		                        parsed_dst6(f->data, ret_parsed));
}

static const struct vip_entry *endpoint_of(const struct mux_tables *t, const struct parsed *p)
{
	if (ip_protocol_is_icmp(p->protocol))
		return nullptr;
	const uint8_t protocol = ip_protocol_of_endpoint(p->protocol);
	return vip_lookup(t, p->dst, protocol == IP_PROTO_ANY ? 0 : p->dst_port, protocol);
}

// ---- the copies ----

static void copy_worker(struct mux_explainer *x, const struct mux_worker *w, uint64_t hash)
{
	x->worker = *w;
	x->worker.vips = &x->vips;
	x->worker.pin_ring = nullptr;
	x->worker.side = nullptr;
	x->worker.path_answers = x->worker.backend_reports = nullptr;
	memset(&x->worker.counters, 0, sizeof x->worker.counters);
	if (w->pins == nullptr)
		return;
	x->pin_set = *pins_set_of(w->pins, hash);
	x->pins.n_sets = 1; // in which every flow is
	x->pins.sets = &x->pin_set;
	x->worker.pins = &x->pins;
}

static void copy_dues(struct vip_dues *to, struct vip_dues *from)
{
	atomic_store_explicit(&to->packet, atomic_load_explicit(&from->packet, memory_order_relaxed), memory_order_relaxed);
	atomic_store_explicit(&to->bits, atomic_load_explicit(&from->bits, memory_order_relaxed), memory_order_relaxed);
	atomic_store_explicit(&to->share, atomic_load_explicit(&from->share, memory_order_relaxed), memory_order_relaxed);
	atomic_store_explicit(&to->syn, atomic_load_explicit(&from->syn, memory_order_relaxed), memory_order_relaxed);
}

static void copy_gate(struct gate *to, const struct gate *g, const struct vip_entry *vip)
{
	const uint32_t slot = vip != nullptr ? vip->slot : VIP_SLOTS_MAX;
	to->overload = g->overload;
	to->window = g->window;
	to->level = g->level;
	to->n_active = 0;
	to->dues = to->own_dues;
	to->syns = &to->own_syns;
	to->clock = g->clock;
	to->clock_offset_ns = g->clock_offset_ns;
	to->meters[slot] = g->meters[slot];
	copy_dues(&to->own_dues[slot], &g->dues[slot]);
}

// ---- the outcome ----

static void note_bucket(const struct mux_tables *t, const struct mux_frame *f, const struct parsed *p,
                        const struct vip_entry *e, uint64_t hash, struct explain_answer *a)
{
	a->has_endpoint = true;
	if (vip_entry_has_nobody(e))
		return;
	const uint64_t of_bucket = vip_entry_is_by_client(e) ? family_client_hash(f->data, p, &t->hash) : hash;
	const uint32_t owner = vip_entry_owner(e, of_bucket);
	a->bucket = flow_bucket(of_bucket, e->n_buckets);
	a->n_buckets = e->n_buckets;
	a->had_others = (owner & BUCKET_HAD_OTHERS) != 0;
	a->owner = addr_of(t->handles, vip_entry_dip(e, owner));
}

// Notes the DIP for which a tunnelled packet is meant. The tunnel's destination may differ, since a DIP may have its
// packets sent to another address.
static void note_dip(const struct mux_explainer *x, const struct mux_tables *t, const struct parsed *p, uint64_t hash,
                     struct explain_answer *a)
{
	const struct mux_counters *c = &x->worker.counters;
	a->is_pinned = c->pin_hits > 0;
	a->passed_pin = c->pins_passed > 0;
	a->dip = a->owner;
	if (a->is_pinned)
		a->dip = addr_of(t->handles, x->pin_set.dips[pin_set_lookup(&x->pin_set, hash)]);
	const struct vip_entry *vip = a->has_endpoint ? nullptr : vip_lookup(t, p->dst, 0, 0);
	if (vip == nullptr)
		return;
	a->is_whole = !addr_ref_is_none(vip->vm);
	a->is_leased = !a->is_whole;
	a->dip = addr_of(t->handles, a->is_whole ? vip->vm : lessee_of(vip, p->dst_port));
}

static struct ip_addr outer_addr(const uint8_t *ip, bool is_dst)
{
	struct ip_addr addr;
	if (ip[0] >> 4 != 6)
		return ip_addr_from_v4(load32(ip + (is_dst ? 16 : 12)));
	memcpy(addr.bytes, ip + (is_dst ? 24 : 8), sizeof addr.bytes);
	return addr;
}

static void note_sent(const struct mux_frame *f, struct explain_answer *a)
{
	const uint8_t *ip = f->data + ETH_BYTES;
	const uint32_t n = f->len - ETH_BYTES;
	a->verdict = EXPLAIN_SENT;
	a->from = outer_addr(ip, false);
	a->to = outer_addr(ip, true);
	a->outer.n_packet = (uint16_t)(n < EXPLAIN_PACKET_BYTES ? n : EXPLAIN_PACKET_BYTES);
	memcpy(a->outer.packet, ip, a->outer.n_packet);
}

// Puts a member's DIP in the place of its locator, since the client finds the next host by the DIP.
static void note_locator(const struct mux_tables *t, const struct parsed *p, struct explain_answer *a)
{
	if (relay_is_for_member(t, p->dst))
		a->dip = addr_of(t->handles, p->dst);
	if (!relay_is_for_member(t, family_lookup(t->handles, &a->dip)))
		return;
	const size_t off = ip_addr_is_v4(&a->dip) ? IP6_ADDR_BYTES - sizeof(be32) : 0;
	a->locator = a->to;
	a->to = a->dip;
	address_nat_rewrite(a->outer.packet, a->outer.n_packet, NAT_DESTINATION, a->dip.bytes + off);
}

static void note_verdict(const struct mux_explainer *x, const struct mux_frame *f, struct explain_answer *a)
{
	const struct mux_counters *c = &x->worker.counters;
	const bool is_refusal = c->refused_tcp + c->refused_udp > 0;
	switch ((enum mux_verdict)f->verdict) {
	case MUX_TO_UPLINK:
		a->verdict = EXPLAIN_ANSWERED;
		if (c->forwarded_packets > 0)
			note_sent(f, a);
		else if (is_refusal)
			text_copy(a->reason, sizeof a->reason, drop_reason_name(DROP_ENDPOINT_REFUSING));
		else if (c->refused_no_endpoint > 0)
			text_copy(a->reason, sizeof a->reason, drop_reason_name(DROP_NO_ENDPOINT));
		return;
	case MUX_TO_TAP:
	case MUX_CONSUMED: a->verdict = EXPLAIN_OWN; return;
	case MUX_DROP:
	case MUX_HELD: break;
	}
	a->verdict = EXPLAIN_DROPPED;
	text_copy(a->reason, sizeof a->reason, drop_reason_name((enum drop_reason)f->reason));
}

void mux_explain(struct mux_explainer *x, const struct mux_worker *w, const struct gate *g, const struct mux_tables *t,
                 const struct explain_query *query, struct explain_answer *ret_answer)
{
	struct mux_frame frame = make_frame(x, &w->settings, query);
	struct parsed p = {};
	memset(ret_answer, 0, sizeof *ret_answer);
	read_packet(w, t, &frame, &p);
	const uint64_t hash = t != nullptr ? family_hash(frame.data, &p, &t->hash) : 0;
	const struct vip_entry *endpoint = t != nullptr ? endpoint_of(t, &p) : nullptr;
	if (endpoint != nullptr)
		note_bucket(t, &frame, &p, endpoint, hash, ret_answer);
	if (query->inner.n_packet > 0) { // the same packet in a member's tunnel
		memcpy(frame.data + ETH_BYTES, query->inner.packet, query->inner.n_packet);
		frame.len = ETH_BYTES + query->inner.n_packet;
	}
	copy_worker(x, w, hash);
	ret_answer->is_overloaded = gate_is_policing(g);
	enum drop_reason refused = DROP_NONE;
	if (t != nullptr && !gate_is_open(g, t)) {
		copy_gate(&x->gate, g, vip_lookup(t, p.dst, 0, 0));
		refused = gate_ask(&x->gate, &x->worker, t, frame.data, frame.len);
	}
	if (refused != DROP_NONE) {
		frame.verdict = MUX_DROP;
		frame.reason = (uint8_t)refused;
	} else {
		mux_pipeline_one(&x->worker, t, &frame);
	}
	note_verdict(x, &frame, ret_answer);
	if (t != nullptr && ret_answer->verdict == EXPLAIN_SENT) {
		note_dip(x, t, &p, hash, ret_answer);
		note_locator(t, &p, ret_answer);
	}
}

// ---- shares ----

// Inserts a DIP's share into the sorted list of the largest shares.
static void insert_share(struct explain_answer *a, const struct explain_dip *share)
{
	uint32_t at = a->n_dips < EXPLAIN_DIPS_MAX ? a->n_dips++ : EXPLAIN_DIPS_MAX - 1;
	if (at == EXPLAIN_DIPS_MAX - 1 && a->dips[at].n_buckets >= share->n_buckets)
		return;
	for (; at > 0 && a->dips[at - 1].n_buckets < share->n_buckets; at--)
		a->dips[at] = a->dips[at - 1];
	a->dips[at] = *share;
}

void mux_explain_shares(const struct mux_tables *t, const struct explain_query *query,
                        struct explain_answer *ret_answer)
{
	struct parsed p = { .protocol = query->protocol, .dst_port = be16_from(query->dst_port) };
	p.dst = ip_addr_is_v4(&query->dst) ? addr_ref_of_ip4(ip_addr_to_v4(&query->dst))
	                                   : family_find_handle(t->handles, query->dst.bytes);
	const struct vip_entry *e = endpoint_of(t, &p);
	if (e == nullptr || vip_entry_has_nobody(e))
		return;
	const uint32_t n = e->dips->n;
	SCOPED_MEMORY uint32_t *n_buckets = memory_array(n, sizeof *n_buckets);
	if (n_buckets == nullptr)
		return;
	for (uint32_t i = 0; i < e->n_buckets; i++)
		n_buckets[vip_entry_bucket(e, i) / 2]++;
	for (uint32_t i = 0; i < n; i++) {
		const struct explain_dip share = { addr_of(t->handles, e->dips->items[i]), n_buckets[i] };
		if (n_buckets[i] > 0)
			insert_share(ret_answer, &share);
	}
}
