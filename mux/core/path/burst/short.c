// Very short bursts, for which the stages' fixed cost would be most of the work.
//
// A frame for an endpoint that needs no gate, pin or via is forwarded without vectors. The first frame that needs more
// ends this, and takes the rest of the burst with it, so the order is kept. Nothing is written before that is known.
#include "mux/core/path/burst/burst_path.h"
#include "mux/core/path/encap_sources.h"
#include "mux/core/path/encapsulate.h"
#include "mux/core/tables/family.h"

enum { NEEDS_MORE = ENTRY_REFUSES | ENTRY_HAS_LIST | ENTRY_HAS_LIMITS };

struct found {
	const struct vip_entry *endpoint;
	const uint8_t *bucket; // being loaded
	uint32_t hash;
	uint16_t l3_bytes;
	bool is_ip6;
};

FOR_EACH_FAMILY bool find_bucket_as(const struct mux_worker *w, const struct mux_tables *t, const struct mux_frame *f,
                                    bool is_ip6, struct found *ret_found)
{
	const uint8_t *const frame = f->data;
	struct parsed p;
	if ((is_ip6 ? parse_ip6 : parse_ip4)(frame, f->len, ETH_BYTES, &p) != DROP_NONE)
		return false;
	if (p.dst_port == 0 || family_source_is_martian(frame, &p)) // only TCP and UDP have a port
		return false;
	const struct addr_ref vip = is_ip6 ? family_find_handle(w->settings.handles, parsed_dst6(frame, &p)) : p.dst;
	if (addr_ref_is_handle(vip) != is_ip6)
		return false;
	const struct vip_entry *e = vip_lookup_key(t, vip_key(vip, p.dst_port, p.protocol));
	if (__builtin_expect(e == nullptr || (e->traits & NEEDS_MORE) != 0, 0))
		return false;
	const uint64_t hash = family_hash(frame, &p, &t->hash);
	uint64_t of_bucket = hash;
	if (__builtin_expect(vip_entry_is_by_client(e), 0))
		of_bucket = family_client_hash(frame, &p, &t->hash);
	const uint8_t *bucket = bucket_at(e->owners, flow_bucket(of_bucket, e->n_buckets), vip_entry_is_wide(e));
	__builtin_prefetch(bucket);
	*ret_found = (struct found){ e, bucket, (uint32_t)hash, p.l3_bytes, is_ip6 };
	return true;
}

APART static bool find_bucket6(const struct mux_worker *w, const struct mux_tables *t, const struct mux_frame *f,
                               struct found *ret_found)
{
	return find_bucket_as(w, t, f, true, ret_found);
}

static HOT_PATH bool find_bucket(const struct mux_worker *w, const struct mux_tables *t, const struct mux_frame *f,
                                 struct found *ret_found)
{
	if (__builtin_expect(f->len < ETH_BYTES + IP4_BYTES || (load64(f->data) & MAC48) != w->mac48, 0))
		return false;
	if (__builtin_expect(frame_ether_type(f->data) == be16_from(ETHER_IP4) && f->data[ETH_BYTES] == 0x45, 1))
		return find_bucket_as(w, t, f, false, ret_found);
	return frame_ether_type(f->data) == be16_from(ETHER_IP6) && find_bucket6(w, t, f, ret_found);
}

FOR_EACH_FAMILY bool forward_as(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f,
                                const struct found *x, bool is_ip6)
{
	const uint32_t owner = bucket_read(x->bucket, vip_entry_is_wide(x->endpoint));
	const uint32_t l3_bytes = x->l3_bytes;
	const struct addr_ref way = vias_way_to(&t->vias, vip_entry_dip(x->endpoint, owner));
	const struct outer outer = { encapsulate_gateway(w, is_ip6, x->hash), way, is_ip6, is_ip6 };
	if (__builtin_expect((owner & BUCKET_HAD_OTHERS) != 0 || addr_ref_is_handle(way) != is_ip6, 0))
		return false;
	if (__builtin_expect(outer.gateway == nullptr || !encapsulate_fits(w, is_ip6, l3_bytes), 0))
		return false;
	count_vip(&w->vips->endpoints[x->endpoint->slot], l3_bytes);
	w->counters.rx_bytes += f->len;
	encapsulate_write(w, f, &outer, l3_bytes);
	return true;
}

// Returns how many of the first frames it has forwarded.
static uint32_t forward_first(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *frames, uint32_t n)
{
	struct found found[BURST_LONG_MIN];
	size_t n_found = 0;
	while (n_found < n && find_bucket(w, t, &frames[n_found], &found[n_found]))
		n_found++;
	size_t n_sent = 0;
	for (const struct found *x = found; n_sent < n_found; x++, n_sent++)
		if (!(x->is_ip6 ? forward_as(w, t, &frames[n_sent], x, true) : forward_as(w, t, &frames[n_sent], x, false)))
			break;
	for (size_t i = 0; w->spreads_sources && i < n_sent; i++)
		encap_sources_spread(&w->settings.encap_sources, &frames[i]);
	w->counters.rx_packets += n_sent;
	w->counters.burst_packets += n_sent;
	return (uint32_t)n_sent;
}

// With large tables, the stages pay earlier, because they let the frames' cache misses overlap.
static bool may_forward(const struct gate *g, const struct mux_worker *w, const struct mux_tables *t, uint32_t n)
{
	if (g != nullptr && g->overload.state != OVERLOAD_NONE)
		return false;
	return n < BURST_STAGES_MIN || t->n_entries <= BURST_CACHED_ENTRIES;
}

uint32_t burst_vectors_take_short(struct gate *g, struct mux_worker *w, const struct mux_tables *t,
                                  struct mux_frame *frames, uint32_t n)
{
	const uint32_t n_done = may_forward(g, w, t, n) ? forward_first(w, t, frames, n) : 0;
	w->tables = t;
	if (__builtin_expect(n_done == n, 1))
		return 0;
	if (n - n_done < BURST_STAGES_MIN)
		return burst_path_take_scalar(g, w, t, frames + n_done, n - n_done);
	return burst_vectors_take(g, w, t, frames + n_done, n - n_done);
}
