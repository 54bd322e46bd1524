// What the counters of each program mean: the tables manager_counters.h, mux_counters.h and agent_counters.h, to look up and to make
// counters by. anantactl has them too, so a description does not travel with each value.
// Pure functions of constant tables.
#pragma once

#include "common/model/counters/agent_counters.h"
#include "common/model/counters/counter.h"
#include "common/model/counters/mux_counters.h"

enum counter_type { COUNTER, GAUGE };

struct counter_info {
	const char *name; // of struct counter
	enum counter_type type;
	const char *help; // a sentence
};

enum counter_program { COUNTERS_OF_MANAGER, COUNTERS_OF_MUX, COUNTERS_OF_AGENT };

// Returns the descriptions of all counters of a program. An entry without a name ends the list.
const struct counter_info *counter_infos(enum counter_program program);

// Returns the description of the program's counter with this name, or NULL if this version does not know it.
const struct counter_info *counter_info_lookup(enum counter_program program, const char *name);

enum mux_counter {
#define X(name, type, help) MUX_##name,
	MUX_COUNTERS(X)
#undef X
};

enum agent_counter {
#define X(name, type, help) AGENT_##name,
	AGENT_COUNTERS(X)
#undef X
};

// Makes a counter of a mux. `label` is "" for a counter without a label.
struct counter counter_of_mux(enum mux_counter which, const char *label, uint64_t value);
// Makes a counter of an agent. `label` is "" for a counter without a label.
struct counter counter_of_agent(enum agent_counter which, const char *label, uint64_t value);
