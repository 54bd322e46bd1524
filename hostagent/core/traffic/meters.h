// A meter counts the traffic of one local DIP for one endpoint, for SNAT with one VIP, or for a whole VIP.
//
// A meter begins with its first packet. It ends when it has no flows and its authorization is gone
// (config/authorizations.h), and restarts at 0 when the authorization gets another owner. Nothing outlives the process.
// Each flow keeps its meter's number, so its packets need no lookup.
// Capacity: fixed. The last quarter is kept for DIPs that have fewer than METERS_FEW. Traffic without a meter goes to METER_NONE, which nobody reads.
// Threads: the worker; `n_failing` may be read by any.
#pragma once

#include <stdcountof.h>

#include "hostagent/core/chain/offers.h"
#include "hostagent/core/config/config.h"
#include "hostagent/core/health/evidence.h"
#include "hostagent/core/health/successes.h"
#include "hostagent/core/traffic/limit_counts.h"

#define METER_NONE 0u
#define METERS_FEW 32u
#define METERS_CHAINS 8192u
#define METERS_DIP_BINS (4u * AGENT_PORTS_MAX)
#define METERS_PAIR_BINS 256

// By meter and direction. They lie apart from the meters, where the burst path reaches them without a pointer.
struct meter_volumes {
	struct {
		alignas(16) uint64_t packets;
		uint64_t bytes;
	} of[TRAFFIC_METERS_MAX + 1][2];
	// Whole VIPs have no flows, so each VM port keeps the VIP and DIP of its latest one of each family, and their meter.
	uint64_t whole_of_port[2 * AGENT_PORTS_MAX];
	uint64_t meter_of_port[2 * AGENT_PORTS_MAX];
};

struct meter_key {
	struct addr_ref vip;
	struct addr_ref dip; // 0: the meter is free
	be16 port;
	uint8_t protocol;
	enum traffic_source kind;
};

struct meter {
	struct meter_key key;
	uint16_t next; // in its chain, or among the free ones
	bool has_many_ports; // a range, or any protocol: closed ones are normal there
	bool is_failing;
	uint32_t n_flows;
	uint32_t n_pending;
	struct traffic_counts counts; // without the volumes
	struct evidence evidence;
	struct dip_failure failure; // without its key
	uint32_t handover; // of its authorization
	be16 dip_port; // that the evidence is about
	struct successes successes;
	uint32_t n_unlisted; // open kernel-only flows, beside n_flows (path/cache/kernel_only.h)
	uint32_t lost_before_s; // those that are older have ended, since their service has failed
	uint16_t kernel_only_port_shift; // from their VIP's port to their DIP's
	bool are_kernel_only_as_is;
	struct backend_load load; // of an endpoint that balances by load
	uint32_t n_returned; // SYNs that count as passed, although their candidates have sent them back
};

// What a client's first packet says of it.
struct first_packet {
	uint32_t isn;
	bool fits_a_client;
};

// Remembers some thousand hashes; a later one replaces an earlier one.
struct recent_hashes {
	uint16_t tags[8192];
};

struct meters {
	struct meter_volumes *volumes; // borrowed
	struct punt_counts *punts; // by meter, borrowed; NULL: there is no flow cache
	struct limit_counts *limits; // they lie behind `items`
	uint32_t capacity;
	uint32_t n;
	uint32_t high_water; // the highest number that was ever used
	uint64_t n_failing;
	uint16_t first_free;
	uint16_t chains[METERS_CHAINS];
	uint16_t n_of_dip[METERS_DIP_BINS]; // by meters_bin_of
	uint16_t of_datagrams[METERS_PAIR_BINS]; // by meters_bin_of_pair: the meter of the latest first fragment
	struct recent_hashes served; // meter and client
	struct recent_hashes timed_out; // client
	struct recent_hashes dropped; // attempt
	struct mono_time egress_dropped_at[AGENT_PORTS_MAX];
	// Of path/conntrack/metering.h, which goes through flows and meters once a second.
	uint32_t n_waiting_flows;
	uint32_t round_us;
	struct mono_time wants_flows_until; // the evidence of some meter does
	struct meter items[];
};

// Allocates `capacity` meters, at most TRAFFIC_METERS_MAX. Returns NULL if out of memory. The caller frees the result
// with memory_free.
struct meters *meters_create(uint32_t capacity, struct meter_volumes *volumes);
void meters_clear(struct meters *m);

// Creates the meter for a key that has none, and returns its number, or METER_NONE if there is no room.
uint16_t meters_add(struct meters *m, const struct agent_config *c, struct meter_key key);

static inline uint32_t meters_bin_of(struct addr_ref dip)
{
	return (uint32_t)hash_mix64(dip.value) % METERS_DIP_BINS;
}

static inline uint32_t meters_bin_of_pair(struct addr_ref vip, struct addr_ref dip)
{
	return config_endpoint_start(vip, 0, 0, dip) % METERS_PAIR_BINS;
}

static inline uint32_t meters_chain_of(struct meter_key key)
{
	return config_endpoint_start(key.vip, key.port, key.protocol, key.dip) % METERS_CHAINS;
}

// Returns true if two keys are equal. memcmp would load whole words of a key that was just stored in parts, and stall.
static inline bool meter_key_equal(const struct meter_key *a, struct meter_key b)
{
	return addr_ref_equal(a->vip, b.vip) && addr_ref_equal(a->dip, b.dip) &&
	       load32(&a->port) == (b.port | (uint32_t)b.protocol << 16 | (uint32_t)b.kind << 24);
}

static inline uint16_t meters_lookup(const struct meters *m, struct meter_key key)
{
	for (size_t i = m->chains[meters_chain_of(key)]; i != METER_NONE; i = m->items[i].next)
		if (meter_key_equal(&m->items[i].key, key))
			return (uint16_t)i;
	return METER_NONE;
}

// Returns the meter of this key, and creates it if there is none. Returns METER_NONE if there is no room.
static inline uint16_t meters_get(struct meters *m, const struct agent_config *c, struct meter_key key)
{
	const uint16_t number = meters_lookup(m, key);
	return number != METER_NONE ? number : meters_add(m, c, key);
}

// Evaluates one meter, and restarts or ends it where its authorization calls for that. Call it once a second for each
// number.
void meters_poll(struct meters *m, uint16_t number, const struct agent_config *c, struct mono_time now);

// Copies a meter's key and counts into *ret_row. Returns false if no meter has this number, or its DIP is not on this
// host.
bool meters_read(const struct meters *m, uint16_t number, const struct agent_config *c, struct traffic_row *ret_row);
// Copies a meter's failure into *ret_failure. Returns false if no meter has this number, its DIP is not on this host,
// or it does not fail.
bool meters_read_failure(const struct meters *m, uint16_t number, const struct agent_config *c,
                         struct dip_failure *ret_failure);

static inline uint16_t recent_tag(uint64_t hash)
{
	return (uint16_t)(hash >> 32) | 1;
}

static inline bool recent_has(const struct recent_hashes *r, uint64_t hash)
{
	return r->tags[hash % countof(r->tags)] == recent_tag(hash);
}

// Remembers a hash. Returns true if it was already there.
static inline bool recent_note(struct recent_hashes *r, uint64_t hash)
{
	const bool was_there = recent_has(r, hash);
	r->tags[hash % countof(r->tags)] = recent_tag(hash);
	return was_there;
}
