// How a flow table lies in its block, for the files that build or copy one; internal to the core.
#pragma once

#include "hostagent/core/flows/flow_table.h"

#define FLOW_TABLE_MAGIC 0x31574f4c46544e41ULL // "ANTFLOW1"
#define PAGE_BYTES 4096u
#define NO_ENTRY UINT32_MAX

struct flow_table_header {
	uint64_t magic;
	uint32_t layout_version;
	uint32_t header_bytes;
	uint32_t entry_bytes;
	uint32_t capacity;
	uint64_t seed;
	uint64_t owner;
	uint64_t check; // of all above, whatever the layout's version
	uint64_t config_version; // flow_table_config_version
	struct flow_losses losses; // flow_table_losses
};

_Static_assert(sizeof(struct flow_table_header) == 64, "entries stay aligned to cache lines");

// Of the header's fields above `check`, whatever the layout's version.
uint64_t flow_table_header_check(const struct flow_table_header *h);

// A table without a free list, over a block whose index is clear.
void flow_table_map(struct flow_table *t, void *block, uint32_t capacity, uint64_t seed, struct addr_handles *handles);
void flow_table_clear_index(void *block, uint32_t capacity); // all that is not persistent
void flow_table_rebuild_free_list(struct flow_table *t);

// What an entry's `check` must be: of addresses, ports and protocol.
uint32_t flow_entry_check(const struct flow_table *t, const struct flow_entry *e);
uint64_t flow_entry_hash(const struct flow_table *t, const struct flow_entry *e, enum flow_direction direction);

// The tuple that a flow of `from` has in `t`, which has another seed.
struct flow_tuple flow_entry_tuple_for(const struct flow_table *t, const struct flow_table *from,
                                       const struct flow_entry *e);

// Inserts that tuple with the flow's state and time. False: there is no room.
bool flow_table_insert_copy(struct flow_table *t, const struct flow_tuple *tuple, const struct flow_entry *e);
