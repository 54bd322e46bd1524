#include "mux/core/path/vm_burst.h"

#include "mux/core/tables/family.h"

void vm_send(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f, const struct parsed *p,
             const struct vip_entry *vip)
{
	const struct encap_template template = mux_tables_template_to(t, vip->vm);
	if (!encapsulate(w, f, &template, family_client_hash(f->data, p, &t->hash), p->l3_bytes))
		return;
	count_vip(&w->vips->endpoints[vip->slot], p->l3_bytes);
	w->counters.whole_packets++;
}

struct vm_burst_packet *vm_burst_take(struct mux_worker *w, const struct mux_tables *t, const struct gateways *g,
                                      struct vm_burst_packet *packets, const struct vm_burst_packet *end)
{
	const struct encap_template to_dip = t->to_dip;
	struct vip_traffic *const vips = w->vips->endpoints;
	const uint32_t n_gateways = g->n;
	const __m128i first_start = g->starts[0];
	struct vm_burst_packet *left = packets;
	uint64_t inner_bytes = 0;
	for (const struct vm_burst_packet *x = packets; x < end; x++) {
		const struct vip_entry *e = vip_line_lookup(x->line, x->key);
		if (__builtin_expect(e == NULL, 0))
			e = vip_lookup_key(t, x->key);
		if (__builtin_expect(e == NULL || e->rest != VIP_ALL_TO_VM, 0)) {
			*left++ = *x;
			continue;
		}
		struct mux_frame *f = x->frame;
		const uint32_t n_bytes = x->inner_bytes;
		const struct encap_template template = encap_template_to(&to_dip, addr_ref_ip4(e->vm));
		count_vip(&vips[e->slot], n_bytes);
		inner_bytes += n_bytes;
		const __m128i start = __builtin_expect(n_gateways == 1, 1)
		                          ? first_start
		                          : g->starts[(uint32_t)vm_hash_ip4(f->data + ETH_BYTES, t) % n_gateways];
		encapsulate_checked(f, start, &template, n_bytes);
	}
	count_forwarded(w, (uint64_t)(end - left), inner_bytes);
	w->counters.whole_packets += (uint64_t)(end - left);
	return left;
}
