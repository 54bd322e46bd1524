#include "hostagent/core/path/burst/burst.h"

// Which of the two lines is asked for is computed, not branched on: an entry's own is there already.
static inline void prefetch_fastpath(const struct agent *a, const void *states, uint32_t state_bytes,
                                     uint32_t candidate)
{
	const struct flow_entry *e = &a->flows.entries[candidate];
	const void *state = (const uint8_t *)states + (size_t)candidate * state_bytes;
	cache_prefetch(flow_entry_has_fastpath(e) ? state : e);
}

static void prefetch_fastpath6(const struct agent *a, const struct agent_packet *p)
{
	const struct fastpath *f = a->fastpath;
	if (p->wait != WAIT_BURST6)
		return;
	prefetch_fastpath(a, f->flows, sizeof *f->flows, p->in.candidate);
	prefetch_fastpath(a, f->ways6, sizeof *f->ways6, p->in.candidate);
}

void burst_prefetch_fastpath_of(const struct agent *a, const struct agent_packet *packets, uint32_t n)
{
	for (const struct agent_packet *p = packets; p < packets + n; p++)
		if (__builtin_expect(p->wait != WAIT_BURST, 0))
			prefetch_fastpath6(a, p);
}
