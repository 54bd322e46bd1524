// The traffic of one DIP for one VIP, as its agent counts it (hostagent/core/traffic), and the failures that real clients meet there.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/model/ip_addr.h"

#define TRAFFIC_METERS_MAX 8191u // of a host
#define TRAFFIC_DEADLINE_MS 4000u // for a handshake: clients retransmit after 1 and 3 s
#define TRAFFIC_FAILURE_S 60u // a failure is forgotten after so long without another one

enum traffic_source {
	TRAFFIC_OF_ENDPOINT,
	TRAFFIC_OF_SNAT, // counts only begun, open, packets and bytes. The VIP may be the host's outside address
	TRAFFIC_OF_WHOLE, // a whole VIP has no flows, so it counts only packets and bytes
};

struct traffic_key {
	struct ip_addr vip;
	struct ip_addr dip;
	uint16_t port; // the endpoint's, or the first of its range; 0 for the other kinds
	uint8_t protocol; // as in struct endpoint; 0 for the other kinds
	uint8_t kind; // enum traffic_source
};

// Each connection that begins gets exactly one outcome. The numbers are on the wire.
enum traffic_outcome {
	TRAFFIC_COMPLETED, // without connections: the VM has answered the flow
	TRAFFIC_REFUSED, // by the VM, with a RST or an ICMP error
	TRAFFIC_UNANSWERED,
	TRAFFIC_INCOMPLETE, // the VM has answered, and the client never acknowledged that
	TRAFFIC_WALLED, // dropped by a security group or an access list at the host
	TRAFFIC_LIMITED, // dropped because the host or the DIP has too many flows
	TRAFFIC_OUTCOMES
};

#define TRAFFIC_BUCKETS 14

// The upper bound of a bucket of handshake times. The last one has none.
static inline uint32_t traffic_bucket_us(uint32_t bucket)
{
	static const uint32_t bounds[TRAFFIC_BUCKETS] = { 250,   500,    1000,   2500,   5000,    10000,   25000,
		                                              50000, 100000, 250000, 500000, 1000000, 2500000, UINT32_MAX };
	return bounds[bucket];
}

// All but `open` only grow. They restart at 0 with the agent, and when the DIP comes to a host or to the endpoint.
struct traffic_counts {
	uint64_t begun;
	uint64_t outcomes[TRAFFIC_OUTCOMES];
	uint64_t open;
	uint64_t packets_in; // to the VM
	uint64_t packets_out;
	uint64_t bytes_in; // of IP packets, without a tunnel's header
	uint64_t bytes_out;
	uint64_t handshakes
		[TRAFFIC_BUCKETS]; // not cumulative: from the first SYN to the client's ACK, or to a flow's first answer
	uint64_t handshake_us; // their sum
};

struct traffic_row {
	struct traffic_key key;
	struct traffic_counts counts;
};

// Real clients fail at a DIP of an endpoint: all since its last success, or a high share of many. Scans and floods are left out.
// One failure is enough to be reported, because only the leader sees all DIPs.
struct traffic_failure {
	struct traffic_key key;
	uint32_t cause; // the most frequent enum traffic_outcome
	uint32_t n_failed;
	uint32_t n_served; // in the same time
	uint32_t age_s; // of the latest failure
	bool hits_served_client; // a client that this DIP has served is among them
	bool has_ever_served;
};
