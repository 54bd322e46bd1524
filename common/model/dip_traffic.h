// The traffic of one DIP for one VIP, as its agent counts it (hostagent/core/traffic), and the failures that real clients meet there.
#pragma once

#include <stdint.h>

#include "common/base/text.h"
#include "common/model/ip_addr.h"
#include "common/model/usage.h"

#define TRAFFIC_METERS_MAX 8191u // of a host
#define TRAFFIC_DEADLINE_MS 4000u // for a handshake: clients retransmit after 1 and 3 s
#define TRAFFIC_FAILURE_S 60u // a failure is forgotten after so long without another one

enum traffic_source : uint8_t {
	TRAFFIC_OF_ENDPOINT,
	TRAFFIC_OF_SNAT, // counts only begun, open, packets and bytes. The VIP may be the host's outside address
	TRAFFIC_OF_WHOLE, // a whole VIP has no flows, so it counts only packets and bytes
};

struct traffic_key {
	struct ip_addr vip;
	struct ip_addr dip;
	uint16_t port; // the endpoint's, or the first of its range; 0 for the other kinds
	uint8_t protocol; // as in struct endpoint; 0 for the other kinds
	enum traffic_source kind;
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

// Returns the upper bound of a bucket of handshake times. The last bucket has none, and gives UINT32_MAX.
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
	uint64_t passed; // new connections of the DIP's own buckets that went to a candidate. They begin there
	uint64_t taken; // those among `begun` that another DIP has passed to this one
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
	// Packets of both directions that the kernel has carried, and punted to the agent. 0 without a shared uplink.
	uint64_t n_cached;
	uint64_t n_punted;
	// Of the VIP. The leader adds them for a gateway, which cannot read the configuration.
	char tenant[NAME_BYTES];
	uint32_t n_leased_ports;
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
	bool is_early; // only new clients have failed, and not for long: that makes a suspect, but no finding
};

#define TRAFFIC_FAILURES_MAX 1024 // that a node reports
#define TRAFFIC_REFRESH_S 10 // between reports that differ only a little

// All failures at a node. A mux reports the VIPs whose limits cut connections: the key has only the VIP, and the counts are packets.
struct traffic_failures {
	bool is_known;
	uint32_t n;
	struct traffic_failure *items;
};

#define DIP_SAMPLE_FAILURES 3u // in a row, which make the leader compare a DIP with others
#define DIP_SAMPLE_S 30u // for which an agent remembers when a DIP has served clients

// The leader's query about one DIP of an endpoint, which has the first two fields, and the agent's answer.
struct dip_sample {
	struct traffic_key key;
	uint32_t window_s; // the last seconds, at most DIP_SAMPLE_S
	uint32_t n_served; // connections that were completed in the window
	uint32_t n_clients; // at least so many addresses were among them
	// All 0 unless real clients fail there, and none has been served since:
	uint32_t n_failed;
	uint32_t age_s; // of the latest failure
	uint32_t unserved_s; // for how long no client has been served
	bool is_failing; // for all clients, or for many
	// Instead of a query, the leader says for how long it has ejected the DIP as an outlier; 0: no longer.
	bool is_verdict;
	uint32_t ejection_s;
};

#define TRAFFIC_PAGE_ROWS 128
#define TRAFFIC_PAGES_MAX ((TRAFFIC_METERS_MAX + TRAFFIC_PAGE_ROWS - 1) / TRAFFIC_PAGE_ROWS)
#define TRAFFIC_ASK_VIPS_MAX 32

// Selects rows of a host.
struct traffic_ask {
	uint32_t page; // from 1; 0: no rows
	uint32_t n_vips; // 0: all
	struct ip_addr *vips; // a message owns them; elsewhere they are borrowed
	struct ip_addr below; // only VIPs with a lower address; unspecified: all
	bool wants_usage; // the pages also have the host's rows of usage
};

struct traffic_page {
	bool is_known; // false: the host was not asked, or has not answered
	bool has_more;
	uint32_t n_rows;
	struct traffic_row *rows; // ascending by key
	uint32_t n_usage;
	struct usage_row *usage;
};

// Orders by VIP, kind, protocol and port. The arguments may be any structs that begin with a traffic_key.
int traffic_key_compare_endpoints(const void *a, const void *b);
// Orders by VIP, kind, protocol, port and DIP. The arguments may be any structs that begin with a traffic_key.
int traffic_key_compare(const void *a, const void *b);

// Returns the requested page out of all rows of a host. The page takes ownership of `rows`.
struct traffic_page traffic_page_select(const struct traffic_ask *ask, struct traffic_row *rows, uint32_t n);

const char *traffic_outcome_name(enum traffic_outcome outcome);
void traffic_counts_add(struct traffic_counts *sum, const struct traffic_counts *c);
// Returns the number of the row's connections that have failed. Unanswered flows count only for TCP, not for UDP.
uint64_t traffic_row_failed(const struct traffic_row *row);

// Returns the open connections for each unit of the DIP's weight, rounded down to hundredths.
double traffic_counts_load(const struct traffic_counts *c, uint32_t weight);
// Returns how many of a thousand new connections in its own buckets the DIP has passed on.
uint32_t traffic_counts_passed_permille(const struct traffic_counts *c);

// Returns the upper bound of the bucket that holds this percentile of the handshakes, or 0 if there are no handshakes.
uint32_t traffic_counts_percentile_us(const struct traffic_counts *c, uint32_t percent);
