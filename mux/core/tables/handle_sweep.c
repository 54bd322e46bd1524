#include "mux/core/tables/handle_sweep.h"

#include "common/base/memory.h"

static void keep_handle(bool *is_kept, struct addr_ref addr)
{
	if (addr_ref_is_handle(addr))
		is_kept[be32_to(addr.value)] = true;
}

static void keep_of_vip(bool *is_kept, const struct mux_tables *t, const struct vip_entry *own)
{
	const struct vip_endpoints *endpoints = &t->endpoints[own->slot];
	keep_handle(is_kept, own->vm);
	for (uint32_t i = 0; i < endpoints->n; i++)
		for (uint32_t k = 0; k < endpoints->items[i]->dips->n; k++)
			keep_handle(is_kept, endpoints->items[i]->dips->items[k]);
	for (uint32_t i = 0; own->snat != nullptr && i < SNAT_PAGES; i++) {
		const struct snat_page *page = atomic_load_explicit(&own->snat->pages[i], memory_order_relaxed);
		for (size_t k = 0; k <= page->mask; k++)
			keep_handle(is_kept, atomic_load_explicit(&page->dips[k], memory_order_relaxed));
	}
}

void handle_sweep(struct addr_handles *handles, const struct mux_tables *t)
{
	const struct pin_sender *senders = t->pin_senders->items.items;
	bool *is_kept = memory_array(handles->n + 1, sizeof *is_kept);
	if (is_kept == nullptr)
		return;
	for (uint32_t i = 0; i < (t->line_mask + 1) * VIP_LINE_ENTRIES; i++) {
		const struct vip_entry *e = &t->lines[i / VIP_LINE_ENTRIES].entries[i % VIP_LINE_ENTRIES];
		const struct addr_ref vip = { (uint32_t)e->key };
		keep_handle(is_kept, vip);
		if (e->key == vip_own_key(vip))
			keep_of_vip(is_kept, t, e);
	}
	for (uint32_t i = 0; t->vias.n > 0 && i <= t->vias.mask; i++) {
		keep_handle(is_kept, t->vias.items[i].dip);
		keep_handle(is_kept, t->vias.items[i].via);
	}
	for (uint32_t i = 0; i < t->pin_senders->items.n; i++)
		keep_handle(is_kept, senders[i].addr);
	addr_handles_sweep(handles, is_kept);
	memory_free(is_kept);
}
