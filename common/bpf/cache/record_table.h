// The program's view of the table of delivered connections (records.h).
// Pure. Threads: the control thread fills it before the filters are attached, and adds the large part at any time.
// The worker reads it, beside the filters on any CPU.
#pragma once

#include "common/bpf/cache/records.h"

struct record_table {
	uint64_t seed;
	struct record_block *small;
	struct record_block *large; // NULL: there is none yet
	union record_signs *signs; // the dirty flags for the blocks of both parts
	uint32_t n_large; // the number of blocks that the large part has, or will have
	uint32_t loaded; // the tick at which the filters were loaded
};

static inline uint32_t record_table_count_blocks(const struct record_table *t)
{
	return RECORD_SMALL_BLOCKS + (__atomic_load_n(&t->large, __ATOMIC_ACQUIRE) != nullptr ? t->n_large : 0);
}

// Returns the block that contains this place, or NULL if the place is beyond the end of the table.
static inline struct record_block *record_table_block(const struct record_table *t, uint32_t place)
{
	const uint32_t number = place / RECORD_SLOTS;
	if (number < RECORD_SMALL_BLOCKS)
		return &t->small[number];
	return number < record_table_count_blocks(t) ? &t->large[number - RECORD_SMALL_BLOCKS] : nullptr;
}

static inline struct shared_record *record_table_at(const struct record_table *t, uint32_t place)
{
	return &record_table_block(t, place)->records[place % RECORD_SLOTS];
}

// Returns the place of this tuple's record, or NO_RECORD.
int record_table_find(const struct record_table *t, const struct shared_tuple *tuple);

// Returns the client port with which the machine sees a delivered flow. That is the tuple's own port, unless the
// filters have remapped the flow (hostagent/bpf/remaps.h).
uint16_t record_table_find_port(const struct record_table *t, const struct shared_tuple *tuple);

// Returns true if the filters have carried the end of this tuple's handshake, the worker has not read that yet, and the
// connection is still open.
bool record_table_has_unread_handshake(const struct record_table *t, const struct shared_tuple *tuple);

// Revokes the permit of this tuple's flow, so that its next packet is punted to the worker. If the flow `has_ended`,
// its client may also open another one. Neither applies to another flow with the same tuple: a direct one, a remapped
// one, or a newer one that the worker has not read yet.
void record_table_end_permit(const struct record_table *t, const struct shared_tuple *tuple, bool has_ended);

// Ends the permit of a VM's tuple, and keeps the filters from opening a flow with it. The worker calls this when it
// delivers a packet that the record does not see. The next permit starts the record over.
void record_table_disown(const struct record_table *t, const struct shared_tuple *tuple);

// Returns true if the small part is so full that the table needs its large part. `now` is a tick.
bool record_table_is_crowded(const struct record_table *t, uint32_t now);

// ---- Before the filters are attached ----

// Gives a tuple a record, unless it has one, and at least this hold. Returns its place.
uint32_t record_table_put(struct record_table *t, const struct shared_tuple *tuple, enum record_hold hold);

// Gives the record at this place to a direct or remapped flow. Call it after the flow table's flows have their records.
void record_table_assign(struct record_table *t, uint32_t place, bool is_direct, uint32_t remap);

struct shared_tuple record_tuple_of_report(const struct cache_report *r);

// Applies the report of a packet that an earlier agent's filters have carried, and marks the flow's record as dirty.
// Returns the record's place.
uint32_t record_table_put_report(struct record_table *t, const struct cache_report *report);

// ---- Dirty records ----

// The counts and events that the filters have added to a record since the last reading.
struct record_reading {
	uint64_t volumes[2];
	uint64_t events;
};

enum { RECORD_BATCH_GROUPS = 8, RECORD_BATCH_MAX = RECORD_BATCH_GROUPS * RECORD_GROUP_SLOTS + RECORD_SIGNED_SLOTS };

struct record_batch {
	uint32_t n;
	uint32_t places[RECORD_BATCH_MAX];
};

// Finds a batch of dirty records, from `place` on. The caller must read or postpone each of them.
// Returns the place at which to continue, or 0 at the end of the table.
uint32_t record_table_find_dirty(const struct record_table *t, uint32_t place, struct record_batch *ret_batch);

// Returns true if the record at this place is dirty.
bool record_table_is_dirty(const struct record_table *t, uint32_t place);
// Flags the group of a dirty record, so that a later record_table_find_dirty finds the record again.
void record_table_postpone(const struct record_table *t, uint32_t place);

// Takes the counts and events out of a record, and returns them.
// Until record_table_end_reading, no filter opens another flow in this place.
struct record_reading record_table_begin_reading(const struct record_table *t, uint32_t place);
// Marks a record as clean, unless a filter has made it dirty again since record_table_begin_reading.
void record_table_end_reading(const struct record_table *t, uint32_t place);
