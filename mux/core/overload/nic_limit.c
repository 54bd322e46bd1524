#include "mux/core/overload/nic_limit.h"

// Dropping takes time, too. Below an eighth of the traffic, a lower limit would no longer relieve the NIC.
static uint64_t lower_limit(uint64_t limit_pps, uint64_t received_pps)
{
	if (limit_pps == 0 || limit_pps > received_pps)
		limit_pps = received_pps;
	limit_pps -= limit_pps / 8;
	return limit_pps > received_pps / 8 ? limit_pps : received_pps / 8;
}

static uint64_t raise_limit(uint64_t limit_pps, uint64_t received_pps)
{
	return limit_pps >= 2 * received_pps ? 0 : limit_pps + limit_pps / 8 + 1;
}

bool nic_limit_on_counts(struct nic_limit *l, const struct nic_counts *now)
{
	const struct nic_counts before = l->before;
	const uint64_t elapsed_ms = now->read_ms - before.read_ms;
	const uint64_t old_pps = l->pps;
	if (elapsed_ms < NIC_LIMIT_PERIOD_MS)
		return false;
	l->before = *now;
	if (before.read_ms == 0 || now->n_received < before.n_received || now->n_missed < before.n_missed) // a reset
		return false;
	const uint64_t received_pps = (now->n_received - before.n_received) * 1000 / elapsed_ms;
	const uint64_t missed_pps = (now->n_missed - before.n_missed) * 1000 / elapsed_ms;
	const bool is_lossy = missed_pps >= NIC_LIMIT_LOSS_PPS && missed_pps >= received_pps / NIC_LIMIT_LOSS_PART;
	if (is_lossy && (l->was_lossy || l->pps != 0))
		l->pps = lower_limit(l->pps, received_pps);
	else if (l->pps != 0)
		l->pps = raise_limit(l->pps, received_pps);
	l->was_lossy = is_lossy;
	return l->pps != old_pps;
}
