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

// 0: the endpoint is settled. Otherwise it covers all that the table is made of, except the history.
uint64_t stand_ins_fingerprint(const struct stand_in_source *from);

// Of an unsettled endpoint. ERR_NO_MEMORY, ERR_LIMIT (STAND_INS_DIPS_MAX); stand_in_table_fini is due in any case.
NODISCARD int stand_in_table_build(const struct stand_in_source *from, struct stand_in_table *ret_table);
void stand_in_table_fini(struct stand_in_table *t);
