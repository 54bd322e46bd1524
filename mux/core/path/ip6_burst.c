#include "mux/core/path/ip6_burst.h"

#include "common/model/flow_hash.h"
#include "mux/core/path/history_burst.h"

enum {
	SRC_OFF = ETH_BYTES + 8,
	DST_OFF = ETH_BYTES + 24,
	PORTS_OFF = ETH_BYTES + IP6_BYTES,
	TCP6_FRAME_BYTES_MIN = ETH_BYTES + IP6_TCP_BYTES
};

// ---- stage 1: parse and hash; begin to load the handle ----

struct ip6_rule {
	__m128i want; // what the first 16 bytes of a frame must be,
	__m128i mask; // where these bits are set
	uint32_t longest_beyond_min; // frame that fits with its outer header, beyond TCP6_FRAME_BYTES_MIN
};

// By the first byte of the source: global unicast and unique local addresses (2000::/3, fc00::/7). The rest is looked at one by one.
static const bool is_plain_source[256] = { [0x20 ... 0x3f] = true, [0xfc ... 0xfd] = true };

static inline bool is_tcp_or_udp(const uint8_t *frame, uint32_t protocol, uint32_t content)
{
	if (__builtin_expect(protocol == IP_PROTO_TCP, 1)) {
		uint32_t options = frame[PORTS_OFF + 12] - 0x50u; // their words in the upper four bits
		return options <= (content * 4 | 15);
	}
	return protocol == IP_PROTO_UDP && load16(frame + PORTS_OFF + 6) != 0;
}

// Returns the packet's bytes; 0 when it is for another path.
static inline uint32_t begin(const struct ip6_rule *r, const struct mux_frame *f)
{
	const uint8_t *d = f->data;
	const uint32_t beyond_min = f->len - TCP6_FRAME_BYTES_MIN;
	if (__builtin_expect(beyond_min > r->longest_beyond_min, 0)) // too long, or (below 0 is very large) too short
		return 0;
	__m128i is_other = _mm_xor_si128(_mm_loadu_si128((const __m128i *)d), r->want);
	if (__builtin_expect(!_mm_testz_si128(is_other, r->mask), 0))
		return 0;
	const uint32_t content = be16_to(load16(d + 18)) - 20u;
	if (__builtin_expect(content > beyond_min || !is_plain_source[d[SRC_OFF]] || !is_tcp_or_udp(d, d[20], content), 0))
		return 0;
	return content + IP6_TCP_BYTES;
}

static inline void fill(struct ip6_burst_packet *x, struct mux_frame *f, const struct addr_handle_index *handles,
                        const struct flow_hash_key *key, uint32_t inner_bytes)
{
	const uint8_t *d = f->data;
	const uint32_t ports = load32(d + PORTS_OFF);
	const uint64_t protocol = (uint64_t)d[20] << 32;
	x->slot = addr_handles_start(handles, d + DST_OFF);
	__builtin_prefetch(x->slot);
	x->frame = f;
	x->inner_bytes = inner_bytes;
	x->key =
		(uint64_t)(ports & 0xffff0000u) << 32 | protocol | VIP_KEY_IP6; // as vip_key(0, destination port, protocol)
	x->hash = flow_hash_words(flow_hash_addrs6(d + SRC_OFF, d + DST_OFF, key), (ports << 16 | ports >> 16) | protocol,
	                          key->seed);
}

uint32_t ip6_burst_enter(struct ip6_burst *r, const struct mux_worker *w, const struct mux_tables *t,
                         struct mux_frame *frames, uint32_t n, uint64_t *ret_bytes)
{
	const struct addr_handles *const handles = w->settings.handles;
	const struct flow_hash_key key = t->hash;
	const struct ip6_rule rule = {
		.want = start_of_frame_of(w->mac48, 0, ETHER_IP6, 0x60),
		.mask = _mm_set_epi64x(0xf0ffffull << 32, (long long)MAC48), // destination MAC; Ethernet type, version
		.longest_beyond_min = w->settings.mtu - ENCAP6_BYTES - IP6_TCP_BYTES,
	};
	struct ip6_burst_packet *next = r->burst_packets + r->n;
	struct ip6_burst_packet *next_leased = r->burst_packets + MUX_BURST_MAX - r->n_leased - 1;
	uint64_t n_bytes = 0;
	uint32_t i = 0;
	if (!r->has_gateways)
		gateways_find6(&r->gateways, w);
	r->has_gateways = true;
	if (handles == NULL || w->settings.mtu < ENCAP6_BYTES + IP6_TCP_BYTES)
		return 0;
	const struct addr_handle_index *const index = addr_handles_index(handles);
	for (; i < n; i++) {
		const uint32_t inner_bytes = begin(&rule, &frames[i]);
		if (__builtin_expect(inner_bytes == 0, 0))
			break;
		n_bytes += frames[i].len;
		const be16 port = load16(frames[i].data + PORTS_OFF + 2);
		if (__builtin_expect(t->endpoint_ports[endpoint_port_bin(port)] != 0, 1))
			fill(next++, &frames[i], index, &key, inner_bytes);
		else
			fill(next_leased--, &frames[i], index, &key, inner_bytes);
	}
	r->n = (uint32_t)(next - r->burst_packets);
	r->n_leased = (uint32_t)(r->burst_packets + MUX_BURST_MAX - 1 - next_leased);
	*ret_bytes = n_bytes;
	return i;
}

// ---- stage 2: the handle; begin to load the line ----

static inline struct addr_ref handle_of(const struct addr_handles *handles, const struct ip6_burst_packet *x)
{
	return addr_handles_lookup_from(handles, x->slot, x->frame->data + DST_OFF);
}

static inline uint64_t own_key(const struct ip6_burst_packet *x)
{
	return vip_own_key_ip4((struct addr_ref){ (uint32_t)x->key }) | VIP_KEY_IP6;
}

static inline void load_line(const struct mux_tables *t, struct ip6_burst_packet *x, uint64_t key)
{
	x->line = &t->lines[vip_line_at(key, t->line_shift)];
	__builtin_prefetch(x->line);
}

// ---- stage 3: endpoint or VIP; begin to load the owner of the bucket, or the lessee ----

static inline const struct vip_entry *find_entry(const struct mux_tables *t, const struct vip_line *line, uint64_t key)
{
	const struct vip_entry *e = vip_line_lookup(line, key);
	return __builtin_expect(e != NULL, 1) ? e : vip_lookup_key(t, key);
}

static inline bool find_lessee(const struct mux_tables *t, struct ip6_burst_packet *x)
{
	const struct vip_entry *e = find_entry(t, x->line, own_key(x));
	x->entry = e;
	if (__builtin_expect(e == NULL || e->snat == NULL, 0))
		return false;
	x->lessee = snat_map_at(e->snat, (uint16_t)__builtin_bswap64(x->key)); // the key ends with the port
	__builtin_prefetch((const void *)x->lessee);
	return true;
}

// See find_bucket_of_client of pipeline.c.
APART static bool find_owner_of_client(const struct mux_tables *t, struct ip6_burst_packet *x)
{
	const struct vip_entry *e = vip_lookup_key(t, vip_key_by_client(x->key));
	const uint8_t *d = x->frame->data;
	x->entry = e;
	if (e == NULL)
		return false;
	x->owner = &e->owners[flow_bucket(flow_hash_ip6(d + SRC_OFF, d + DST_OFF, 0, 0, 0, &t->hash), e->n_buckets)];
	__builtin_prefetch(x->owner);
	return true;
}

static inline bool find_owner(const struct mux_tables *t, struct ip6_burst_packet *x)
{
	const struct vip_entry *e = find_entry(t, x->line, x->key);
	x->entry = e;
	if (__builtin_expect(e == NULL, 0))
		return t->n_by_client > 0 && find_owner_of_client(t, x);
	x->owner = &e->owners[flow_bucket(x->hash, e->n_buckets)];
	__builtin_prefetch(x->owner);
	return true;
}

// ---- stage 4: the DIP's address, and the outer header ----

// What is constant for a burst, and what is counted: see struct burst_packet_sender.
struct ip6_sender {
	const struct gateways *gateways;
	uint32_t n_gateways;
	__m128i first_start;
	const struct addr_handles *handles;
	struct vip_traffic *vips;
	__m128i own_address;
	uint64_t n, inner_bytes; // with outer headers over IPv6
};

static inline struct ip6_sender sender_of(const struct mux_worker *w, const struct gateways *g,
                                          struct vip_traffic *vips)
{
	return (struct ip6_sender){ .gateways = g,
		                        .n_gateways = g->n,
		                        .first_start = g->starts[0],
		                        .handles = w->settings.handles,
		                        .vips = vips,
		                        .own_address = _mm_loadu_si128((const __m128i *)w->settings.address6) };
}

static inline void send_one(struct ip6_sender *s, const struct ip6_burst_packet *x, struct addr_ref dip)
{
	struct mux_frame *f = x->frame;
	const uint32_t n_bytes = x->inner_bytes;
	const uint32_t slot = x->entry->slot; // read before anything is written through a byte pointer
	const __m128i address = _mm_loadu_si128((const __m128i *)addr_handle_address(s->handles, dip));
	const __m128i start = gateways_choose(s->gateways, s->n_gateways, s->first_start, x->hash);
	uint8_t *out = f->data - ENCAP6_BYTES;
	const uint64_t begin = encap_begin_plain6(f->data + ETH_BYTES);
	_mm_storeu_si128((__m128i *)out, start);
	store64(out + ETH_BYTES, begin);
	_mm_storeu_si128((__m128i *)(out + ETH_BYTES + 8), s->own_address);
	_mm_storeu_si128((__m128i *)(out + ETH_BYTES + 24), address);
	f->data = out;
	f->len = ETH_BYTES + ENCAP6_BYTES + n_bytes;
	f->verdict = MUX_TO_UPLINK;
	f->reason = DROP_NONE;
	count_vip(&s->vips[slot], n_bytes);
	s->n++;
	s->inner_bytes += n_bytes;
}

// By the way that the DIP has, if it has one. Returns whether it went.
APART static bool send_by_way(struct mux_worker *w, const struct mux_tables *t, const struct ip6_burst_packet *x,
                              struct vip_traffic *vips, struct addr_ref dip)
{
	struct encap_template template = mux_tables_template_to(t, dip);
	if (!encapsulate(w, x->frame, &template, x->hash, x->inner_bytes))
		return false;
	count_vip(&vips[x->entry->slot], x->inner_bytes);
	return true;
}

static inline void count_sent(struct mux_worker *w, uint64_t n, uint64_t inner_bytes)
{
	w->counters.forwarded_packets += n;
	w->counters.forwarded_bytes += inner_bytes + n * (ETH_BYTES + ENCAP6_BYTES);
}

// See load_templates of pipeline.c: here the template has the DIP's handle, which has its address.
static inline void load_addresses(const struct mux_worker *w, const struct ip6_burst_packet *burst_packets,
                                  const struct ip6_burst_packet *end)
{
	for (const struct ip6_burst_packet *x = burst_packets; x < end; x++) {
		__builtin_prefetch(&x->entry->templates[*x->owner & ~BUCKET_HAD_OTHERS]);
		__builtin_prefetch(&w->vips->endpoints[x->entry->slot], 1);
	}
	for (const struct ip6_burst_packet *x = burst_packets; x < end; x++) {
		const struct addr_ref dip = dip_of_template(&x->entry->templates[*x->owner & ~BUCKET_HAD_OTHERS]);
		if (addr_ref_is_handle(dip))
			__builtin_prefetch(addr_handle_address(w->settings.handles, dip));
	}
}

static inline void send_to_owners(struct mux_worker *w, const struct mux_tables *t, const struct gateways *g,
                                  const struct ip6_burst_packet *burst_packets, const struct ip6_burst_packet *end)
{
	struct ip6_sender s = sender_of(w, g, w->vips->endpoints);
	for (const struct ip6_burst_packet *x = burst_packets; x < end; x++) {
		struct addr_ref dip = dip_of_template(&x->entry->templates[*x->owner]);
		if (__builtin_expect(addr_ref_is_handle(dip), 1)) // a VIP's DIPs are of its family
			send_one(&s, x, dip);
		else
			(void)send_by_way(w, t, x, s.vips, dip);
	}
	count_sent(w, s.n, s.inner_bytes);
}

// Where endpoints have histories, or DIPs ways of the other family.
APART static void send_to_pins(struct mux_worker *w, const struct ip6_burst_packet *burst_packets,
                               const struct ip6_burst_packet *end)
{
	for (const struct ip6_burst_packet *x = burst_packets; x < end; x++)
		if (w->pins != NULL && (*x->owner & BUCKET_HAD_OTHERS) != 0)
			__builtin_prefetch(pins_set_of(w->pins, x->hash));
	for (const struct ip6_burst_packet *x = burst_packets; x < end; x++)
		if (history_send(w, x->frame, x->entry, *x->owner, x->hash, x->inner_bytes))
			count_vip(&w->vips->endpoints[x->entry->slot], x->inner_bytes);
}

// ---- the burst ----

static uint32_t leave(const struct ip6_burst_packet *burst_packets, const struct ip6_burst_packet *end,
                      struct mux_frame **ret_left)
{
	for (const struct ip6_burst_packet *x = burst_packets; x < end; x++)
		*ret_left++ = x->frame;
	return (uint32_t)(end - burst_packets);
}

// Stage 3 for ranges of ports: those among the `leased` that are for one go over to *end. Returns where the others begin.
APART static struct ip6_burst_packet *find_ranges(struct ip6_burst *r, const struct mux_worker *w,
                                                  const struct mux_tables *t, struct ip6_burst_packet *leased,
                                                  struct ip6_burst_packet **end)
{
	for (struct ip6_burst_packet *x = leased; x < r->burst_packets + MUX_BURST_MAX; x++) {
		if ((uint32_t)x->key == 0)
			x->key |= handle_of(w->settings.handles, x).value;
		const struct addr_ref vip = { (uint32_t)x->key };
		const struct vip_entry *e = vip_may_have_ranges(t, vip) ? vip_lookup_range(t, vip, x->key) : NULL;
		if (e == NULL || vip_entry_is_refusing(e))
			continue;
		struct ip6_burst_packet found = *x;
		const uint8_t *d = x->frame->data;
		const bool is_by_client = (e->key & VIP_KEY_BY_CLIENT) != 0;
		const uint64_t hash = is_by_client ? flow_hash_ip6(d + SRC_OFF, d + DST_OFF, 0, 0, 0, &t->hash) : x->hash;
		found.entry = e;
		found.owner = &e->owners[flow_bucket(hash, e->n_buckets)];
		__builtin_prefetch(found.owner);
		*x = *leased++;
		*(*end)++ = found;
	}
	return leased;
}

// What is no endpoint's may be a leased port's: it goes over to those.
static struct ip6_burst_packet *take_endpoints(struct ip6_burst *r, struct mux_worker *w, const struct mux_tables *t,
                                               const struct gateways *g, struct ip6_burst_packet *leased)
{
	struct ip6_burst_packet *end = r->burst_packets + r->n;
	for (struct ip6_burst_packet *x = r->burst_packets; x < end; x++) {
		x->key |= handle_of(w->settings.handles, x).value;
		load_line(t, x, x->key);
	}
	for (struct ip6_burst_packet *x = r->burst_packets; x < end;) {
		if (__builtin_expect(find_owner(t, x), 1)) {
			x++;
			continue;
		}
		struct ip6_burst_packet gone = *x;
		*x = *--end;
		*--leased = gone; // whose place is free: there are no more packets than frames
	}
	if (t->n_ranges > 0) {
		struct ip6_burst_packet *with_ranges = end;
		leased = find_ranges(r, w, t, leased, &with_ranges);
		end = with_ranges;
	}
	if (t->n_endpoints > MANY_ENDPOINTS)
		load_addresses(w, r->burst_packets, end);
	if (t->n_flagged > 0 || t->vias.n > 0)
		send_to_pins(w, r->burst_packets, end);
	else
		send_to_owners(w, t, g, r->burst_packets, end);
	return leased;
}

APART static uint32_t take_leased(struct mux_worker *w, const struct mux_tables *t, const struct gateways *g,
                                  struct ip6_burst_packet *burst_packets, struct ip6_burst_packet *end,
                                  struct mux_frame **ret_left)
{
	struct ip6_sender s = sender_of(w, g, w->vips->snat);
	uint64_t n = 0, n_bytes = 0;
	uint32_t n_left = 0;
	for (struct ip6_burst_packet *x = burst_packets; x < end; x++) {
		if ((uint32_t)x->key == 0) // else it came from an endpoint's line, and has it
			x->key |= handle_of(w->settings.handles, x).value;
		load_line(t, x, own_key(x));
	}
	static const _Atomic struct addr_ref no_lessee;
	for (struct ip6_burst_packet *x = burst_packets; x < end; x++)
		if (__builtin_expect(!find_lessee(t, x), 0))
			x->lessee = &no_lessee;
	for (const struct ip6_burst_packet *x = burst_packets; x < end; x++) {
		const struct addr_ref dip = atomic_load_explicit(x->lessee, memory_order_relaxed);
		if (__builtin_expect(addr_ref_is_none(dip), 0)) {
			ret_left[n_left++] = x->frame;
			continue;
		}
		if (__builtin_expect(addr_ref_is_handle(dip) && t->vias.n == 0, 1))
			send_one(&s, x, dip);
		else if (!send_by_way(w, t, x, s.vips, dip))
			continue;
		n++;
		n_bytes += x->inner_bytes;
	}
	count_sent(w, s.n, s.inner_bytes);
	w->counters.snat_packets += n;
	w->counters.snat_bytes += n_bytes;
	return n_left;
}

uint32_t ip6_burst_take(struct ip6_burst *r, struct mux_worker *w, const struct mux_tables *t,
                        struct mux_frame **ret_left)
{
	const struct gateways *g = &r->gateways;
	struct ip6_burst_packet *const end = r->burst_packets + MUX_BURST_MAX;
	struct ip6_burst_packet *leased = end - r->n_leased;
	if (g->n == 0) {
		uint32_t n_left = leave(r->burst_packets, r->burst_packets + r->n, ret_left);
		return n_left + leave(leased, end, ret_left + n_left);
	}
	leased = take_endpoints(r, w, t, g, leased);
	return leased < end ? take_leased(w, t, g, leased, end, ret_left) : 0;
}
