// Passive health, the worker's part: which UDP services answer their clients with "port unreachable" (endpoint_is_watched).
//
// A service is reported when it has refused REFUSERS_CLIENTS client addresses within REFUSERS_WINDOW_US, and answered no new flow in between.
// So a firewall that rejects some clients does not take out a VM that serves the others. The control thread's part is ejections.h.
// A service has one of REFUSERS_SLOTS, and waits while another one is counted there. Threads: the worker.
#pragma once

#include "hostagent/core/flows/flow_table.h"
#include "hostagent/core/snat/snat.h"

#define REFUSERS_CLIENTS 3u
#define REFUSERS_WINDOW_US 10000000u
#define REFUSERS_SLOTS 256u

struct refuser {
	struct addr_ref vip;
	struct addr_ref dip;
	be16 vip_port;
	uint8_t n_clients; // 0: the slot is free; REFUSERS_CLIENTS: it is to be reported
	struct addr_ref clients[REFUSERS_CLIENTS];
	struct mono_time since;
};

struct refusers {
	uint32_t n_used; // slots
	uint32_t n_due;
	struct refuser slots[REFUSERS_SLOTS];
};

// The VM refused a packet of this flow. True: that was one client too many.
bool refusers_on_refused(struct refusers *r, const struct flow_entry *flow, struct mono_time now);

// It answered a flow for the first time.
void refusers_on_answered(struct refusers *r, const struct flow_entry *flow);

// A report of the kind SNAT_REPORT_REFUSING; false: there is none.
bool refusers_next_report(struct refusers *r, struct snat_report *ret_report);
