// Stand-ins: the DIPs that get the buckets of those which this mux avoids (docs/internals/failover.md).
//
// An endpoint is *unsettled* while a connection may be somewhere that its history does not name: the mux avoids one of
// its DIPs, or a host reports connections that began at a stand-in. Its table then comes from here.
//
// The DIPs of the best rank that any has get the buckets of all others:
//
//   1  it gets new connections by the managers' decision, and nothing speaks against it
//   2  the same, but its host has only just returned, and there is no leader to wait for its health
//   3  the endpoint merely lists it, and there is no leader who could bring it in
//   4  its probe fails
//   5  the mux does not reach its host
//
// They share these buckets as the managers' next generation would, so that generation moves no connection again.
//
// The endpoints of a VIP that stays at its holder are always unsettled. If the mux's own server has DIPs of the best
// rank, these get all buckets.
// Pure. Cost: a lookup for each DIP while anything is avoided, and a second Maglev table for an unsettled endpoint.
#pragma once

#include "common/model/objects/store.h"
#include "mux/core/tables/keyed_array.h"

#define STAND_INS_DIPS_MAX 16384 // of an endpoint with all its history; a table lists each of them twice

enum reach { REACH_WHOLE, REACH_RETURNING, REACH_LOST };

// A datagram that goes to a stand-in moves its flow for good, so other protocols wait longer than TCP.
enum { REACH_FOR_TCP, REACH_FOR_OTHERS, REACH_KINDS };

struct avoided_dip {
	struct ip_addr dip;
	uint8_t reach[REACH_KINDS];
};

struct backend_key {
	struct ip_addr vip;
	struct ip_addr dip;
	uint16_t port;
	uint16_t protocol;
};

enum backend_fact { BACKEND_FAILS, BACKEND_STANDS_IN, BACKEND_FACTS };

// What a host has reported about one of its DIPs in an endpoint.
struct backend_report {
	struct backend_key key;
	uint64_t until_us[BACKEND_FACTS]; // 0: it does not hold
};

struct holder_vip {
	struct ip_addr vip;
	bool is_active; // this mux has held it for so long that no former holder will get it back
	bool is_spread; // again. Its flows are still where they began, so agents must search until they have pinned them
	uint64_t until_us; // of one that is_spread; 0: the next step sets it
};

// What a mux knows beyond its store. mux/core/hosts/avoidance.h keeps it up to date.
struct avoided {
	struct keyed_array dips; // struct avoided_dip
	struct keyed_array reports; // struct backend_report
	struct keyed_array holder_vips; // struct holder_vip: all that stay at their holder
	bool has_leader;
	struct ip_addr own; // the mux's address, by which it recognises its own server
};

struct stand_in_source {
	const struct store *store;
	const struct avoided *avoided; // NULL: nothing is
	const struct ip_addr *vip;
	const struct endpoint *config;
	bool stays_at_holder;
};

struct stand_in_table {
	uint32_t n_dips;
	struct ip_addr *dips; // that packets may go to, ascending
	uint32_t n_buckets;
	uint16_t *owners; // indices into `dips`, plus n_dips where new flows must begin without asking another owner
	bool is_by_client;
	uint16_t mark; // of all its packets (encap.h)
};

// How well this mux can serve a VIP's clients. A spare DIP counts as a partial shortfall.
enum shortfall { SHORTFALL_NONE, SHORTFALL_PARTIAL, SHORTFALL_TOTAL };

struct vip_service {
	uint8_t shortfall; // enum shortfall
	bool stays_at_holder;
	bool awaits_agent; // the agent of the mux's own server counts as unreachable, perhaps only because of a restart
};

struct vip_service stand_ins_assess(const struct store *store, const struct avoided *avoided,
                                    const struct vip_config *vip);

// 0: the endpoint is settled. Otherwise it covers all that the table is made of, except the history.
uint64_t stand_ins_fingerprint(const struct stand_in_source *from);

// Of an unsettled endpoint. ERR_NO_MEMORY, ERR_LIMIT (STAND_INS_DIPS_MAX); stand_in_table_fini is due in any case.
NODISCARD int stand_in_table_build(const struct stand_in_source *from, struct stand_in_table *ret_table);
void stand_in_table_fini(struct stand_in_table *t);
