#include "mux/core/tables/snat_map.h"

#include "common/base/memory.h"
#include "mux/core/tables/family.h"

#define COLLECT_PAGES 1024
#define RUN_UNITS_MAX (UINT16_MAX / SNAT_UNIT_PORTS)

// ---- pages ----

static const union {
	uint8_t bytes[sizeof(struct snat_page) + sizeof(struct addr_ref)];
	struct snat_page page;
} empty;

#define EMPTY_PAGE ((struct snat_page *)(uintptr_t)&empty.page) // shared by all maps, and never written

static size_t page_bytes(size_t mask)
{
	return sizeof(struct snat_page) + (mask + 1) * sizeof(struct addr_ref);
}

static struct snat_page *page_of(const struct snat_map *m, uint32_t unit)
{
	return atomic_load_explicit(&m->pages[unit / SNAT_PAGE_UNITS], memory_order_acquire);
}

static struct addr_ref dip_of(const struct snat_page *page, uint32_t unit)
{
	return atomic_load_explicit(&page->dips[unit & page->mask], memory_order_relaxed);
}

static void free_page(struct snat_maps *maps, struct snat_page *page)
{
	if (page == EMPTY_PAGE)
		return;
	maps->n_bytes -= page_bytes(page->mask);
	memory_free(page);
}

// Stores the units from `base` on, in a page of the size that they need.
static int store_page(struct snat_maps *maps, struct snat_map *m, uint32_t base, const struct addr_ref *dips)
{
	uint32_t mask = 0;
	for (uint32_t i = 0; i < SNAT_PAGE_UNITS; i++)
		mask |= addr_ref_equal(dips[i], dips[0]) ? 0 : SNAT_PAGE_UNITS - 1;
	struct snat_page *const old = page_of(m, base);
	struct snat_page *page = old;
	if (mask == 0 && addr_ref_is_none(dips[0])) {
		page = EMPTY_PAGE;
	} else if (old == EMPTY_PAGE || old->mask != mask) {
		page = memory_array(1, page_bytes(mask));
		if (page == NULL)
			return ERR_NO_MEMORY;
		page->mask = mask;
		maps->n_bytes += page_bytes(mask);
	}
	for (uint32_t i = 0; page != EMPTY_PAGE && i <= mask; i++)
		atomic_store_explicit(&page->dips[i], dips[i], memory_order_release); // a view expands the handle
	if (page == old)
		return 0;
	atomic_store_explicit(&m->pages[base / SNAT_PAGE_UNITS], page, memory_order_release);
	if (old != EMPTY_PAGE) {
		old->next_retired = maps->retired_pages;
		maps->retired_pages = old;
		maps->n_retired_pages++;
	}
	return 0;
}

// ---- the set ----

static int compare_vip(const void *vip, const void *item)
{
	const struct snat_map *m = *(void *const *)item;
	return ip_addr_compare(vip, &m->vip);
}

struct snat_map *snat_maps_lookup(const struct snat_maps *maps, const struct ip_addr *vip)
{
	return paged_array_lookup(&maps->items, vip, compare_vip);
}

static void retire_map(struct snat_maps *maps, uint32_t i)
{
	struct snat_map *m = paged_array_at(&maps->items, i);
	paged_array_remove(&maps->items, i);
	maps->n_units -= m->n_units;
	m->next_retired = maps->retired_maps;
	maps->retired_maps = m;
}

// `config` is NULL if the VIP is gone.
static int follow_vip(struct snat_maps *maps, const struct ip_addr *vip, const struct vip_config *config)
{
	void *found;
	const uint32_t i = paged_array_find(&maps->items, vip, compare_vip, &found);
	const bool has_snat = config != NULL && config->n_snat_dips > 0;
	if (found != NULL && !has_snat)
		retire_map(maps, i);
	if (found != NULL || !has_snat)
		return 0;
	struct snat_map *m = memory_array(1, sizeof *m);
	if (m == NULL || paged_array_insert(&maps->items, i, m) != 0) {
		memory_free(m);
		return ERR_NO_MEMORY;
	}
	m->vip = *vip;
	for (uint32_t k = 0; k < SNAT_PAGES; k++)
		atomic_init(&m->pages[k], EMPTY_PAGE);
	maps->n_bytes += sizeof *m;
	return 0;
}

int snat_maps_follow(struct snat_maps *maps, const struct store *store, const struct ip_addr *vips, uint32_t n_vips)
{
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < n_vips; i++)
		code = follow_vip(maps, &vips[i], store_lookup_vip(store, &vips[i]));
	return code;
}

int snat_maps_follow_all(struct snat_maps *maps, const struct store *store)
{
	int code = 0;
	for (uint32_t i = maps->items.n; i-- > 0;) {
		const struct snat_map *m = paged_array_at(&maps->items, i);
		if (store_lookup_vip(store, &m->vip) == NULL)
			retire_map(maps, i);
	}
	for (uint32_t i = 0; code == 0 && i < store->vips.n; i++) {
		const struct vip_config *config = store_vip(store, i);
		code = follow_vip(maps, &config->vip, config);
	}
	return code;
}

void snat_maps_clear(struct snat_maps *maps)
{
	while (maps->items.n > 0)
		retire_map(maps, maps->items.n - 1);
	maps->is_incomplete = false;
}

bool snat_maps_should_collect(const struct snat_maps *maps)
{
	return maps->n_views == 0 && maps->n_retired_pages >= COLLECT_PAGES;
}

void snat_maps_collect(struct snat_maps *maps)
{
	if (maps->n_views > 0)
		return;
	for (struct snat_page *page; (page = maps->retired_pages) != NULL;) {
		maps->retired_pages = page->next_retired;
		free_page(maps, page);
	}
	maps->n_retired_pages = 0;
	for (struct snat_map *m; (m = maps->retired_maps) != NULL;) {
		maps->retired_maps = m->next_retired;
		for (uint32_t unit = 0; unit < SNAT_UNITS; unit += SNAT_PAGE_UNITS)
			free_page(maps, page_of(m, unit));
		maps->n_bytes -= sizeof *m;
		memory_free(m);
	}
}

void snat_maps_fini(struct snat_maps *maps)
{
	CHECK(maps->n_views == 0);
	snat_maps_clear(maps);
	snat_maps_collect(maps);
	paged_array_fini(&maps->items);
}

// ---- leases ----

static int apply_lease(struct snat_maps *maps, struct snat_map *m, const struct lease *lease, struct addr_ref dip)
{
	const uint32_t first = lease->first_port / SNAT_UNIT_PORTS;
	const uint32_t n = lease->n_ports / SNAT_UNIT_PORTS;
	for (uint32_t base = first - first % SNAT_PAGE_UNITS; base < first + n; base += SNAT_PAGE_UNITS) {
		const struct snat_page *page = page_of(m, base);
		struct addr_ref dips[SNAT_PAGE_UNITS];
		uint32_t n_units = m->n_units;
		for (uint32_t i = 0; i < SNAT_PAGE_UNITS; i++) {
			dips[i] = dip_of(page, i);
			if (base + i - first >= n)
				continue;
			if (lease->ended_ms == 0) {
				n_units += addr_ref_is_none(dips[i]);
				dips[i] = dip;
			} else if (addr_ref_equal(dips[i], dip)) {
				n_units--;
				dips[i] = ADDR_REF_NONE;
			}
		}
		if (store_page(maps, m, base, dips) != 0)
			return ERR_NO_MEMORY;
		maps->n_units = maps->n_units - m->n_units + n_units;
		m->n_units = n_units;
	}
	return 0;
}

uint32_t snat_maps_apply(struct snat_maps *maps, const struct lease_list *leases)
{
	struct snat_map *m = NULL;
	uint32_t n_ignored = 0;
	for (uint32_t i = 0; i < leases->n; i++) {
		const struct lease *lease = &leases->items[i];
		if (m == NULL || !ip_addr_equal(&m->vip, &lease->vip)) // they come VIP by VIP, more or less
			m = snat_maps_lookup(maps, &lease->vip);
		struct addr_ref dip = family_give_handle(maps->handles, &lease->dip);
		if (m == NULL || !lease_is_valid(lease) || addr_ref_is_none(dip))
			n_ignored += lease->ended_ms == 0; // that a VIP's leases end with the VIP is as it should be
		else if (apply_lease(maps, m, lease, dip) != 0)
			maps->is_incomplete = true;
	}
	return n_ignored;
}

uint64_t snat_maps_leased_ports(const struct snat_maps *maps)
{
	return maps->n_units * SNAT_UNIT_PORTS;
}

// ---- views ----

int snat_maps_view_init(struct snat_maps *maps, struct snat_maps_view *ret_view)
{
	struct snat_maps_view view = { .handles = maps->handles };
	if (maps->is_incomplete || paged_array_copy(&maps->items, &view.items) != 0)
		return ERR_NO_MEMORY;
	maps->n_views++;
	*ret_view = view;
	return 0;
}

void snat_maps_view_fini(struct snat_maps *maps, struct snat_maps_view *view)
{
	paged_array_fini(&view->items);
	maps->n_views--;
}

// The first unit after `unit` that is not the DIP's.
static uint32_t end_of_run(const struct snat_map *m, uint32_t unit, struct addr_ref dip)
{
	uint32_t end = unit + 1;
	while (end < SNAT_UNITS) {
		const struct snat_page *page = page_of(m, end);
		if (!addr_ref_equal(dip_of(page, end), dip))
			break;
		end = (page->mask == 0 ? end | (SNAT_PAGE_UNITS - 1) : end) + 1;
	}
	return end - unit > RUN_UNITS_MAX ? unit + RUN_UNITS_MAX : end;
}

static int get_leases_of(const struct snat_maps_view *view, const struct snat_map *m, struct lease_list *list)
{
	for (uint32_t unit = 0, end; unit < SNAT_UNITS; unit = end) {
		const uint16_t port = (uint16_t)(unit * SNAT_UNIT_PORTS);
		const struct addr_ref dip = snat_map_lookup(m, port);
		end = end_of_run(m, unit, dip);
		if (addr_ref_is_none(dip))
			continue;
		struct lease run = { .vip = m->vip,
			                 .first_port = port,
			                 .n_ports = (uint16_t)((end - unit) * SNAT_UNIT_PORTS),
			                 .n_more = (uint16_t)(end - unit - 1) };
		addr_handles_expand(view->handles, dip, run.dip.bytes);
		if (lease_list_append(list, &run) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

int snat_maps_view_get_leases(const struct snat_maps_view *view, struct lease_list *list)
{
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < view->items.n; i++)
		code = get_leases_of(view, paged_array_at(&view->items, i), list);
	return code;
}

int snat_maps_get_leases(const struct snat_maps *maps, struct lease_list *list)
{
	const struct snat_maps_view view = { .items = maps->items, .handles = maps->handles };
	return snat_maps_view_get_leases(&view, list);
}
