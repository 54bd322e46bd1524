// The tc filters that one process of a mux or an agent has loaded (tests/native), and its control thread's work on them.
#pragma once

#include "tests/native/native.h"
#include "tests/sim/sim.h"

// A machine's interfaces: its own, and the kernel's ends of the programs' veths. Each VM has one, too.
enum link { LINK_UPLINK = 1, LINK_MUX, LINK_AGENT, LINK_SELF, LINK_FIRST_VM };

struct filters {
	enum native_role role;
	struct filter_set steering;
	struct native_filters *programs;
	struct native_machine machine;
	struct sim *sim;
	uint32_t server;
};

struct filters *filters_load(struct sim *s, uint32_t server, enum native_role role);
void filters_free(struct filters *f); // NULL is fine

// NULL: there is no flow cache, or `f` is NULL.
const struct cache_memory *filters_cache(const struct filters *f);

// Returns the filter's TC_ACT_*.
int filters_run(struct filters *f, enum filter_id filter, struct native_frame *frame);

void filters_follow_store(struct filters *f, const struct store *store);

// A new agent learns the machine's connections from its restored table, and from the reports in its predecessor's filters.
struct flow_table;
void filters_inherit(struct filters *f, const struct flow_table *flows, struct filters *earlier);

// For each tick of a worker. With --filters emptied, it sometimes closes all entries.
void filters_empty_by_chance(struct filters *f, struct flow_cache *cache);
