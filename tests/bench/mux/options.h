// The command line of mux-bench.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "mux/core/path/burst/vectors.h"

#define BENCH_RANGE_PORTS 60000u

enum bench_path {
	PATH_INBOUND,
	PATH_UDP,
	PATH_SYN,
	PATH_STRAY,
	PATH_SNAT_REPLY,
	PATH_HISTORY,
	PATH_ICMP_ECHO,
	PATH_GARBAGE,
	PATH_MIXED,
	PATH_GUARDED,
	PATH_OVERLOADED,
	PATH_VM,
	PATH_SITE
};

struct bench_options {
	enum bench_path path;
	uint32_t n_flows; // 0: each packet is of another one
	uint32_t n_vips;
	uint32_t n_endpoints; // of all VIPs together
	uint32_t n_dips; // of each endpoint
	uint32_t n_ports; // leased, of each VIP; of paths with SNAT replies
	uint32_t changed_percent; // of the DIPs, that the generation before did not have; of PATH_HISTORY
	uint32_t n_pins; // of flows, from the first on; likewise
	uint32_t n_prefixes; // of each endpoint's access list; of PATH_GUARDED
	double zipf; // exponent of how popular endpoints are; 0: all are alike
	uint32_t burst; // packets
	uint32_t n_workers;
	uint32_t n_ranges; // so many VIPs, the first ones, have one endpoint of BENCH_RANGE_PORTS instead
	bool is_by_client; // endpoints have client affinity
	bool spreads_sources; // see mux/core/path/encap_sources.h
	bool is_ip6; // VIPs, DIPs and packets
	bool is_outer_ip6; // the way to the DIPs
	uint32_t n_bursts; // measured
	enum mux_vectors vectors;
	bool is_json;
	bool counts_instructions; // run bench_measured only: for callgrind
};

const char *bench_path_name(enum bench_path path);

// Reads the command line; prints what is wrong, or the help, and ends the program.
struct bench_options bench_options_read(int argc, char **argv);
