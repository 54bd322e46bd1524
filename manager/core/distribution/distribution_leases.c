// Which leases a subscriber is told of.
#include <string.h>

#include "common/base/hash.h"
#include "manager/core/distribution/distribution_parts.h"
#include "manager/core/state/lease_digests.h"

// The version to which the subscriber may know the leases.
static uint64_t target_version(const struct distribution *d, const struct cluster_state *s, uint64_t lease_floor)
{
	bool is_held_back = d->audience == AUDIENCE_AGENT && lease_floor < s->snat.version;
	return is_held_back ? lease_floor : s->snat.version;
}

static bool is_delta_possible(const struct distribution *d, const struct cluster_state *s)
{
	return d->has_lease_base && d->lease_base >= s->snat.changes.floor_version;
}

// All leases as they were at a version below the present one can be told only where the later changes are known.
static bool are_all_possible(const struct cluster_state *s, uint64_t target)
{
	return target == s->snat.version || target >= s->snat.changes.floor_version;
}

bool distribution_leases_are_due(const struct distribution *d, const struct cluster_state *s, uint64_t lease_floor)
{
	uint64_t target = target_version(d, s, lease_floor);
	if (d->audience == AUDIENCE_MUX)
		return !d->has_lease_base || d->sent_lease_version != target;
	if (distribution_awaits_floor(d))
		return target >= d->first_lease_version && are_all_possible(s, target);
	return d->has_lease_updates && target > d->sent_lease_version &&
	       (is_delta_possible(d, s) || are_all_possible(s, target));
}

// ---- which DIPs are the host's: a coarse answer first, since most are not ----

#define SIEVE_BITS 2048

struct sieve {
	uint64_t bits[SIEVE_BITS / 64];
};

static uint32_t sieve_bit(const struct ip_addr *dip)
{
	return hash_reduce(hash_mix64(load64(dip->bytes + 8)), SIEVE_BITS);
}

static struct sieve sieve_of_host(const struct cluster_state *s, const char *host)
{
	struct sieve sieve = { { 0 } };
	uint32_t i = 0;
	for (const struct dip_info *dip; (dip = cluster_state_next_involved(s, host, &i)) != NULL;) {
		uint32_t bit = sieve_bit(&dip->dip);
		sieve.bits[bit / 64] |= 1ULL << (bit % 64);
	}
	return sieve;
}

static bool is_renewed(const struct distribution *d, const struct ip_addr *dip)
{
	for (uint32_t i = 0; i < d->n_renewed; i++)
		if (ip_addr_equal(&d->renewed[i], dip))
			return true;
	return false;
}

static bool is_of_host(const struct sieve *sieve, const struct cluster_state *s, const char *host,
                       const struct ip_addr *dip)
{
	uint32_t bit = sieve_bit(dip);
	if ((sieve->bits[bit / 64] >> (bit % 64) & 1) == 0)
		return false;
	const struct dip_info *info = store_lookup_dip(&s->store, dip);
	return info != NULL && dip_info_involves(info, host);
}

// ---- what changed ----

// A lease whose DIP was detached has ended with it, so that the agent, which drops it with the DIP, need not be told.
static int collect_changes(const struct distribution *d, const struct cluster_state *s, uint64_t target,
                           struct lease_list *list)
{
	uint64_t at;
	struct lease lease;
	bool is_mux = d->audience == AUDIENCE_MUX;
	struct sieve sieve = { { 0 } };
	if (!is_mux)
		sieve = sieve_of_host(s, d->node);
	int code = snat_state_seek_changes(&s->snat, d->lease_base, &at);
	while (code == 0 && snat_state_next_change(&s->snat, &at, target, &lease))
		if (is_mux || (is_of_host(&sieve, s, d->node, &lease.dip) && !is_renewed(d, &lease.dip)))
			code = lease_list_append(list, &lease);
	return code;
}

// ---- all ----

static int collect_all(const struct cluster_state *s, struct lease_list *list)
{
	struct ip_addr any = { { 0 } };
	return snat_state_list(&s->snat, &any, 0, 0, list);
}

static int collect_all_of_host(const struct distribution *d, const struct cluster_state *s, uint64_t target,
                               struct lease_list *list)
{
	uint32_t i = 0;
	for (const struct dip_info *dip; (dip = cluster_state_next_involved(s, d->node, &i)) != NULL;)
		if (snat_state_list_of_dip(&s->snat, &dip->dip, list) != 0)
			return ERR_NO_MEMORY;
	snat_state_drop_later_grants(&s->snat, target, list, 0);
	return 0;
}

// The agent holds these already, so they need not wait for the floor.
void distribution_take_digest(struct distribution *d, const struct cluster_state *s, uint64_t digest)
{
	if (digest == 0 || d->audience != AUDIENCE_AGENT || !d->has_base || digest != lease_digests_get(s, d->node))
		return;
	d->has_lease_base = true;
	d->lease_base = d->sent_lease_version = s->snat.version;
}

// ---- renewals ----

// What ended while a DIP was not attached was said to nobody, and a DIP in an update may have been detached and attached again.
static void note_renewals(struct distribution *d, const struct cluster_state *s, const struct distribution_update *u)
{
	if (u->from_version == 0) {
		d->first_lease_version = s->snat.version;
		d->has_lease_base = false;
	}
	for (uint32_t i = 0; i < u->changes.n; i++) {
		const struct change *c = &u->changes.items[i];
		if (c->key.kind != OBJECT_DIP || c->is_delete || c->dip.is_stopped || !dip_info_involves(&c->dip, d->node))
			continue;
		d->first_lease_version = s->snat.version;
		if (d->n_renewed == RENEWED_DIPS_MAX)
			d->has_lease_base = false;
		else if (!is_renewed(d, &c->key.addr))
			d->renewed[d->n_renewed++] = c->key.addr;
	}
}

// Stopped VMs get empty renewals, so that their leases do not fill the agent's tables.
static int collect_renewals(const struct distribution *d, const struct cluster_state *s, uint64_t target,
                            struct lease_list *list)
{
	uint32_t i = 0;
	for (const struct dip_info *dip; (dip = cluster_state_next_address(s, d->node, &i)) != NULL;) {
		if (!dip->is_stopped && !is_renewed(d, &dip->dip))
			continue;
		const struct lease renewal = lease_renewal_of(&dip->dip);
		const uint32_t first = list->n + 1;
		if (lease_list_append(list, &renewal) != 0 ||
		    (!dip->is_stopped && snat_state_list_of_dip(&s->snat, &dip->dip, list) != 0))
			return ERR_NO_MEMORY;
		snat_state_drop_later_grants(&s->snat, target, list, first);
	}
	return 0;
}

// ---- updates ----

int distribution_take_leases(struct distribution *d, const struct cluster_state *s, uint64_t lease_floor,
                             struct distribution_update *u)
{
	const bool is_mux = d->audience == AUDIENCE_MUX;
	const uint64_t target = target_version(d, s, lease_floor);
	int code = 0;
	if (!is_mux)
		note_renewals(d, s, u);
	u->lease_version = d->sent_lease_version;
	if (!distribution_leases_are_due(d, s, lease_floor))
		return 0;
	// Renewals alone leave the version as it is: changes of the host's other DIPs may not have been noted yet.
	if (is_mux || !d->has_lease_base || d->has_lease_updates) {
		u->replaces_leases = !is_delta_possible(d, s);
		if (!u->replaces_leases)
			code = collect_changes(d, s, target, &u->leases);
		else if (!is_mux)
			code = collect_all_of_host(d, s, target, &u->leases);
		else if (!d->streams_snapshots)
			code = collect_all(s, &u->leases);
		d->has_lease_base = true;
		d->has_lease_updates = d->lease_updates_version > target;
		u->lease_version = d->sent_lease_version = d->lease_base = target;
	}
	if (code == 0 && d->n_renewed > 0 && !u->replaces_leases)
		code = collect_renewals(d, s, target, &u->leases);
	d->n_renewed = 0;
	return code;
}

void distribution_note_leases(struct distribution *d, uint64_t after_version, uint64_t to_version)
{
	if (d->has_lease_base && to_version <= d->sent_lease_version)
		return;
	if (!d->has_lease_updates && after_version > d->lease_base)
		d->lease_base = after_version;
	d->has_lease_updates = true;
	if (to_version > d->lease_updates_version)
		d->lease_updates_version = to_version;
}
