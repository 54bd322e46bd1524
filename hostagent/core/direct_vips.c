#include "hostagent/core/direct_vips.h"

#include <stdcountof.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/sorted.h"

// The last row repeats.
static const struct {
	bool is_probe;
	uint32_t pause_ms;
} schedule[] = { { false, 200 }, { false, 500 }, { false, 1500 }, { false, 3500 }, { true, 5500 }, { true, 60000 } };

bool direct_vip_is_answered(const struct agent_config *c, const struct agent_whole *w, const struct direct_means *means,
                            const bool *port_is_open)
{
	if (whole_direct_method(w, c->handles, means) != DIRECT_ON_SEGMENT)
		return false;
	return port_is_open[w->port] && !agent_config_is_yielded(c, w->dip);
}

const struct direct_vip *direct_vips_lookup(const struct direct_vips *d, const struct ip_addr *addr)
{
	return sorted_lookup(addr, d->items, d->n, sizeof *d->items, ip_addr_compare_items);
}

int direct_vips_update(struct direct_vips *d, const struct agent_config *c, const struct direct_means *means,
                       const bool *port_is_open, struct mono_time now)
{
	struct direct_vip *items = memory_array(c->wholes.n + 1, sizeof *items);
	if (items == nullptr)
		return ERR_NO_MEMORY;
	uint32_t n = 0;
	bool has_new = false;
	for (const struct agent_whole *w = c->wholes.slots; w <= c->wholes.slots + c->wholes.mask; w++) {
		if (!direct_vip_is_answered(c, w, means, port_is_open))
			continue;
		struct direct_vip vip = { .since = now, .due = now };
		addr_handles_expand(c->handles, w->vip, vip.addr.bytes);
		const struct direct_vip *old = direct_vips_lookup(d, &vip.addr);
		items[n++] = old != nullptr ? *old : vip;
		has_new |= old == nullptr;
	}
	qsort(items, n, sizeof *items, ip_addr_compare_items);
	if (has_new || n != d->n)
		d->generation++;
	memory_free(d->items);
	d->items = items;
	d->n = n;
	return 0;
}

void direct_vips_fini(struct direct_vips *d)
{
	memory_free(d->items);
	*d = (struct direct_vips){};
}

uint32_t direct_vips_take_due(struct direct_vips *d, struct mono_time now, struct direct_frame *ret_frames,
                              uint32_t max)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < d->n && n < max; i++) {
		struct direct_vip *vip = &d->items[i];
		if (mono_is_before(now, vip->due))
			continue;
		ret_frames[n++] = (struct direct_frame){ vip->addr, schedule[vip->step].is_probe };
		vip->due = mono_add_us(now, schedule[vip->step].pause_ms * 1000ull);
		if (vip->step + 1 < countof(schedule))
			vip->step++;
	}
	return n;
}

bool direct_vips_is_contested(const struct direct_vips *d, const struct duplicate *other)
{
	const struct direct_vip *vip = direct_vips_lookup(d, &other->addr);
	return vip != nullptr && mono_elapsed_us(vip->since, other->last) >= DUPLICATE_MOVE_US;
}
