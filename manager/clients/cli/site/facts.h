// Finds out what the planner needs to know about this machine, and changes nothing.
#pragma once

#include "manager/clients/cli/site/inputs.h"

// Gathers the facts about this machine that the request needs. The caller frees *f with facts_fini, also on failure.
NODISCARD int facts_gather(const struct site_request *r, struct site_facts *f, struct error *err);
// Adds the facts about BIRD, the uplinks and the node's configuration file. `init` and `join` call it once the request
// has its roles.
void facts_gather_fabric(const struct site_request *r, struct site_facts *f);

void facts_fini(struct site_facts *f);

uint64_t facts_memory_mb(void);

// Reads the machine's record. Without one, *s stays as it is.
NODISCARD int facts_read_record(struct site *s, struct error *err);
