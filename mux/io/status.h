// What a mux tells the leader of itself: its state and everything that it counts, of the mux and of each VIP.
//
// VIPs come in pages of STATUS_PAGE_SLOTS slots, and only the first page has the mux's own counters. Beyond the first STATUS_FIRST_VIPS by
// address, VIPs without any packet are left out. A request without a page gets those first VIPs, or as many as fit into a message.
// Threads: the control thread, which reads the workers' counters as they write them.
#pragma once

#include "common/wire/message.h"
#include "common/bgp/routes.h"
#include "mux/core/health/avoidance.h"
#include "mux/core/health/dip_probes.h"
#include "mux/core/routes/announcement.h"
#include "mux/core/routes/vip_probes.h"
#include "mux/core/segment/segment.h"
#include "mux/dpdk/workers.h"

#define STATUS_FIRST_VIPS 4000
#define STATUS_PAGE_SLOTS 768 // they fit into a message, with the longest addresses and numbers

struct status_facts { // all borrowed
	enum node_state state;
	struct workers *workers;
	const struct routes *routes;
	const struct store *store;
	const struct mux_tables *tables; // NULL while there are none
	const struct snat_maps *snat;
	const struct vip_slots *slots;
	const struct vip_sums *bases; // what a slot had counted before it was this VIP's
	uint64_t saved_version; // of the configuration in state_dir
	uint64_t longest_turn_us;
	uint64_t kernel_repairs;
	uint64_t membership_denials;
	uint64_t wrong_interface;
	uint64_t xdp_packets;
	bool uses_xdp;
	uint32_t n_filtering_hosts;
	const struct path_probes *paths;
	const struct vip_probes *vip_probes;
	const struct dip_probes *dip_probes;
	const struct avoidance *avoidance; // NULL: nothing is avoided
	const struct segment *segments; // of IPv4 and IPv6
	enum routing routing; // by the configuration
	struct mono_time now;
};

// Packets for VIPs that have come, whatever became of them.
uint64_t mux_counters_vip_packets(const struct mux_counters *c);

// Fills state, version and counters (in memory of the status's owner; none when memory is short).
void status_fill(struct node_status *s, const struct status_facts *f);
