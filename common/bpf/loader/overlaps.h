// Follows the machine's addresses for a mux, and finds the VIPs among them (common/model/routes/overlap.h).
// The filters learn which ports each of those VIPs serves, and leave all other packets to the machine.
// Threads: the control thread. Memory: 24 bytes an address, and 16 bytes an endpoint of an overlap.
#pragma once

#include "common/io/netlink/netlink.h"
#include "common/io/node/node_troubles.h"
#include "common/model/objects/store.h"
#include "common/model/routes/announce.h"
#include "common/bpf/loader/filter_set.h"

#define OVERLAPS_REPORTED 8 // other troubles need room, too

struct overlaps {
	struct filter_set *filter_set; // borrowed
	uint32_t uplink_index;
	struct ip_addr own[2]; // the mux's addresses of IPv4 and IPv6
	struct listeners listeners;
	uint64_t listed_ms; // when the listeners were read
	uint32_t n_addrs;
	struct netlink_addr *addrs; // ascending, and each address once
	bool has_overflowed; // the log has said so
	uint32_t version; // rises whenever the list below changes
	uint32_t n;
	struct ip_addr vips[FILTER_OVERLAPS_MAX];
	struct overlap_ports {
		uint32_t n;
		struct takeover *items;
	} ports[FILTER_OVERLAPS_MAX]; // the takeover state of each VIP's endpoints
};

void overlaps_fini(struct overlaps *o);

// Reads the machine's addresses again, and updates the overlaps. `store` is NULL before the first configuration.
// Returns 0, ERR_IO or ERR_NO_MEMORY.
NODISCARD int overlaps_read_addresses(struct overlaps *o, struct netlink *nl, const struct store *store,
                                      struct error *err);

// Adds, updates or removes one VIP's overlap in the filters. Call it before the filters take a new VIP.
// `may_be_new` says that an update has changed the VIP, so its backends may not have been probed yet.
// Returns false and sets errno if the kernel refuses, or if out of memory.
bool overlaps_follow_vip(struct overlaps *o, const struct store *store, const struct ip_addr *vip, bool may_be_new);
// Updates the overlaps of all the machine's addresses in the filters. Call it before the filters take a new VIP.
// Returns false and sets errno if the kernel refuses, or if out of memory.
bool overlaps_follow_all(struct overlaps *o, const struct store *store);

// Checks whether VIPs can take over the ports that the machine still has. Call it a few times a second.
// Returns false and sets errno if the kernel refuses, or if out of memory.
bool overlaps_poll(struct overlaps *o, const struct store *store);

// Begins and ends the trouble vip-overlap.
void overlaps_report(const struct overlaps *o, struct node_troubles *troubles);

// Lists the machine's addresses and bound services for plans. The lists stay empty when out of memory.
void overlaps_fill_status(const struct overlaps *o, struct announce_status *status);
