// Random commands of operators, tenants, agents and the leader, about a few hosts, VMs and VIPs. The same seed gives the
// same commands. Most of them fit the state and its schema, and some come too early or from the wrong author.
#pragma once

#include "tests/replay/recorder/site.h"

// Gives a new site its muxes, hosts, VMs and VIPs.
void generator_populate(struct site *s);

// Adds the grants, pool, tokens and network that the site's schema allows, and that `old_schema` did not.
void generator_adopt_features(struct site *s, uint32_t old_schema);

void generator_run(struct site *s, uint64_t seed, uint32_t n_commands);
