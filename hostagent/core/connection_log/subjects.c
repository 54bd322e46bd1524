#include "hostagent/core/connection_log/subjects.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/sorted.h"

static uint64_t key_of(struct addr_ref vip, struct addr_ref dip)
{
	return (uint64_t)vip.value << 32 | dip.value;
}

static int compare_key(const void *key, const void *item)
{
	const struct log_names *names = &(*(struct log_subject *const *)item)->names;
	const uint64_t a = *(const uint64_t *)key;
	const uint64_t b = key_of(names->vip, names->dip);
	return (a > b) - (a < b);
}

static int compare_subjects(const void *a, const void *b)
{
	const struct log_names *names = &(*(struct log_subject *const *)a)->names;
	return compare_key(&(uint64_t){ key_of(names->vip, names->dip) }, b);
}

struct log_subject *log_table_lookup(const struct log_table *t, struct addr_ref vip, struct addr_ref dip)
{
	if (t == nullptr)
		return nullptr;
	struct log_subject **found =
		sorted_lookup(&(uint64_t){ key_of(vip, dip) }, t->items, t->n, sizeof *t->items, compare_key);
	return found != nullptr ? *found : nullptr;
}

// ---- Building ----

static bool tenant_asks(const struct dip_policy *policy)
{
	return policy != nullptr && policy->logs_connections;
}

static bool any_asks(const struct store *store, const struct agent_config *c)
{
	for (uint32_t i = 0; i < c->n_dips; i++)
		if (tenant_asks(store_lookup_policy(store, &c->dips[i].dip)))
			return true;
	return c->n_logged_vips > 0;
}

// Fills in the names of an authorization's VIP and DIP. Returns false if their connections are not logged.
static bool find_names(const struct store *store, const struct agent_config *c, const struct ground *g,
                       struct log_names *names)
{
	const bool has_vip = g->protocol == AUTHORIZATION_PAIR;
	if ((!has_vip && !addr_ref_equal(g->vip, g->dip)) || agent_config_lookup_dip(c, g->dip) == AGENT_NO_PORT)
		return false;
	struct ip_addr dip;
	memset(names, 0, sizeof *names); // names are compared as bytes
	addr_handles_expand(c->handles, g->dip, dip.bytes);
	addr_handles_expand(c->handles, g->vip, names->vip_addr.bytes);
	const struct dip_policy *policy = store_lookup_policy(store, &dip);
	const struct vip_config *vip = has_vip ? store_lookup_vip(store, &names->vip_addr) : nullptr;
	const bool vip_asks = vip != nullptr && vip->logs_connections;
	if (!vip_asks && !tenant_asks(policy))
		return false;
	names->vip = g->vip;
	names->dip = g->dip;
	text_copy(names->tenant, sizeof names->tenant, vip_asks ? vip->tenant : policy->tenant);
	text_copy(names->vm, sizeof names->vm, store_lookup_dip(store, &dip)->vm);
	text_copy(names->vip_name, sizeof names->vip_name, vip_asks ? vip->name : "");
	names->as_is = vip != nullptr && vip->vm.as_is;
	const struct agent_network *network = agent_config_network_of(c, g->dip);
	if (network != nullptr) {
		text_copy(names->network, sizeof names->network, store_lookup_network(store, &network->id)->name);
		memcpy(&names->to_vm, &network->to_vm, sizeof names->to_vm);
	}
	return true;
}

static void divide_queues(const struct log_subjects *all)
{
	uint32_t n = 0;
	for (const struct log_tenant *t = all->tenants; t != nullptr; t = t->next)
		n++;
	for (struct log_tenant *t = all->tenants; t != nullptr; t = t->next)
		atomic_store_explicit(&t->n_guaranteed, LOG_QUEUE_RESERVE / n, memory_order_relaxed);
}

static struct log_tenant *get_tenant(struct log_subjects *all, const char *name)
{
	for (struct log_tenant *t = all->tenants; t != nullptr; t = t->next)
		if (strcmp(t->name, name) == 0)
			return t;
	struct log_tenant *t = memory_array(1, sizeof *t);
	if (t == nullptr)
		return nullptr;
	text_copy(t->name, sizeof t->name, name);
	t->next = all->tenants;
	return all->tenants = t;
}

static struct log_subject *get_subject(struct log_subjects *all, const struct log_table *previous,
                                       const struct log_names *names)
{
	struct log_subject *s = log_table_lookup(previous, names->vip, names->dip);
	if (s != nullptr && memcmp((const char *)&s->names, (const char *)names, sizeof *names) == 0)
		return s;
	struct log_tenant *tenant = get_tenant(all, names->tenant);
	s = tenant != nullptr ? memory_array(1, sizeof *s) : nullptr;
	if (s == nullptr)
		return nullptr;
	memcpy(&s->names, names, sizeof *names);
	s->tenant = tenant;
	tenant->n_subjects++;
	s->next = all->first;
	return all->first = s;
}

int log_table_create(struct log_subjects *all, const struct store *store, const struct agent_config *c,
                     const struct log_table *previous, struct log_table **ret_table)
{
	*ret_table = nullptr;
	if (!any_asks(store, c))
		return 0;
	struct log_table *t = memory_array(1, sizeof *t + c->grounds.n * sizeof *t->items);
	if (t == nullptr)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i <= c->grounds.mask; i++) {
		struct log_names names;
		if (addr_ref_is_none(c->grounds.slots[i].dip) || !find_names(store, c, &c->grounds.slots[i], &names))
			continue;
		struct log_subject *s = log_subject_ref(get_subject(all, previous, &names));
		if (s == nullptr) {
			log_table_destroy(t);
			return ERR_NO_MEMORY;
		}
		t->items[t->n++] = s;
	}
	qsort(t->items, t->n, sizeof *t->items, compare_subjects);
	divide_queues(all);
	*ret_table = t;
	return 0;
}

// ---- Freeing ----

void log_table_destroy(struct log_table *t)
{
	for (uint32_t i = 0; t != nullptr && i < t->n; i++)
		log_subject_unref(t->items[i]);
	memory_free(t);
}

static void free_unused(struct log_subjects *all, bool frees_all)
{
	for (struct log_subject **at = &all->first, *s; (s = *at) != nullptr;) {
		if (!frees_all && atomic_load_explicit(&s->n_users, memory_order_acquire) > 0) {
			at = &s->next;
			continue;
		}
		*at = s->next;
		s->tenant->n_subjects--;
		memory_free(s);
	}
	for (struct log_tenant **at = &all->tenants, *t; (t = *at) != nullptr;) {
		const uint64_t n_lost = t->n_unreported + atomic_load_explicit(&t->n_dropped, memory_order_relaxed);
		if (!frees_all && t->n_subjects + n_lost > 0) {
			at = &t->next;
			continue;
		}
		*at = t->next;
		memory_free(t);
	}
}

void log_subjects_sweep(struct log_subjects *all)
{
	free_unused(all, false);
	divide_queues(all);
}

void log_subjects_fini(struct log_subjects *all)
{
	free_unused(all, true);
}
