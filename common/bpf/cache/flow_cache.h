// The flow cache: the tc filters of a shared uplink repeat a worker's decision for the rest of a flow, or for all
// clients of a port (docs/internals/flow-cache.md).
//
//   CACHE_HOT_PACKETS with one key come --> the program decides for that key, in a *dry run* --> that is the entry
//
// The cache knows no rules. It revalidates an entry, by repeating the dry run, whenever the result may have changed,
// and replaces or closes the entry if it has. An entry also closes after CACHE_IDLE_US without a packet, and the entry
// of a flow closes on a SYN, a FIN or a RST. No entry is ever evicted for another.
// Pure: the memory is the caller's. Threads: one worker, beside the filters on any CPU.
#pragma once

#include "common/base/mono.h"
#include "common/bpf/cache/punt_list.h"
#include "common/bpf/cache/cache_arena.h"
#include "common/bpf/cache/record_table.h"

#define CACHE_HOT_PACKETS 8
#define CACHE_SWEEP_US 200000u // between two readings of the filters' counts
#define CACHE_IDLE_US 60000000u
#define CACHE_ADDRESS_IDLE_US 2000000u // an address entry lasts this long without a sweep of CACHE_HOT_PACKETS
#define CACHE_PUNT_SEQS_MAX 256u // punt sequence numbers that can wait for the end of a loop iteration
#define CACHE_OWNERS 4096u // VIPs are hashed to this many shares of the table

// The mapped memory of the filters.
struct cache_memory {
	struct cache_head *head;
	struct cache_set *sets;
	uint32_t n_sets; // 0: there is no cache
	struct cache_control *control;
	union arena_slot *arena;
	uint32_t n_slots; // the arena's initial number of slots
	uint32_t max_chunks; // the most chunks that may follow those slots
	struct cache_pins *pins; // only a mux has pins; NULL: it has none
	uint32_t n_pin_sets;
	const struct record_table *records; // only an agent has records
	struct cache_cpu *cpus; // only for a mux (mux_layout.h)
	uint32_t n_cpus;
	struct cache_budgets *budgets; // only for a mux (mux/core/overload/budgets.h)
	uint32_t n_budget_bytes;
};

// The program's own data about an entry.
struct cache_cookie {
	uint32_t flow;
	uint16_t meter;
	uint16_t traits; // bits for flow_cache_review_some
	uint32_t vip; // identifies a VIP with many addresses, which get one share of the table together; otherwise 0
	uint16_t port; // at an agent, the VM port
	uint16_t counted_as; // at an agent, the counters of the packets
};

struct cache_dry_run {
	struct cache_entry entry; // all 0 but for its key. The program fills it in, up to `version`
	const struct cache_entry *before; // NULL: the key has no entry yet
	struct cache_cookie cookie;
	struct cache_arena *arena;
	bool lacks_slots; // the program sets this if it refuses because the arena is full
	bool is_volatile; // the result can change without a review, so each sweep with packets revalidates the entry
	bool outlasts_silence; // CACHE_IDLE_US does not close the entry, so the program must
	bool wants_counters; // the filters count in the entry's `counters`
};

struct cache_traffic {
	const struct cache_key *key;
	struct cache_cookie cookie;
	struct cache_counts counts;
	const uint32_t *of_limits; // indexed by enum cache_limit_count
	uint64_t n_offered; // packets, whether forwarded or dropped
	bool is_open; // otherwise the flow may be ending, or gone
};

struct cache_program {
	// Performs a dry run, and changes nothing but `dry_run`. Returns why the program needs to see these packets, or
	// PUNT_NONE.
	enum punt_reason (*decide)(void *user, struct cache_dry_run *dry_run);
	void (*count)(void *user, const struct cache_traffic *traffic);
	// Brings the control block up to date, and adds the program's own clients to the punt list. The cache calls it
	// before each round of dry runs.
	void (*prepare)(void *user, struct cache_control *control, struct punt_list punt_lists[2]);
	void *user;
};

struct flow_cache;

// Creates the worker's side of a flow cache in `memory`, which has no entries yet and outlives the cache.
// Returns NULL if out of memory.
struct flow_cache *flow_cache_create(const struct cache_memory *memory, const struct cache_program *program);
// Frees the worker's side of the cache. The filters go on until the cache's deadline. `c` may be NULL.
void flow_cache_destroy(struct flow_cache *c);

struct cache_control *flow_cache_control_block(const struct flow_cache *c);

// Sets the time and the capture for one loop iteration of the worker. `now` comes from CLOCK_MONOTONIC.
// Packets that `capture` may match are punted to the worker. `capture` can be NULL.
void flow_cache_begin_iteration(struct flow_cache *c, struct mono_time now, const struct capture_filter *capture);

// A frame that the filters have punted to the worker.
struct punt {
	enum punt_reason reason; // found from its headers, or stamped with its punt sequence number; never PUNT_NONE
	struct capture_headers headers;
	struct cache_key key; // the key of its flow, if it has one
};

// Classifies a punted frame that the worker is about to process, and lets it count towards opening or closing an entry.
// If the frame has a punt sequence number, this puts a MAC address back in its place.
struct punt flow_cache_on_frame(struct flow_cache *c, uint8_t *frame, uint32_t n_bytes, enum cache_action action);

// Opens the entry of a flow without waiting for CACHE_HOT_PACKETS, unless it has one or was refused lately.
void flow_cache_open_now(struct flow_cache *c, const struct cache_key *key);

// Lets a mux's packet count towards opening the address entry for its destination and protocol.
void flow_cache_on_stray(struct flow_cache *c, const struct cache_key *key);

// Marks the entry of this permit as not idle, after an agent's filters have carried packets by it. `permit` may be 0.
void flow_cache_on_permit_used(struct flow_cache *c, uint64_t permit);

// Returns the cause behind a punt reason, for a packet that needs a port entry. The filters see only that an entry or a
// permit is missing, or that the client is on the punt list. Other reasons are returned unchanged.
enum punt_reason flow_cache_refine_by_port(const struct flow_cache *c, enum punt_reason reason,
                                           const struct cache_key *of_client, struct cache_key of_port);
// Returns the cause behind a punt reason, for a packet that needs an entry for its own flow. The filters see only that
// an entry or a permit is missing. Other reasons are returned unchanged.
enum punt_reason flow_cache_refine_by_flow(const struct flow_cache *c, enum punt_reason reason,
                                           const struct cache_key *key);

// Lets the filters carry the next packets of all flows at once, although those may overtake punted ones. A flow that is
// faster than the worker would otherwise never return to the kernel.
void flow_cache_give_up_order(struct flow_cache *c);

// Hands the pending punt sequence numbers back to the filters, which may then carry the next packets of those flows.
// Call it once all frames so far have left the worker.
void flow_cache_on_sent(struct flow_cache *c);

// Reads the counters of all entries, and reports their new packets to the program.
void flow_cache_count(struct flow_cache *c);

// Reads the counters as flow_cache_count does, closes idle entries and revalidates volatile ones.
// It does this work only once in CACHE_SWEEP_US, and returns true when it has.
bool flow_cache_sweep(struct flow_cache *c);

// Revalidates all entries. An entry's permits end if the entry changes, or if the punt list has changed.
void flow_cache_review(struct flow_cache *c);
// Revalidates the entries whose cookie has one of these traits, or all entries if `traits` is 0.
// An entry's permits end if the entry changes, or if the punt list has changed.
void flow_cache_review_some(struct flow_cache *c, uint16_t traits);

// Revalidates a mux's entries that have one of these traits or belong to these VIPs, and a few others.
void flow_cache_review_vips(struct flow_cache *c, uint16_t traits, const struct ip_addr *vips, uint32_t n_vips);

// Closes the entry of this key, if there is one.
void flow_cache_close(struct flow_cache *c, const struct cache_key *key);

// Returns the entry of this key or of its range of ports, or NULL if there is none.
const struct cache_entry *flow_cache_find(const struct flow_cache *c, const struct cache_key *key);

// Returns true if this key has an entry that has carried a packet within the last `us` microseconds.
bool flow_cache_has_carried(const struct flow_cache *c, const struct cache_key *key, uint32_t us);

// Returns the permit of a CACHE_SERVE entry.
uint64_t flow_cache_permit(const struct flow_cache *c, const struct cache_entry *e);

struct cache_totals {
	uint32_t n_open; // open entries
	uint32_t n_of_flows; // the open entries that are not port entries
	uint32_t n_used; // the open entries, and closed ones that are not free yet
	uint64_t n_without_room; // dry runs that have found no room for their entry
};

const struct cache_totals *flow_cache_totals(const struct flow_cache *c);
