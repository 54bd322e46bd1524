// The packets of mux-bench: kinds of them, and flows of which each packet is one's, drawn at random.
//
// Flows are computed, not stored, so that no table of them competes with the mux for the cache.
#pragma once

#include "tests/bench/common/zipf.h"
#include "tests/bench/mux/options.h"
#include "tests/bench/mux/site/plan.h"
#include "tests/bench/mux/tables.h"

#define TRAFFIC_HEAD_BYTES 96 // of a frame, that are written; what follows nobody reads
#define TRAFFIC_KINDS_MAX 12
#define TRAFFIC_CHANCES 64

struct traffic_kind {
	bool is_ip6;
	bool is_leased; // to a leased port
	bool has_ports; // else those bytes stay as they are
	uint32_t len; // of the frame
	uint8_t head[TRAFFIC_HEAD_BYTES];
};

struct bench_traffic {
	const struct bench_options *options;
	uint64_t random;
	uint32_t n_kinds;
	struct traffic_kind kinds[TRAFFIC_KINDS_MAX];
	uint8_t by_chance[TRAFFIC_CHANCES]; // kinds, as often as each comes
	struct zipf zipf;
	bool is_site;
	uint64_t n_denied; // packets of the site that an access list must deny
};

struct traffic_flow {
	struct ip_addr src;
	struct ip_addr dst;
	be16 src_port;
	be16 dst_port;
};

// Of a path. Of the same seed the same packets.
void traffic_init(struct bench_traffic *t, const struct bench_options *o, enum bench_path path, uint64_t seed);

// Writes the next packet's frame, its first TRAFFIC_HEAD_BYTES; returns its length.
uint32_t traffic_write(struct bench_traffic *t, uint8_t *frame);

// Draws the flow of the site's next packet, as traffic_write does.
struct site_flow traffic_draw_site_flow(struct bench_traffic *t);

// The i-th flow of this kind.
struct traffic_flow traffic_flow_at(const struct bench_options *o, const struct traffic_kind *k, uint32_t i);
