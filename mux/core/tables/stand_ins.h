// Stand-ins: the DIPs that get the buckets of those which this mux avoids (docs/internals/failover.md).
//
// An endpoint is *unsettled* while a connection may be somewhere that its history does not name: the mux avoids one of
// its DIPs, or a host reports connections that began at a stand-in. Its table then comes from here.
//
// The DIPs of the best rank (backends.h) get the buckets of all others.
// They share these buckets as the managers' next generation would, so that generation moves no connection again.
//
// The endpoints of a VIP that stays at its holder are always unsettled. If the mux's own server has DIPs of the best
// rank, these get all buckets.
// Pure. Cost: a lookup for each DIP while anything is avoided, and a second Maglev table for an unsettled endpoint.
#pragma once

#include "mux/core/tables/backends.h"

#define STAND_INS_DIPS_MAX 16384 // of an endpoint with all its history; a table lists each of them twice

struct stand_in_table {
	uint32_t n_dips;
	struct ip_addr *dips; // that packets may go to, ascending
	uint32_t n_buckets;
	uint16_t *owners; // indices into `dips`, plus n_dips where new flows must begin without asking another owner
	bool is_by_client;
	uint16_t mark; // of all its packets (encap.h)
};

// Returns a hash of all inputs of the endpoint's stand-in table except the history, or 0 if the endpoint is settled.
uint64_t stand_ins_fingerprint(const struct stand_in_source *from);

// Builds the bucket table of an unsettled endpoint. Fails with ERR_NO_MEMORY, or with ERR_LIMIT beyond
// STAND_INS_DIPS_MAX. Call stand_in_table_fini after a failure, too.
NODISCARD int stand_in_table_build(const struct stand_in_source *from, struct stand_in_table *ret_table);
void stand_in_table_fini(struct stand_in_table *t);
