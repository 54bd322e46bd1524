#include "mux/core/punts.h"

#include <string.h>

void mux_punts_begin_vip(struct mux_punts *p, uint32_t slot)
{
	if (memcmp(&p->bases[slot], &p->vips[slot], sizeof *p->bases) != 0) // an idle slot's page stays unwritten
		p->bases[slot] = p->vips[slot];
}

struct punt_counts mux_punts_total(const struct mux_punts *p, uint64_t n_received)
{
	struct punt_counts c = p->total;
	if (p->of_all != PUNT_NONE)
		c.packets[p->of_all] = n_received;
	return c;
}

struct punt_counts mux_punts_of_vip(const struct mux_punts *p, uint32_t slot, uint64_t n_received)
{
	struct punt_counts c = p->vips[slot];
	for (uint32_t reason = 0; reason < PUNT_END; reason++)
		c.packets[reason] -= p->bases[slot].packets[reason];
	if (p->of_all != PUNT_NONE)
		c.packets[p->of_all] = n_received;
	return c;
}
