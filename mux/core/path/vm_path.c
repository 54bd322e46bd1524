#include "mux/core/path/vm_path.h"

#include "mux/core/tables/family.h"

void vm_send(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f, const struct parsed *p,
             const struct vip_entry *vip)
{
	if (!encapsulate(w, f, vip->vm, family_client_hash(f->data, p, &t->hash), p->l3_bytes))
		return;
	count_vip(&w->vips->endpoints[vip->slot], p->l3_bytes);
	w->counters.whole_packets++;
}
