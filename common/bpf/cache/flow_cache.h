// The flow cache: the tc filters of a shared uplink repeat a worker's decision for the rest of a flow, or for all
// clients of a port (docs/internals/flow-cache.md).
//
//   CACHE_HOT_PACKETS with one key come --> the program decides for that key, in a *trial* --> that is the entry
//
// The cache knows no rules. It repeats the trial whenever the answer may have changed, and replaces or closes the entry
// if it has. An entry also closes after CACHE_IDLE_US without a packet, and that of a flow with a SYN, a FIN or a RST.
// No entry ever gives way to another.
// Pure: the memory is the caller's. Threads: one worker, beside the filters on any CPU.
#pragma once

#include "common/base/mono.h"
#include "common/bpf/cache/board.h"
#include "common/bpf/cache/cells.h"
#include "common/bpf/cache/record_table.h"

#define CACHE_HOT_PACKETS 8
#define CACHE_SWEEP_US 200000u // between two readings of the filters' counts
#define CACHE_IDLE_US 60000000u
#define CACHE_TICKETS_MAX 256u // that wait for the end of a turn
#define CACHE_OWNERS 4096u // VIPs are hashed to so many shares of the room

// The mapped memory of the filters.
struct cache_memory {
	struct cache_head *head;
	struct cache_set *sets;
	uint32_t n_sets; // 0: there is no cache
	struct cache_board *board;
	union cache_cell *cells;
	uint32_t n_cells; // at first
	uint32_t max_chunks; // that may follow them
	struct cache_pins *pins; // of a mux; NULL: it has none
	uint32_t n_pin_sets;
	const struct record_table *records; // of an agent
	struct cache_cpu *cpus; // of a mux (mux_layout.h)
	uint32_t n_cpus;
	struct cache_budgets *budgets; // of a mux (mux/core/overload/budgets.h)
	uint32_t n_budget_bytes;
};

// What the program wants to remember of an entry.
struct cache_cookie {
	uint32_t flow;
	uint16_t meter;
	uint16_t traits; // bits for flow_cache_review_some
	uint32_t vip; // a number for a VIP with many addresses, which have one share of the room; otherwise 0
};

struct cache_trial {
	struct cache_entry entry; // all 0 but for its key. The program fills it in, up to `version`
	const struct cache_entry *before; // NULL: the key has no entry yet
	struct cache_cookie cookie;
	struct cells *cells;
	bool lacks_cells; // the program sets it if that is why it refuses
	bool is_volatile; // the result can change without a review, so each sweep with packets repeats the trial
	bool wants_counters; // the filters count in the entry's `counters`
};

struct cache_traffic {
	const struct cache_key *key;
	struct cache_cookie cookie;
	struct cache_counts counts;
	const uint32_t *of_limits; // by enum cache_limit_count
	uint64_t n_offered; // packets, whether forwarded or dropped
	bool is_open; // otherwise the flow may be ending, or gone
};

struct cache_program {
	// Returns why the program needs to see these packets, or PUNT_NONE. It changes nothing but the trial.
	enum punt_reason (*decide)(void *user, struct cache_trial *trial);
	void (*count)(void *user, const struct cache_traffic *traffic);
	// Brings the board up to date, and adds to the clients that stay with the program. It precedes each round of
	// trials.
	void (*prepare)(void *user, struct cache_board *board, struct cache_kept kept[2]);
	void *user;
};

struct flow_cache;

// NULL: memory is short. `memory` has no entries yet, and outlives the cache.
struct flow_cache *flow_cache_create(const struct cache_memory *memory, const struct cache_program *program);
void flow_cache_destroy(struct flow_cache *c); // NULL is fine; the filters go on until its deadline

struct cache_board *flow_cache_board(const struct flow_cache *c);

// Begins a turn of the worker. `now` is of CLOCK_MONOTONIC. Packets that `capture` may be about stay with the program;
// it can be NULL.
void flow_cache_begin_iteration(struct flow_cache *c, struct mono_time now, const struct capture_filter *capture);

// A frame that the filters have left to the program.
struct punt {
	enum punt_reason reason; // by its headers or its ticket; never PUNT_NONE
	struct capture_headers headers;
	struct cache_key key; // of its flow, if it has one
};

// The worker has received a frame, and is about to process it. If the frame has a ticket, it gets a MAC address again.
struct punt flow_cache_on_frame(struct flow_cache *c, uint8_t *frame, uint32_t n_bytes, enum cache_action action);

// An agent's filters have carried packets by this permit, so its entry is not idle. 0 is fine.
void flow_cache_on_permit_used(struct flow_cache *c, uint64_t permit);

// The filters see only that an entry or a permit is missing. These two replace such a reason with its cause, for a
// packet that needs a port entry and for one that needs an entry of its flow. They return other reasons unchanged.
enum punt_reason flow_cache_refine_by_port(const struct flow_cache *c, enum punt_reason reason,
                                           const struct cache_key *of_client);
enum punt_reason flow_cache_refine_by_flow(const struct flow_cache *c, enum punt_reason reason,
                                           const struct cache_key *key);

// The filters carry the next packets of all flows at once, although those may overtake earlier ones. A flow that is
// faster than the worker would otherwise never return to the kernel.
void flow_cache_give_up_order(struct flow_cache *c);

// All frames so far have left the worker, so the filters may carry the next packets of their flows.
void flow_cache_on_sent(struct flow_cache *c);

// Counts what the filters have carried.
void flow_cache_count(struct flow_cache *c);

// Does that, too, closes idle entries and repeats volatile trials. It works once in CACHE_SWEEP_US, and returns true
// then.
bool flow_cache_sweep(struct flow_cache *c);

// Repeats the trials of all entries, or of those whose cookie has one of these traits.
// The permits of an entry end if it changes, or if the program now keeps other clients.
void flow_cache_review(struct flow_cache *c);
void flow_cache_review_some(struct flow_cache *c, uint16_t traits);

// Repeats the trials of the entries with one of these traits, of these VIPs, and of a few others. For a mux.
void flow_cache_review_vips(struct flow_cache *c, uint16_t traits, const struct ip_addr *vips, uint32_t n_vips);

// A key without an entry is fine.
void flow_cache_close(struct flow_cache *c, const struct cache_key *key);

// The entry of this key, or of its range of ports. NULL: there is none.
const struct cache_entry *flow_cache_find(const struct flow_cache *c, const struct cache_key *key);

// Does this key have an entry that has carried a packet within the last `us`?
bool flow_cache_has_carried(const struct flow_cache *c, const struct cache_key *key, uint32_t us);

// The permit of a CACHE_SERVE entry.
uint64_t flow_cache_permit(const struct flow_cache *c, const struct cache_entry *e);

struct cache_totals {
	uint32_t n_open; // entries
	uint32_t n_of_flows; // of them, those that are no port entries
	uint32_t n_used; // the open ones, and closed ones that are not free yet
	uint64_t n_without_room; // trials
};

const struct cache_totals *flow_cache_totals(const struct flow_cache *c);
