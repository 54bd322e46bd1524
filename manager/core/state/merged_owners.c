#include "manager/core/state/merged_owners.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/base/sorted.h"
#include "common/model/schema.h"

static uint32_t round_up_s(uint64_t ms)
{
	return (uint32_t)((ms + 999) / 1000);
}

static uint32_t later_of(uint32_t a_s, uint32_t b_s)
{
	return a_s > b_s ? a_s : b_s;
}

static bool is_attached(const struct merge_facts *f, const struct ip_addr *dip)
{
	return store_lookup_member(f->store, &f->vip->vip, dip) != nullptr;
}

static bool is_listed(const struct merge_facts *f, const struct endpoint_history *h, const struct ip_addr *dip)
{
	return endpoint_lookup_dip(vip_config_lookup_endpoint(f->vip, h->protocol, h->port), dip) != nullptr;
}

// Returns true if no operator has asked for an end of the DIP's connections.
static bool has_no_end(const struct merge_facts *f, const struct endpoint_history *h, const struct ip_addr *dip)
{
	if (f->store->schema < SCHEMA_OWNER_REPORTS)
		return false;
	if (generation_has_dip(endpoint_history_present(h), dip))
		return true;
	return is_listed(f, h, dip) && store_lookup_drain(f->store, dip, &f->vip->vip) == nullptr;
}

// Returns the time from which drain_s counts for a member of an unreplaced generation: when it last got new
// connections, or when it was drained after that.
static uint64_t find_limit_start_ms(const struct merge_facts *f, const struct endpoint_history *h,
                                    const struct ip_addr *dip)
{
	const uint64_t left_ms = owner_report_find_unreported(h, dip, UINT64_MAX);
	const struct store_mark *drain = store_lookup_drain(f->store, dip, &f->vip->vip);
	if (left_ms == 0 || drain == nullptr || !is_listed(f, h, dip))
		return left_ms;
	return left_ms > drain->info.since_ms ? left_ms : drain->info.since_ms;
}

static void forget_buckets(struct merged_owner *m)
{
	memory_free(m->buckets.items);
	m->buckets = (struct bucket_set){};
}

// ---- reports ----

// Returns the DIP's merged owner, which is new if it had none. Returns null if out of memory.
static struct merged_owner *find_or_insert(struct endpoint_history *h, const struct ip_addr *dip)
{
	bool is_found;
	const uint32_t at = sorted_find(dip, h->merged, h->n_merged, sizeof *h->merged, ip_addr_compare_items, &is_found);
	if (is_found)
		return &h->merged[at];
	struct merged_owner *items = memory_resize(h->merged, h->n_merged + 1, sizeof *items);
	if (items == nullptr)
		return nullptr;
	memmove(items + at + 1, items + at, (h->n_merged++ - at) * sizeof *items);
	items[at] = (struct merged_owner){ .dip = *dip };
	h->merged = items;
	return &items[at];
}

int merged_owners_take_report(const struct merge_facts *f, struct endpoint_history *h,
                              const struct owner_report *report, uint32_t *size)
{
	if (!owner_report_is_useful(h, *size, report))
		return 0;
	const uint32_t until_s = round_up_s(find_limit_start_ms(f, h, &report->dip));
	const uint32_t n_before = h->n_merged;
	struct merged_owner *m = find_or_insert(h, &report->dip);
	if (m == nullptr)
		return ERR_NO_MEMORY;
	struct bucket_set buckets = report->buckets;
	buckets.items = buckets.n > 0 ? memory_copy(buckets.items, buckets.n * sizeof *buckets.items) : nullptr;
	if (buckets.n > 0 && buckets.items == nullptr)
		return ERR_NO_MEMORY;
	*size += h->n_merged - n_before + bucket_set_size(&buckets) - bucket_set_size(&m->buckets);
	forget_buckets(m);
	m->buckets = buckets;
	m->until_s = later_of(m->until_s, until_s);
	return 0;
}

// ---- the oldest generation ----

bool merged_owners_replace_oldest(const struct merge_facts *f, const struct endpoint_history *h)
{
	if (h->n_generations < 2 || f->store->schema < SCHEMA_OWNER_REPORTS || h->n_merged == 0)
		return false;
	const struct generation *g = &h->generations[0];
	for (uint32_t i = 0; i < g->n_members; i++)
		if (!endpoint_history_replaces(h, 0, &g->members[i].dip) && is_attached(f, &g->members[i].dip))
			return false;
	return true;
}

int merged_owners_take_oldest(const struct merge_facts *f, struct endpoint_history *h, bool has_expired)
{
	const bool has_reports = f->store->schema >= SCHEMA_OWNER_REPORTS;
	if (has_expired && !has_reports)
		return 0;
	const struct generation *g = &h->generations[0];
	struct merged_owner *all = memory_array(h->n_merged + g->n_members, sizeof *all);
	if (all == nullptr)
		return ERR_NO_MEMORY;
	uint32_t n = 0;
	uint32_t k = 0;
	for (uint32_t i = 0; i < g->n_members; i++) {
		const struct ip_addr *dip = &g->members[i].dip;
		if (endpoint_history_replaces(h, 0, dip))
			continue;
		while (k < h->n_merged && ip_addr_compare(&h->merged[k].dip, dip) < 0)
			all[n++] = h->merged[k++];
		const bool is_merged = k < h->n_merged && ip_addr_equal(&h->merged[k].dip, dip);
		struct merged_owner m = is_merged ? h->merged[k++] : (struct merged_owner){ .dip = *dip };
		forget_buckets(&m);
		if (!is_attached(f, dip))
			continue;
		const uint64_t start_ms = has_reports ? find_limit_start_ms(f, h, dip) : h->generations[1].since_ms;
		m.until_s = has_no_end(f, h, dip) ? MERGED_NO_END : later_of(m.until_s, round_up_s(start_ms));
		if (is_merged || !has_expired || m.until_s == MERGED_NO_END || start_ms + f->vip->drain_s * 1000ull > f->now_ms)
			all[n++] = m;
	}
	while (k < h->n_merged)
		all[n++] = h->merged[k++];
	memory_free(h->merged);
	h->merged = all;
	h->n_merged = n;
	return 0;
}

// ---- ends ----

// An owner without flows stays while it stands for a part in a generation, which would otherwise count again.
static bool is_needed(const struct endpoint_history *h, const struct merged_owner *m)
{
	if (!merged_owner_is_placed(m) || m->buckets.n > 0)
		return true;
	for (uint32_t g = 0; g + 1 < h->n_generations && h->generations[g + 1].since_ms <= m->buckets.as_of_ms; g++)
		if (generation_has_dip(&h->generations[g], &m->dip))
			return true;
	return false;
}

// A DIP that is detached has lost its connections, so replaced VMs do not pile up.
void merged_owners_prune(const struct merge_facts *f, struct endpoint_history *h)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < h->n_merged; i++) {
		struct merged_owner m = h->merged[i];
		if (has_no_end(f, h, &m.dip))
			m.until_s = MERGED_NO_END;
		else if (m.until_s == MERGED_NO_END)
			m.until_s = round_up_s(f->now_ms);
		if (merged_owner_expire_ms(&m, f->vip) > f->now_ms && is_attached(f, &m.dip) && is_needed(h, &m))
			h->merged[n++] = m;
		else
			forget_buckets(&m);
	}
	h->n_merged = n;
}

// ---- room ----

static uint32_t count_before(const struct vip_history *h, uint32_t end_s)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < h->n_endpoints; i++)
		for (uint32_t k = 0; k < h->endpoints[i].n_merged; k++)
			n += h->endpoints[i].merged[k].until_s < end_s;
	return n;
}

// None of the owners may be placed.
static void forget_oldest(struct vip_history *h, uint32_t n)
{
	uint32_t last_s = 0; // of the latest that goes
	for (uint32_t bit = 1u << 31; bit != 0; bit >>= 1)
		last_s |= count_before(h, last_s | bit) < n ? bit : 0;
	uint32_t n_of_last = n - count_before(h, last_s);
	for (uint32_t i = 0; i < h->n_endpoints; i++) {
		struct endpoint_history *e = &h->endpoints[i];
		uint32_t n_kept = 0;
		for (uint32_t k = 0; k < e->n_merged; k++) {
			if (e->merged[k].until_s == last_s && n_of_last > 0)
				n_of_last--;
			else if (e->merged[k].until_s >= last_s)
				e->merged[n_kept++] = e->merged[k];
		}
		e->n_merged = n_kept;
	}
}

void merged_owners_make_room(struct vip_history *h, uint32_t n)
{
	uint32_t n_freed = 0;
	for (uint32_t i = 0; i < h->n_endpoints; i++)
		for (uint32_t k = 0; n_freed < n && k < h->endpoints[i].n_merged; k++) {
			n_freed += bucket_set_size(&h->endpoints[i].merged[k].buckets);
			forget_buckets(&h->endpoints[i].merged[k]);
		}
	if (n_freed < n)
		forget_oldest(h, n - n_freed);
}
