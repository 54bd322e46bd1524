// What a mux tells of the packets that come: its top talkers with their heavy sources, when it is asked, and to the leader that it is
// overloaded: within TELEMETRY_MS of a worker's noticing it, then every TELEMETRY_REPORT_MS, and once when it is over.
// Threads: the control thread.
#pragma once

#include <uv.h>

#include "common/io/rpc/manager_link.h"
#include "common/model/uplink/nic_counts.h"
#include "mux/dpdk/workers.h"

#define TELEMETRY_MS 40 // the period of the segment's hellos, so that both share a wake-up
#define TELEMETRY_REPORT_MS 500

struct mac_tables;
struct telemetry;

struct telemetry_parts { // borrowed; they outlive the telemetry
	struct workers *workers;
	const struct vip_slots *slots;
	const struct store *store;
	const struct mux_tables *const *tables; // the present ones, or NULL
	const struct nic_counts *nic; // of a NIC whose losses limit the mux (nic_limit.h), or NULL
	const struct mac_tables *macs; // of a shared uplink, or NULL
	void (*tell)(const struct message *m, void *user); // the leader, if there is one
	struct manager_link *const *link; // or NULL
	void *user;
};

NODISCARD int telemetry_create(uv_loop_t *loop, const struct telemetry_parts *parts, struct telemetry **ret_telemetry);
void telemetry_destroy(struct telemetry *t); // NULL is fine

// The slot is another VIP's from now on.
void telemetry_begin_vip(struct telemetry *t, uint32_t slot);

// Fills the talkers, and the arrivals of a brief status (in memory of the status's owner; none when memory is short).
void telemetry_fill(const struct telemetry *t, struct node_status *s);
