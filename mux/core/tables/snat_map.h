// Which DIP has which ports of a VIP as the source of its outbound connections: what a mux knows of SNAT leases.
//
// A map belongs to one VIP and has a page for each 512 ports, so that a reply is steered without a branch and without any state of flows.
// A page has one entry if all its ports are one DIP's or nobody's, and else one for each unit. Maps change in place; a worker sees each unit
// before or after a change. Pages and maps that were replaced are retired: they stay readable until snat_maps_collect.
// Memory: 1 KiB for each VIP with SNAT DIPs, 32 bytes for a page of one DIP, and 288 for a mixed page.
// Leases of a VIP without a map are of no use to a mux; they are counted and otherwise ignored.
// Threads: one thread at a time changes; any worker looks up, and any thread reads a view. Nothing waits.
// Source: the paper, section 3.5.1.
#pragma once

#include <stdatomic.h>
#include <stdint.h>

#include "common/base/error.h"
#include "common/base/paged_array.h"
#include "common/model/lease.h"
#include "common/model/objects/store.h"
#include "common/packet/addr_handles.h"

#define SNAT_PAGE_UNITS 64
#define SNAT_PAGES (SNAT_UNITS / SNAT_PAGE_UNITS)

struct snat_page {
	struct snat_page *next_retired;
	size_t mask; // 0, or SNAT_PAGE_UNITS - 1
	_Atomic struct addr_ref dips[]; // mask + 1; 0: not leased
};

struct snat_map {
	_Atomic(struct snat_page *) pages[SNAT_PAGES];
	struct ip_addr vip;
	uint32_t n_units; // leased
	struct snat_map *next_retired;
};

struct snat_maps { // all 0: empty
	struct paged_array items; // struct snat_map, in the order of their VIPs
	struct addr_handles *handles; // NULL: IPv4 only
	uint64_t n_units; // leased
	uint64_t n_bytes; // of maps and pages, the retired ones included
	bool is_incomplete; // memory was short for a lease; until snat_maps_clear
	uint32_t n_views;
	uint32_t n_retired_pages;
	struct snat_page *retired_pages;
	struct snat_map *retired_maps;
};

// The page of a port. It is valid until the worker's next quiescent state.
static inline const struct snat_page *snat_map_page(const struct snat_map *m, uint16_t port)
{
	return atomic_load_explicit(&m->pages[port / SNAT_UNIT_PORTS / SNAT_PAGE_UNITS], memory_order_acquire);
}

static inline __attribute__((always_inline)) void snat_map_prefetch(const struct snat_map *m, uint16_t port)
{
	__builtin_prefetch((const void *)&m->pages[port / SNAT_UNIT_PORTS / SNAT_PAGE_UNITS]);
}

// Does not wait for the mask, and so may fetch a line beyond a small page.
static inline __attribute__((always_inline)) void snat_page_prefetch(const struct snat_page *page, uint16_t port)
{
	__builtin_prefetch(&page->mask);
	__builtin_prefetch(
		(const void *)((uintptr_t)page->dips + port / SNAT_UNIT_PORTS % SNAT_PAGE_UNITS * sizeof *page->dips));
}

static inline struct addr_ref snat_page_lookup(const struct snat_page *page, uint16_t port)
{
	return atomic_load_explicit(&page->dips[port / SNAT_UNIT_PORTS & page->mask], memory_order_acquire);
}

// The DIP that has the port, 0 when nobody has. What was changed before an update was acknowledged is seen by every packet
// that came of it, since the acknowledgement goes out later than the store.
static inline struct addr_ref snat_map_lookup(const struct snat_map *m, uint16_t port)
{
	return snat_page_lookup(snat_map_page(m, port), port);
}

void snat_maps_fini(struct snat_maps *maps); // after all views have ended

// Gives each of these VIPs, or of all, a map if it has SNAT DIPs, and else retires its map. ERR_NO_MEMORY: some have none.
NODISCARD int snat_maps_follow(struct snat_maps *maps, const struct store *store, const struct ip_addr *vips,
                               uint32_t n_vips);
NODISCARD int snat_maps_follow_all(struct snat_maps *maps, const struct store *store);

// Retires all maps, so that fresh ones can be filled while workers read the old ones.
void snat_maps_clear(struct snat_maps *maps);

// Frees what was retired, unless a view is open. No tables may name a retired map, and every worker must have been quiescent since the last change.
void snat_maps_collect(struct snat_maps *maps);

// Is enough retired to make it worth waiting for the workers?
bool snat_maps_should_collect(const struct snat_maps *maps);

// NULL when the VIP has none.
struct snat_map *snat_maps_lookup(const struct snat_maps *maps, const struct ip_addr *vip);

// Takes over what changed, in the order in which it did: a range may have gone from one DIP to another in between, and a lease may
// have begun and ended. One that has ended clears a unit where it is still that DIP's. Returns how many that are held were ignored: of a VIP without a
// map, or of a shape that no lease has. Sets is_incomplete if memory is short.
uint32_t snat_maps_apply(struct snat_maps *maps, const struct lease_list *leases);

// Appends what is leased, as leases of which only VIP, DIP and ports are known: as few as make the same maps. ERR_NO_MEMORY.
NODISCARD int snat_maps_get_leases(const struct snat_maps *maps, struct lease_list *list);

// Of all maps together.
uint64_t snat_maps_leased_ports(const struct snat_maps *maps);

// A view keeps the maps of one moment alive, and reads them as a worker does: each unit is as it was then, or newer. Applying the changes since
// that moment gives the exact leases, because the last change of a unit decides it.
struct snat_maps_view {
	struct paged_array items;
	const struct addr_handles *handles;
};

NODISCARD int snat_maps_view_init(struct snat_maps *maps,
                                  struct snat_maps_view *ret_view); // ERR_NO_MEMORY, also if is_incomplete
void snat_maps_view_fini(struct snat_maps *maps, struct snat_maps_view *view);
NODISCARD int snat_maps_view_get_leases(const struct snat_maps_view *view, struct lease_list *list);
