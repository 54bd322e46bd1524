#include "manager/core/state/lease_digests.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/base/yield.h"

struct host_digest {
	char host[NAME_BYTES];
	uint64_t sum; // modulo 2^64; a host whose sum is 0 has no entry
};

static int add_at_host(struct name_table *digests, const char *host, uint64_t value)
{
	if (host[0] == '\0' || value == 0)
		return 0;
	struct host_digest *digest = name_table_insert(digests, host, sizeof *digest);
	if (digest == nullptr)
		return ERR_NO_MEMORY;
	digest->sum += value;
	if (digest->sum == 0)
		name_table_remove(digests, digest);
	return 0;
}

// Adds the value once at each host that the DIP involves, if it is attached.
static int add_at_hosts_of(struct cluster_state *s, const struct ip_addr *addr, uint64_t value)
{
	const struct dip_info *dip = store_lookup_dip(&s->store, addr);
	if (dip == nullptr)
		return 0;
	const char *other = dip->move.other_host;
	const char *first = dip->move.first_host;
	TRY(add_at_host(&s->lease_digests, dip->host, value));
	if (strcmp(other, dip->host) != 0)
		TRY(add_at_host(&s->lease_digests, other, value));
	if (strcmp(first, dip->host) != 0 && strcmp(first, other) != 0)
		TRY(add_at_host(&s->lease_digests, first, value));
	return 0;
}

int lease_digests_count_dip(struct cluster_state *s, const struct ip_addr *dip, int sign)
{
	const uint64_t sum = snat_state_sum_digests(&s->snat, dip);
	return sum != 0 ? add_at_hosts_of(s, dip, (uint64_t)sign * sum) : 0;
}

int lease_digests_follow(struct cluster_state *s, uint64_t lease_version)
{
	uint64_t at;
	if (snat_state_seek_changes(&s->snat, lease_version, &at) != 0)
		return lease_digests_build(s);
	for (struct lease lease; snat_state_next_change(&s->snat, &at, UINT64_MAX, &lease);) {
		const uint64_t digest = lease_digest(&lease);
		TRY(add_at_hosts_of(s, &lease.dip, lease.ended_ms == 0 ? digest : -digest));
	}
	return 0;
}

int lease_digests_build(struct cluster_state *s)
{
	name_table_fini(&s->lease_digests);
	for (uint32_t i = 0; i < s->snat.pools.n; i++) {
		const struct snat_pool *pool = paged_array_at(&s->snat.pools, i);
		yield_point();
		for (uint32_t k = 0; k < pool->held.n; k++) {
			const struct lease run = snat_pool_run_at(pool, k);
			TRY(add_at_hosts_of(s, &run.dip, lease_digest(&run)));
		}
	}
	return 0;
}

uint64_t lease_digests_get(const struct cluster_state *s, const char *host)
{
	const struct host_digest *digest = name_table_lookup(&s->lease_digests, host);
	return LEASE_DIGEST_EMPTY + (digest != nullptr ? digest->sum : 0);
}
