#include "manager/clients/kubernetes/core/site/lease_watch.h"

uint64_t lease_age_note(struct lease_age *age, uint64_t version, uint64_t now_ms)
{
	if (age->since_ms == 0 || age->version != version)
		*age = (struct lease_age){ version, now_ms };
	return now_ms - age->since_ms;
}

// A kubelet renews after a quarter of the duration. This allows half as much again.
static uint64_t silence_limit_ms(const struct lease_reading *lease)
{
	const uint64_t limit_ms = lease->duration_ms / 8 * 3;
	return limit_ms > LEASE_SILENCE_MS ? limit_ms : LEASE_SILENCE_MS;
}

bool lease_watch_note(struct lease_watch *w, const struct lease_reading *leases, uint32_t n, uint64_t now_ms)
{
	const bool is_own_late = lease_age_note(&w->ages[0], leases[0].version, now_ms) >= silence_limit_ms(&leases[0]);
	if (w->n != n || now_ms - w->read_ms > LEASE_GAP_MS || is_own_late || leases[0].duration_ms == 0)
		w->began_ms = now_ms;
	w->n = n;
	w->read_ms = now_ms;
	const uint64_t watched_ms = now_ms - w->began_ms;
	bool have_stopped = watched_ms >= silence_limit_ms(&leases[0]);
	for (uint32_t i = 1; i < n; i++) {
		const uint64_t age_ms = lease_age_note(&w->ages[i], leases[i].version, now_ms);
		const uint64_t limit_ms = silence_limit_ms(&leases[i]);
		have_stopped &= leases[i].duration_ms != 0 && age_ms >= limit_ms && watched_ms >= limit_ms;
	}
	return have_stopped;
}
