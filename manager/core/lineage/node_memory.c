#include "manager/core/lineage/node_memory.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/scope.h"

static void host_memory_fini(struct host_memory *h)
{
	lease_list_fini(&h->leases);
	change_list_fini(&h->dips);
}

static void forget_mux(struct node_memory *m)
{
	store_fini(&m->mux_state);
	snat_image_fini(&m->mux_leases);
	m->mux[0] = '\0';
}

void node_memory_fini(struct node_memory *m)
{
	forget_mux(m);
	store_fini(&m->revocations);
	for (uint32_t i = 0; i < m->n_hosts; i++)
		host_memory_fini(&m->hosts[i]);
	memory_free(m->hosts);
}

static bool is_revoked(const struct node_memory *m, const struct store *backup, enum identity_role role,
                       const char *name)
{
	struct identity who = { .role = role };
	text_copy(who.name, sizeof who.name, name);
	const struct standing *s = store_lookup_standing(&m->revocations, &who);
	if (s == nullptr)
		s = store_lookup_standing(backup, &who);
	return s != nullptr && s->state == STANDING_REVOKED;
}

static bool is_later(const struct standing *s, const struct store *known)
{
	const struct standing *old = store_lookup_standing(known, &s->who);
	return s->revoked_ms > (old != nullptr ? old->revoked_ms : 0);
}

int node_memory_add_mux(struct node_memory *m, const struct store *backup, uint64_t backup_lease_version,
                        const char *name, struct store *state, struct snat_image *leases)
{
	if (is_revoked(m, backup, IDENTITY_MUX, name))
		return 0;
	for (uint32_t i = 0; i < state->standings.n; i++) {
		const struct standing *s = store_at(&state->standings, i);
		struct change put = { .key = object_key_of(OBJECT_STANDING, s), .standing = *s };
		if (is_later(s, backup) && is_later(s, &m->revocations))
			TRY(store_apply(&m->revocations, &put));
	}
	if (is_revoked(m, backup, IDENTITY_MUX, m->mux))
		forget_mux(m);
	// Both versions only rise, so their sum orders the states of one site.
	const uint64_t best =
		m->mux[0] != '\0' ? m->mux_state.version + m->mux_leases.version : backup->version + backup_lease_version;
	if (state->version + leases->version <= best)
		return 0;
	forget_mux(m);
	text_copy(m->mux, sizeof m->mux, name);
	m->mux_state = TAKE(*state);
	m->mux_leases = TAKE(*leases);
	return 0;
}

// The address may have gone to another VM since the backup.
static bool is_same_vm(const struct store *backup, const struct store *state, const struct dip_info *dip)
{
	const struct dip_info *old = store_lookup_dip(backup, &dip->dip);
	const struct dip_policy *before = store_lookup_policy(backup, &dip->dip);
	const struct dip_policy *now = store_lookup_policy(state, &dip->dip);
	return old != nullptr && strcmp(old->vm, dip->vm) == 0 &&
	       strcmp(before != nullptr ? before->tenant : "", now != nullptr ? now->tenant : "") == 0;
}

int node_memory_add_host(struct node_memory *m, const struct store *backup, const char *name, const struct store *state,
                         struct snat_image *leases)
{
	struct host_memory *hosts = memory_grow(m->hosts, m->n_hosts, &m->capacity, sizeof *hosts);
	if (hosts == nullptr)
		return ERR_NO_MEMORY;
	m->hosts = hosts;
	struct host_memory *h = &hosts[m->n_hosts++];
	*h = (struct host_memory){ .lease_version = leases->version,
		                       .leases = TAKE(leases->held),
		                       .is_newer = state->version > backup->version };
	text_copy(h->name, sizeof h->name, name);
	for (uint32_t i = 0; h->is_newer && i < state->dips.n; i++) {
		const struct dip_info *dip = store_dip(state, i);
		struct change put = { .key = object_key_of(OBJECT_DIP, dip), .dip = *dip };
		if (strcmp(dip->host, name) == 0 && is_same_vm(backup, state, dip))
			TRY(change_list_append(&h->dips, &put));
	}
	return 0;
}

static int compare_lease_versions(const void *x, const void *y)
{
	const struct host_memory *a = x;
	const struct host_memory *b = y;
	return (a->lease_version > b->lease_version) - (a->lease_version < b->lease_version);
}

int node_memory_merge(struct node_memory *m, struct store *backup, struct snat_image *leases, uint64_t now_ms,
                      struct merged_counts *ret_counts)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < m->n_hosts; i++) {
		if (is_revoked(m, backup, IDENTITY_AGENT, m->hosts[i].name))
			host_memory_fini(&m->hosts[i]);
		else
			m->hosts[n++] = m->hosts[i];
	}
	m->n_hosts = n;
	if (n > 0)
		qsort(m->hosts, n, sizeof *m->hosts, compare_lease_versions);
	TRY(node_memory_merge_locators(m, backup, &ret_counts->n_locators));
	return node_memory_merge_leases(m, backup, leases, now_ms, &ret_counts->n_ports);
}
