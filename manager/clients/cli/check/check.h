// What `anantactl check` learns about its connections. Three sources fill it in, and verdict.h evaluates it:
//
//   dialer.h     what the client saw
//   evidence.h   a capture of the connections' packets, or else the flows that `explain` finds afterwards
//   the leader   the VIP's marks, and the muxes' states and counters
#pragma once

#include "common/model/explain.h"

#define CHECK_COUNT_MAX 100

enum check_stage { CHECK_CLIENT, CHECK_ROUTER, CHECK_MUX, CHECK_HOST, CHECK_VM, CHECK_BACK, CHECK_STAGES };

enum check_outcome {
	CHECK_TIMED_OUT,
	CHECK_CONNECTED, // of UDP: answered
	CHECK_REFUSED, // by a RST, or by ICMP port unreachable
	CHECK_UNREACHABLE, // by another ICMP error
	CHECK_NOT_SENT,
};

struct check_connection {
	uint16_t local_port;
	// While the dialer runs, it writes only these, and nobody reads them:
	enum check_outcome outcome;
	int error; // errno
	uint64_t time_us; // until the outcome
	// Evidence:
	struct ip_addr seen_addr; // the source that the cluster saw, which NAT may have changed
	uint16_t seen_port; // 0: no packet was captured
	enum check_stage reached; // the last stage that it is known to have entered
	char mux[NAME_BYTES];
	char host[NAME_BYTES];
	struct ip_addr dip;
	bool is_server; // the DIP is a machine's own address. If it is not known: one of the VIP's DIPs is
	char drop[EXPLAIN_WORD_BYTES]; // why a node dropped or refused a packet of it; "": none did
	enum check_stage drop_stage;
	bool is_predicted; // the node says that it drops such packets, but none was captured
};

struct check {
	struct ip_addr vip;
	uint16_t port;
	uint8_t protocol;
	struct ip_addr local;
	uint32_t token; // random; it marks the packets of this run (evidence.h)
	uint32_t timeout_ms; // of each connection
	uint32_t n;
	struct check_connection connections[CHECK_COUNT_MAX];
	// All 0 without the managers:
	const struct vip_config *config;
	bool is_on_segment;
	bool is_withdrawn; // by "when_all_down"
	bool is_blackholed; // at all muxes
	bool is_diverted;
	bool is_unannounced; // muxes have answered, and none announces the VIP
	bool is_unused; // no mux had counted a packet for the VIP before
	bool has_no_arrivals; // no mux counted a packet for the VIP meanwhile
	bool has_limit_drops; // its limits dropped packets meanwhile
	bool is_captured; // every node captured all the time, and lost nothing
	bool may_miss_nat; // the capture was only of the local address
	struct error blind; // why there is no whole capture; code 0: there is one
	// A server's own connections pass other filters than those of its clients. Both are "" unless the clients fail:
	char outside_fault[256];
	char outside_advice[256];
};
