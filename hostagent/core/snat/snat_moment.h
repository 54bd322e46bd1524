// What SNAT knows of a DIP, kept while a packet is tried that nobody has sent, and put back: the choice of a port moves cursors, widens windows, and
// asks managers for more. Threads: the worker's; nobody reads the status of SNAT meanwhile.
#pragma once

#include "hostagent/core/snat/snat_state.h"

struct snat_moment {
	struct snat whole; // by value: its tables are the same
	struct snat_dip dip;
	uint16_t slot; // SNAT_NO_SLOT: there was no room for the DIP
	uint16_t common; // the DIP's common slot, which has its `answers`
	bool was_added; // it had no slot before
	bool was_source_added;
	struct token_bucket answers;
	struct addr_ref remote; // of the packet
	be16 remote_port;
	uint32_t cursor; // of this destination
};

// Saves the SNAT state that choosing a port may change. `tuple` is that of the packet that is tried, and `flows` is the
// worker's table.
void snat_moment_keep(struct snat_moment *m, struct snat *s, const struct flow_table *flows,
                      const struct flow_tuple *tuple);

// Restores the SNAT state that snat_moment_keep has saved. Only functions that choose ports may have run since, and no
// flow may have begun or ended.
void snat_moment_put_back(const struct snat_moment *m, struct snat *s);
