// The interfaces on which pools are announced, and the set of them that each segment VIP has
// (docs/internals/shared-uplinks.md).
//
// A link has a number for as long as a VIP wants it, even while the machine lacks that interface. The uplink has 0.
// other_links.h attaches the filters. Nothing happens here until the first VIP comes whose pool has advertisements.
// Threads: the control thread.
#pragma once

#include "common/io/netlink/netlink.h"
#include "common/io/node/node_config.h"
#include "common/io/node/node_troubles.h"
#include "common/model/objects/store.h"
#include "common/bpf/loader/link_choice.h"
#include "common/bpf/loader/filter_set.h"

#define POOL_LINKS_REPORTED 8 // other troubles need room, too

enum link_fault {
	LINK_MISSING,
	LINK_NOT_ETHERNET,
	LINK_IS_PORT,
	LINK_ALTERNATIVE_NAME,
	LINK_NO_FILTERS,
	LINK_DOWN, // a link in this state or a later one gets the filters
	LINK_NO_CARRIER,
	LINK_USABLE
};

struct pool_link {
	char name[LINK_NAME_BYTES]; // "": the number is free
	uint32_t index;
	uint8_t mac[6];
	uint16_t fault; // enum link_fault
};

struct placement_use {
	struct shared_placement placement;
	uint32_t n_vips;
};

struct pool_links {
	const struct node_config *node; // these three are borrowed
	struct netlink *nl;
	struct filter_set *filter_set;
	void (*on_change)(void *listener); // called when the machine's network changes a VIP's links; may be NULL
	void *listener;
	struct machine_subnet *subnets;
	struct placement_use *uses;
	uint32_t n_subnets;
	uint32_t n_uses;
	uint32_t uses_capacity;
	uint32_t secret; // link_secret of the filters
	struct pool_link items[SHARED_LINKS_MAX];
	struct pool_link published[SHARED_LINKS_MAX]; // as the filters know them
	char excess[LINK_NAME_BYTES]; // an interface that has found no number; "": there is none
	bool is_mux;
	bool is_active;
	bool needs_all; // the next pool_links_read follows all VIPs
	bool needs_update; // call pool_links_read and other_links_update
	bool must_notify; // the listener has yet to be notified of a change
};

void pool_links_fini(struct pool_links *p);

// Updates the filters' placement of one VIP, which may be new, changed or deleted.
// Returns false and sets errno on failure.
bool pool_links_follow_vip(struct pool_links *p, const struct store *store, const struct ip_addr *vip);

// Removes the placements of the VIPs that the store no longer has. Returns false and sets errno on failure.
bool pool_links_prune(struct pool_links *p, const struct store *store);

// Reads the machine's subnets and the wanted interfaces again. Returns 0, ERR_IO or ERR_NO_MEMORY.
NODISCARD int pool_links_read(struct pool_links *p, const struct store *store, struct error *err);

// Writes the interfaces that get the filters to the filters' map, and removes the others. Returns 0 or ERR_IO.
NODISCARD int pool_links_publish(struct pool_links *p, struct error *err);

// Calls the listener if the links have changed since the last call.
void pool_links_notify(struct pool_links *p);

struct vip_links {
	uint32_t usable; // a set of links
	bool is_impaired; // another of its interfaces is unusable, or the uplink only stands in for one in its subnet
};

// Returns the usable links on which a VIP is announced by ARP or ND, and whether that set is impaired.
struct vip_links pool_links_of_vip(const struct pool_links *p, const struct vip_config *vip);

// Begins and ends the trouble interface-unusable.
void pool_links_report(const struct pool_links *p, struct node_troubles *troubles);

// Returns the number of packets that a mux's filters have dropped on a link where their VIP is not announced.
// `p` may be NULL.
uint64_t pool_links_count_dropped(const struct pool_links *p);

static inline bool pool_link_gets_filters(const struct pool_link *link)
{
	return link->fault >= LINK_DOWN;
}
