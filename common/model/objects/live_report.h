// What a mux or an agent does with each VIP at this moment. Readers need it while there is no leader, because the
// stored health marks are stale then (docs/internals/without-a-leader.md).
#pragma once

#include "common/model/objects/object.h"

#define LIVE_ROWS_MAX 4096 // of one node. The VIPs that do not fit count as unknown

// A mux has a row for each VIP, without a DIP or an endpoint, and one for each DIP of each endpoint.
// An agent has a row for each probe that has a result, and one without a VIP for the port of each DIP.
struct live_row {
	struct ip_addr vip;
	struct ip_addr dip;
	uint16_t port;
	uint8_t protocol;
	bool is_used; // the mux attracts the VIP's packets, or sends the endpoint's new connections to the DIP
	bool is_refused; // the mux refuses the endpoint's new connections
	bool is_lost; // the DIP's host does not answer the mux
	bool is_failing; // the probe fails, or the port is closed. A mux passes on what the agent has reported to it
	char cause[CAUSE_BYTES]; // of that failure, from an agent
};

struct live_report {
	bool is_known; // the node has answered a request for DETAIL_LIVE
	uint32_t n;
	struct live_row *rows;
};
