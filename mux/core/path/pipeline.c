#include "mux/core/path/pipeline.h"

#include "common/base/simd.h"
#include "common/packet/nd.h"
#include "common/packet/signed/fastpath.h"
#include "mux/core/path/encap_sources.h"
#include "mux/core/path/encapsulate.h"
#include "mux/core/path/fragment_path.h"
#include "mux/core/path/history_burst.h"
#include "mux/core/path/ip6_burst.h"
#include "mux/core/path/offer_relay.h"
#include "mux/core/path/own_traffic.h"
#include "mux/core/path/plain_ip4.h"
#include "mux/core/path/refusal.h"
#include "mux/core/path/snat_burst.h"
#include "mux/core/path/vip_icmp.h"
#include "mux/core/path/vm_burst.h"
#include "mux/core/tables/family.h"

void mux_worker_init(struct mux_worker *w, const struct mux_settings *settings, struct vip_counters *vips,
                     struct mono_time now)
{
	memset(w, 0, sizeof *w);
	w->settings = *settings;
	w->mac48 = mac48(settings->mac.bytes);
	w->vips = vips;
	w->now = now;
	neighbor_table_init(&w->neighbors, &settings->mac, settings->address);
	neighbor_table_init6(&w->neighbors6, &settings->mac, settings->address6);
	token_shares_init(&w->refusals, MUX_REFUSAL_RATE_PER_S, MUX_REFUSALS_SAVED, now);
	token_shares_init(&w->echo_replies, MUX_ECHO_RATE_PER_S, MUX_ECHO_RATE_PER_S, now);
	token_shares_init(&w->icmp_errors, MUX_ERROR_RATE_PER_S, MUX_ERROR_RATE_PER_S, now);
	for (int i = 0; i < OWN_CLASSES; i++)
		token_shares_init(&w->own_limits[i], MUX_OWN_RATE_PER_S, MUX_OWN_SAVED, now);
	token_shares_init(&w->own_limits[OWN_MANAGER], MUX_MANAGER_RATE_PER_S, MUX_MANAGER_RATE_PER_S / 10, now);
	token_shares_init(&w->own_limits[OWN_HELLO], MUX_HELLO_RATE_PER_S, MUX_HELLO_RATE_PER_S / 20, now);
}

// ---- one frame, from top to bottom ----

// To the endpoint's DIP.
static inline void take_for_endpoint(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f,
                                     const struct parsed *p, const struct vip_entry *e)
{
	uint64_t hash = family_hash(f->data, p, &t->hash);
	uint64_t of_bucket = vip_entry_is_by_client(e) ? family_client_hash(f->data, p, &t->hash) : hash;
	if (history_send(w, f, e, vip_entry_owner(e, of_bucket), hash, p->l3_bytes))
		count_vip(&w->vips->endpoints[e->slot], p->l3_bytes);
}

static bool has_ports(const struct parsed *p)
{
	return p->protocol == IP_PROTO_TCP || p->protocol == IP_PROTO_UDP;
}

FOR_EACH_FAMILY const struct vip_entry *endpoint_of(const struct mux_tables *t, const struct parsed *p)
{
	if (has_ports(p))
		return vip_lookup(t, p->dst, p->dst_port, p->protocol);
	return ip_protocol_is_any(p->protocol) ? vip_lookup(t, p->dst, 0, IP_PROTO_ANY) : NULL;
}

FOR_EACH_FAMILY void take_vip_packet(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f,
                                     const struct parsed *p)
{
	const bool is_icmp = p->protocol == (p->is_ip6 ? IP_PROTO_ICMP6 : IP_PROTO_ICMP);
	const struct vip_entry *endpoint = is_icmp ? NULL : endpoint_of(t, p);
	if (endpoint != NULL &&
	    !family_source_is_martian(f->data, p)) { // first: no range is leased that contains an endpoint's port
		if (!vip_entry_is_refusing(endpoint) || !refusal_take(w, f, p, endpoint))
			take_for_endpoint(w, t, f, p, endpoint);
		return;
	}
	const struct vip_entry *vip = vip_lookup(t, p->dst, 0, 0);
	if (vip == NULL) {
		if (!encap_sources_take_error(w, f, p))
			mux_drop(w, f, DROP_NOT_A_VIP);
	} else if (family_source_is_martian(f->data, p))
		mux_drop(w, f, DROP_BAD_SOURCE);
	else if (!addr_ref_is_none(vip->vm) && !(is_icmp && vip_icmp_is_of_endpoint(t, f->data, p)))
		vm_send(w, t, f, p, vip);
	else if (is_icmp)
		vip_icmp_take(w, t, f, p, vip);
	else if (fastpath_is_for_mux(f->data, p))
		offer_relay_take(w, t, f, p, vip);
	else
		snat_take(w, t, f, p, vip);
}

FOR_EACH_FAMILY void take_vip_packet_or_fragment(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f,
                                                 const struct parsed *p, bool is_fragment)
{
	if (t == NULL)
		mux_drop(w, f, DROP_NO_CONFIG);
	else if (!p->is_ip6 && addr_ref_is_handle(p->dst)) // no handle: what the packet says
		mux_drop(w, f, DROP_NOT_A_VIP);
	else if (is_fragment)
		fragment_path_take(w, t, f, p);
	else
		take_vip_packet(w, t, f, p);
}

static void take_ip4(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f)
{
	struct parsed p;
	enum drop_reason reason = parse_ip4(f->data, f->len, ETH_BYTES, &p);
	bool is_fragment = reason == DROP_FRAGMENT;
	p.is_ip6 = false; // as it is, for compilers to know
	if (reason != DROP_NONE && !is_fragment)
		mux_drop(w, f, reason);
	else if (addr_ref_equal(p.dst, addr_ref_of_ip4(w->settings.address)) && !addr_ref_is_none(p.dst))
		own_traffic_take_ip(w, t, f, &p, is_fragment);
	else
		take_vip_packet_or_fragment(w, t, f, &p, is_fragment);
}

// The handles of both addresses are looked for: that of a VIP, and that of a host which sends pins.
APART static void take_ip6(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f)
{
	struct parsed p;
	enum drop_reason reason = parse_ip6(f->data, f->len, ETH_BYTES, &p);
	bool is_fragment = reason == DROP_FRAGMENT;
	if (reason != DROP_NONE && !is_fragment) {
		mux_drop(w, f, reason);
		return;
	}
	p.dst = family_find_handle(w->settings.handles, parsed_dst6(f->data, &p));
	if (own_traffic_is_own6(&w->settings, parsed_dst6(f->data, &p))) {
		p.src = family_find_handle(w->settings.handles, parsed_src6(f->data, &p));
		own_traffic_take_ip(w, t, f, &p, is_fragment);
	} else if (w->segment_in != NULL && !is_fragment && nd_is_nd(f->data, &p)) {
		own_traffic_take_for_segment(w, f, &p, OWN_LINK); // a neighbor checks that the VIP is still here
	} else {
		p.dst = vip_of_destination6(t, p.dst, parsed_dst6(f->data, &p));
		take_vip_packet_or_fragment(w, t, f, &p, is_fragment);
	}
}

// To this machine, or to a group that it may be in: ARP is broadcast, groups of IPv6 have MAC addresses of their own (RFC 2464).
static bool is_for_us(const struct mux_worker *w, uint64_t dst, be16 type)
{
	if (__builtin_expect(dst == w->mac48, 1))
		return true;
	return (dst == MAC48 && type == be16_from(ETHER_ARP)) || ((dst & 0xffff) == 0x3333 && type == be16_from(ETHER_IP6));
}

APART static void take_frame(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f)
{
	if (f->len < ETH_BYTES) {
		mux_drop(w, f, DROP_RUNT);
		return;
	}
	be16 type = frame_ether_type(f->data);
	if (!is_for_us(w, mac48(f->data), type))
		mux_drop(w, f, DROP_NOT_FOR_US);
	else if (type == be16_from(ETHER_IP4))
		take_ip4(w, t, f);
	else if (type == be16_from(ETHER_ARP))
		own_traffic_take_arp(w, f);
	else if (type == be16_from(ETHER_IP6))
		take_ip6(w, t, f);
	else
		mux_drop(w, f, DROP_ETHER_TYPE);
}

void mux_pipeline_one(struct mux_worker *w, const struct mux_tables *tables, struct mux_frame *frame)
{
	w->tables = tables;
	w->counters.rx_packets++;
	w->counters.rx_bytes += frame->len;
	take_frame(w, tables, frame);
	if (w->spreads_sources)
		encap_sources_spread(&w->settings.encap_sources, frame, 1);
}

// ---- a burst, in stages: the paths ----
//
// The burst path is TCP or UDP over IPv4 without options, to our MAC, of 40 bytes and more that fit with an outer header, to
// an endpoint, from no martian; the SNAT path is the same to a port that a DIP has leased. Which one it is the port tells: what
// is on no VIP's list of endpoints takes the SNAT path at once, and the rest turns off when it finds no endpoint. Everything else
// leaves the paths for take_frame, which is the scalar twin: what it would do, the stages do. Where endpoints have histories,
// stage 3 is that of history_burst.h: pins are one more line to load, while packets that need none are finished.
// Where there are ranges of ports, what is on no list and goes to a VIP with ranges looks up the VIP itself in place of an endpoint.
// Where VMs have whole VIPs, what may be for one of them is tried first (vm_burst.h), and joins the others when it is not.
// What is constant for the burst is made before, what is counted is summed up after; both stay in registers.
// (A gateway whose ARP reply is in this very burst is used from the next one on, and so are pins.)

static inline uint64_t rotate32(uint64_t x)
{
	return x << 32 | x >> 32;
}

// Stage 1: parse (plain_ip4.h), and which path.
static inline bool is_for_endpoint(const struct mux_tables *t, const struct plain_ip4 *s)
{
	return t->endpoint_ports[endpoint_port_bin(load16(s->data + 36))] != 0;
}

static inline uint64_t own_key_of(uint64_t key)
{
	return vip_own_key_ip4(addr_ref_of_ip4((be32)key));
}

// ... and hash, and begin to load the endpoint's line.
static inline void enter(const struct mux_tables *t, struct mux_frame *f, const struct plain_ip4 *s, bool is_for_range,
                         struct burst_packet *x)
{
	const uint8_t *d = s->data;
	uint32_t ports = load32(d + 34);
	uint64_t rest = (ports << 16 | ports >> 16) | s->protocol << 32;
	x->frame = f;
	x->inner_bytes = s->inner_bytes;
	x->key = vip_key_of_packet(d + 30, s->protocol);
	x->line = &t->lines[vip_line_at(is_for_range ? own_key_of(x->key) : x->key, t->line_shift)];
	__builtin_prefetch(x->line);
	x->hash = flow_hash_words(rotate32(load64(d + 26)), rest, t->hash.seed);
}

static inline void load_bucket_of_client(const struct mux_tables *t, const struct vip_entry *e, struct burst_packet *x)
{
	x->entry = e;
	x->owner =
		&e->owners[flow_bucket(flow_hash_words(rotate32(load64(x->frame->data + 26)), 0, t->hash.seed), e->n_buckets)];
	__builtin_prefetch(x->owner);
}

// What is found under no other key is perhaps for an endpoint with client affinity.
APART static bool find_bucket_of_client(const struct mux_tables *t, struct burst_packet *x)
{
	const struct vip_entry *e = vip_lookup_key(t, vip_key_by_client(x->key));
	if (e != NULL)
		load_bucket_of_client(t, e, x);
	return e != NULL;
}

// Stage 2: the endpoint; begin to load its bucket's owner.
static inline bool find_bucket(const struct mux_tables *t, struct burst_packet *x)
{
	const struct vip_entry *e = vip_line_lookup(x->line, x->key);
	if (__builtin_expect(e == NULL, 0))
		e = vip_lookup_key(t, x->key);
	if (__builtin_expect(e == NULL, 0))
		return t->n_by_client > 0 && find_bucket_of_client(t, x);
	x->entry = e;
	x->owner = &e->owners[flow_bucket(x->hash, e->n_buckets)];
	__builtin_prefetch(x->owner);
	return true;
}

// The same for a range, by the VIP's own entry. One that refuses is not found.
static inline bool find_bucket_of_range(const struct mux_tables *t, struct burst_packet *x)
{
	const struct vip_entry *e = vip_line_lookup(x->line, own_key_of(x->key));
	if (__builtin_expect(e == NULL, 0))
		e = vip_lookup_key(t, own_key_of(x->key));
	if (__builtin_expect(e == NULL || e->ranges == NULL || (e = vip_range_match(e->ranges, x->key)) == NULL, 0))
		return false;
	if (__builtin_expect((e->key & (VIP_KEY_REFUSES | VIP_KEY_BY_CLIENT)) != 0, 0)) {
		if (!vip_entry_is_refusing(e))
			load_bucket_of_client(t, e, x);
		return !vip_entry_is_refusing(e);
	}
	x->entry = e;
	x->owner = &e->owners[flow_bucket(x->hash, e->n_buckets)];
	__builtin_prefetch(x->owner);
	return true;
}

// ---- the burst ----

// What has left the paths is done one by one. The stages shuffle it; here it gets back the order of the burst, without which
// a host's earlier message would count as a replay.
static void take_left(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *frames,
                      struct mux_frame *const *left, uint32_t n_left)
{
	_Static_assert(MUX_BURST_MAX <= 64, "a bit for each frame");
	uint64_t places = 0;
	for (uint32_t i = 0; i < n_left; i++)
		places |= 1ull << (left[i] - frames);
	for (; places != 0; places &= places - 1)
		take_frame(w, t, &frames[__builtin_ctzll(places)]);
}

APART static void take_snat(struct mux_worker *w, const struct mux_tables *t, const struct gateways *g,
                            struct snat_burst *snat, struct mux_frame *frames)
{
	struct mux_frame *left[MUX_BURST_MAX];
	take_left(w, t, frames, left, snat_burst_take(snat, w, t, g, left));
}

APART static void take_ip6_burst(struct mux_worker *w, const struct mux_tables *t, struct ip6_burst *ip6,
                                 struct mux_frame *frames)
{
	struct mux_frame *left[MUX_BURST_MAX];
	take_left(w, t, frames, left, ip6_burst_take(ip6, w, t, left));
}

// Of so many endpoints templates and counters are too much for the caches next to the core, too: begin to load them before any is used.
// With fewer it costs more than it saves. (Inline: a call of what only loads ahead is one that compilers leave out.)
static inline void load_templates(const struct mux_worker *w, const struct burst_packet *burst_packets,
                                  const struct burst_packet *end)
{
	for (const struct burst_packet *x = burst_packets; x < end; x++) {
		__builtin_prefetch(&x->entry->templates[*x->owner & ~BUCKET_HAD_OTHERS]);
		__builtin_prefetch(&w->vips->endpoints[x->entry->slot], 1);
	}
}

// Stage 3: to the owner of the bucket.
static inline void send_all(struct mux_worker *w, const struct gateways *g, const struct burst_packet *burst_packets,
                            const struct burst_packet *end)
{
	struct burst_packet_sender sender = burst_packet_sender_of(w, g);
	for (const struct burst_packet *x = burst_packets; x < end; x++)
		burst_packet_send(&sender, x, &x->entry->templates[*x->owner]);
	count_forwarded(w, (uint64_t)(end - burst_packets), sender.inner_bytes);
}

// The first of n frames, which is IPv6: with those behind it onto its path, or it is done at once. Returns how many more than
// this one went along, whose bytes are counted here.
APART static uint32_t take_ip6_run(struct ip6_burst *ip6, struct mux_worker *w, const struct mux_tables *t,
                                   struct mux_frame *frames, uint32_t n)
{
	const uint32_t first_bytes = frames->len;
	uint64_t n_bytes;
	uint32_t n_ip6 = ip6_burst_enter(ip6, w, t, frames, n, &n_bytes);
	if (n_ip6 == 0) {
		take_frame(w, t, frames);
		return 0;
	}
	w->counters.rx_bytes += n_bytes - first_bytes;
	return n_ip6 - 1;
}

// Stage 3, whichever it is.
static HOT_PATH void send_burst(struct mux_worker *w, const struct mux_tables *t, const struct gateways *g,
                                struct burst_packet *burst_packets, struct burst_packet *end)
{
	if (t->n_endpoints > MANY_ENDPOINTS)
		load_templates(w, burst_packets, end);
	if (__builtin_expect(t->n_apart > 0, 0))
		burst_packet_send_by_ways(w, burst_packets, end);
	else if (t->n_flagged > 0)
		history_burst_take(w, g, burst_packets, end);
	else
		send_all(w, g, burst_packets, end);
}

// Stages 2 and 3 of packets to VIPs with ranges.
APART static void take_ranges(struct mux_worker *w, const struct mux_tables *t, const struct gateways *g,
                              struct burst_packet *burst_packets, struct burst_packet *end, struct snat_burst *snat)
{
	for (struct burst_packet *x = burst_packets; x < end;) {
		if (__builtin_expect(find_bucket_of_range(t, x), 1)) {
			x++;
			continue;
		}
		snat_burst_enter(snat, t, x->frame, x->key, x->inner_bytes);
		*x = *--end;
	}
	send_burst(w, t, g, burst_packets, end);
}

// The stages for a burst of which most is expected on the two paths. Frames that leave them are done at once.
static HOT_PATH void take_burst_as(struct mux_worker *w, const struct mux_tables *t, const struct gateways *g,
                                   struct mux_frame *frames, uint32_t n, bool has_ranges, bool has_vms)
{
	struct vm_burst_packet to_vms[MUX_BURST_MAX];
	struct vm_burst_packet *vms_end = to_vms;
	struct burst_packet to_ranges[MUX_BURST_MAX];
	struct burst_packet *ranges_end = to_ranges;
	struct burst_packet burst_packets[MUX_BURST_MAX];
	struct burst_packet *end = burst_packets;
	struct snat_burst snat;
	snat.n = 0;
	struct ip6_burst ip6;
	ip6_burst_init(&ip6);
	const struct plain_ip4_rule rule = plain_ip4_rule_of(w, t);
	uint64_t rx_bytes = 0;
	for (struct mux_frame *f = frames; f < frames + n; f++) {
		struct plain_ip4 start;
		rx_bytes += f->len;
		if (__builtin_expect(!plain_ip4_parse(&rule, f, &start), 0)) {
			if (f->len >= ETH_BYTES && family_frame_is_ip6(f->data))
				f += take_ip6_run(&ip6, w, t, f, (uint32_t)(frames + n - f));
			else
				take_frame(w, t, f);
		} else if (has_vms && vm_burst_may_take(t, start.data))
			vm_burst_enter(t, f, start.data, start.inner_bytes, vms_end++);
		else if (__builtin_expect(is_for_endpoint(t, &start), 1))
			enter(t, f, &start, false, end++);
		else if (has_ranges && vip_may_have_ranges(t, addr_ref_of_ip4(load32(start.data + 30))))
			enter(t, f, &start, true, ranges_end++);
		else
			snat_burst_enter(&snat, t, f, vip_key_of_packet(start.data + 30, start.protocol), start.inner_bytes);
	}
	w->counters.rx_bytes += rx_bytes;
	if (vms_end > to_vms)
		vms_end = vm_burst_take(w, t, g, to_vms, vms_end);
	for (const struct vm_burst_packet *x = to_vms; x < vms_end; x++) {
		const struct plain_ip4 start = { x->frame->data, x->frame->data[23], x->inner_bytes };
		enter(t, x->frame, &start, false, end++);
	}
	for (struct burst_packet *x = burst_packets; x < end;) {
		if (__builtin_expect(find_bucket(t, x), 1)) {
			x++;
			continue;
		}
		if (has_ranges && vip_may_have_ranges(t, addr_ref_of_ip4((be32)x->key)))
			*ranges_end++ = *x; // its line is another, in which the VIP is not found
		else
			snat_burst_enter(&snat, t, x->frame, x->key, x->inner_bytes);
		*x = *--end;
	}
	send_burst(w, t, g, burst_packets, end);
	if (ranges_end > to_ranges)
		take_ranges(w, t, g, to_ranges, ranges_end, &snat);
	if (snat.n > 0)
		take_snat(w, t, g, &snat, frames);
	if (!ip6_burst_is_empty(&ip6))
		take_ip6_burst(w, t, &ip6, frames);
}

static void take_burst(struct mux_worker *w, const struct mux_tables *t, const struct gateways *g,
                       struct mux_frame *frames, uint32_t n)
{
	take_burst_as(w, t, g, frames, n, false, false);
}

// A copy of its own, so that tables without ranges pay nothing for them.
APART static void take_burst_with_ranges(struct mux_worker *w, const struct mux_tables *t, const struct gateways *g,
                                         struct mux_frame *frames, uint32_t n)
{
	take_burst_as(w, t, g, frames, n, true, false);
}

// Likewise.
APART static void take_burst_with_vms(struct mux_worker *w, const struct mux_tables *t, const struct gateways *g,
                                      struct mux_frame *frames, uint32_t n)
{
	take_burst_as(w, t, g, frames, n, t->n_ranges > 0, true);
}

// The same without a gateway of IPv4.
static void take_burst_without_ip4(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *frames,
                                   uint32_t n)
{
	struct ip6_burst ip6;
	ip6_burst_init(&ip6);
	for (struct mux_frame *f = frames; f < frames + n; f++) {
		w->counters.rx_bytes += f->len;
		if (t != NULL && f->len >= ETH_BYTES && family_frame_is_ip6(f->data))
			f += take_ip6_run(&ip6, w, t, f, (uint32_t)(frames + n - f));
		else
			take_frame(w, t, f);
	}
	if (!ip6_burst_is_empty(&ip6))
		take_ip6_burst(w, t, &ip6, frames);
}

void mux_pipeline_burst(struct mux_worker *w, const struct mux_tables *tables, struct mux_frame *frames, uint32_t n)
{
	struct gateways gateways;
	w->tables = tables;
	w->counters.rx_packets += n;
	gateways_find(&gateways, w);
	if (tables == NULL || gateways.n == 0)
		take_burst_without_ip4(w, tables, frames, n);
	else if (tables->n_vms > 0 && tables->vias.n == 0 && tables->to_dip.src != 0)
		take_burst_with_vms(w, tables, &gateways, frames, n);
	else if (tables->n_ranges > 0)
		take_burst_with_ranges(w, tables, &gateways, frames, n);
	else
		take_burst(w, tables, &gateways, frames, n);
	if (w->spreads_sources)
		encap_sources_spread(&w->settings.encap_sources, frames, n);
}
