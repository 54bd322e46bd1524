// How a pool's addresses are announced, and what follows from that for one VIP (docs/internals/pools.md). Pure.
#pragma once

#include "common/base/text.h"
#include "common/model/fields.h"

#define LIMIT_ADVERTISEMENTS 32 // of a pool
#define LIMIT_ADVERTISED_MUXES 1024 // in all advertisements of a pool together
#define LIMIT_ADVERTISED_INTERFACES 8
#define LIMIT_ADVERTISED_PEERS 64
#define LIMIT_ADVERTISED_COMMUNITIES 16
#define LIMIT_ADVERTISED_WEIGHT 100
#define ADVERTISEMENT_SELECTOR_BYTES 512

enum advertise : uint8_t { ADVERTISE_NONE, ADVERTISE_BGP, ADVERTISE_SEGMENT };

// All lists are sorted. An empty list of muxes or peers means all of them.
struct advertisement {
	struct listed_name *muxes;
	struct listed_name *interfaces; // none: the one that has the address on its link, or else the uplink
	struct listed_name *peers; // names, or addresses as ip_addr_format writes them
	struct listed_name *communities; // community_parse reads them
	uint32_t n_muxes;
	uint32_t n_interfaces;
	uint32_t n_peers;
	uint32_t n_communities;
	uint32_t local_pref; // 0: not set
	enum advertise by;
	uint8_t weight;
	uint8_t aggregate_bits[2]; // the prefix length of an IPv4 and of an IPv6 route; 0: the VIP's own
	char selector[ADVERTISEMENT_SELECTOR_BYTES]; // of the VIPs' labels; "": all VIPs
};

// The managers derive this for each copy of a VIP that they hand out. It is never part of the replicated state.
struct vip_announcement {
	// A mux gets the advertisements that apply to it, and an agent those that are for the segment or name interfaces.
	// They have no muxes and no selector.
	struct advertisement *own;
	uint32_t n_own;
	uint32_t placement; // the same for all VIPs of a pool to which the same advertisements of the segment apply
	bool is_by_pool; // false: no pool says anything, and all other fields are 0
	bool on_segment; // at any mux
	bool by_bgp; // likewise
};

extern const struct field_word advertise_words[];
extern const struct record advertisement_record;
extern const struct record vip_announcement_record;

int listed_name_compare(const void *a, const void *b);

void advertisement_add_to_hash(uint64_t *hash, const struct advertisement *a);

bool advertisement_has_mux(const struct advertisement *a, const char *mux);

// Returns true if an advertisement in a->own uses this method, or if no pool governs the VIP's announcement.
bool vip_announcement_allows(const struct vip_announcement *a, enum advertise by);

// Returns the sum of the weights of the advertisements in a->own.
uint32_t vip_announcement_weight(const struct vip_announcement *a);
