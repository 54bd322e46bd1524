// A flow cache in ordinary memory, where a test plays the filters' part of counting.
#pragma once

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/bpf/cache/flow_cache.h"
#include "common/bpf/cache/mux_layout.h"
#include "tests/support/packet_builder.h"

enum { TEST_CACHE_SLOTS = 8192, TEST_CACHE_CPUS = 2 };

static inline struct cache_memory test_cache_memory(uint32_t n_entries)
{
	static struct record_block no_records[RECORD_SMALL_BLOCKS];
	static union record_signs no_signs[RECORD_SMALL_BLOCKS * RECORD_SLOTS / RECORD_SIGNED_SLOTS];
	static const struct record_table records = { .small = no_records, .signs = no_signs };
	const uint32_t n_sets = n_entries / CACHE_WAYS;
	return (struct cache_memory){ .head = memory_array(1, sizeof(struct cache_head)),
		                          .sets = memory_array(n_sets, sizeof(struct cache_set)),
		                          .n_sets = n_sets,
		                          .control =
		                              memory_aligned(alignof(struct cache_control), sizeof(struct cache_control)),
		                          .arena = memory_array(TEST_CACHE_SLOTS, sizeof(union arena_slot)),
		                          .n_slots = TEST_CACHE_SLOTS,
		                          .records = &records,
		                          .cpus = memory_aligned(64, TEST_CACHE_CPUS * sizeof(struct cache_cpu)),
		                          .n_cpus = TEST_CACHE_CPUS };
}

static inline void test_cache_memory_free(struct cache_memory *m)
{
	memory_free(m->head);
	memory_free(m->sets);
	memory_free(m->control);
	memory_free(m->arena);
	memory_free(m->cpus);
}

// The first open entry with this action; NULL: there is none.
static inline struct cache_entry *test_cache_entry(const struct cache_memory *m, enum cache_action action)
{
	for (struct cache_set *s = m->sets; s < m->sets + m->n_sets; s++)
		for (int way = 0; way < CACHE_WAYS; way++)
			if (s->tags[way] >= CACHE_FIRST_TAG && s->entries[way].key.action == action)
				return &s->entries[way];
	return NULL;
}

static inline void test_cache_show(struct flow_cache *c, struct test_frame frame, enum cache_action action, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		flow_cache_on_frame(c, test_data(&frame), frame.len, action);
}

// Returns the frame as the filters would punt it. PUNT_NONE gives it no sequence number.
static inline struct test_frame test_cache_ticket(struct test_frame frame, enum cache_action action,
                                                  enum punt_reason reason)
{
	const struct punt_seq stamp = { .mark = PUNT_SEQ_MARK, .has_reason = true, .reason = reason & PUNT_OF_FILTERS_MAX };
	if (reason != PUNT_NONE)
		memcpy(test_data(&frame) + (action == CACHE_REPLY ? 0 : MAC_BYTES), &stamp, sizeof stamp);
	return frame;
}

// Shows the frame often enough for a dry run, even if the last one has failed. Returns whether the cache has gained an
// entry with this action.
static inline bool test_cache_warm(struct flow_cache *c, struct test_frame frame, enum cache_action action)
{
	const struct cache_totals *totals = flow_cache_totals(c);
	const uint32_t *n = action == CACHE_WRAP ? &totals->n_open : &totals->n_of_flows;
	const uint32_t before = *n;
	test_cache_show(c, frame, action, 8 * CACHE_HOT_PACKETS);
	return *n > before;
}

static inline struct cache_counts *test_cache_counts(const struct cache_memory *m, const struct cache_entry *e,
                                                     uint32_t cpu)
{
	return &m->arena[cache_counters_slot(e->counters, cpu)].counts;
}

// The filters have carried so many packets of 100 bytes.
static inline void test_cache_carry(struct cache_entry *e, uint32_t n_packets)
{
	CHECK(e != NULL);
	e->counts.packets += n_packets;
	e->counts.bytes += 100ull * n_packets;
}
