// The packets and bytes that have passed the port of a VM or server. Workers, filters and the managers' files all count
// in this form (docs/internals/usage.md).
#pragma once

#include <stdint.h>

enum usage_zone { USAGE_INTERNET, USAGE_SITE, USAGE_ZONES }; // where the other end of a packet is
enum usage_direction { USAGE_IN, USAGE_OUT, USAGE_DIRECTIONS }; // as the VM sees it
enum { USAGE_COUNTS = 2 * USAGE_ZONES * USAGE_DIRECTIONS };

// Bytes are those of the IP packets without a tunnel. A large frame counts as the packets that it stands for.
struct usage_volume {
	uint64_t packets;
	uint64_t bytes;
};

struct usage_counts {
	union {
		struct usage_volume of[USAGE_ZONES][USAGE_DIRECTIONS];
		uint64_t all[USAGE_COUNTS];
	};
};

static inline void usage_counts_add(struct usage_counts *sum, const struct usage_counts *counts)
{
	for (uint32_t i = 0; i < USAGE_COUNTS; i++)
		sum->all[i] += counts->all[i];
}

// Returns the bytes of both zones and both directions.
static inline uint64_t usage_counts_bytes(const struct usage_counts *counts)
{
	uint64_t n_bytes = 0;
	for (uint32_t zone = 0; zone < USAGE_ZONES; zone++)
		n_bytes += counts->of[zone][USAGE_IN].bytes + counts->of[zone][USAGE_OUT].bytes;
	return n_bytes;
}
