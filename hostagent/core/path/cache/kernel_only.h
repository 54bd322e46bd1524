// A *kernel-only* flow has only its record in the kernel (common/bpf/cache/records.h), and no entry in the flow table.
// It is a connection that was over when the worker first heard of it, or a single query to a busy port.
//
// It gets an entry as soon as the worker meets one of its packets, so the stages need not know of such flows.
// A datagram flow counts as open until it expires, loses its record or gets an entry.
// A record is found by its translated tuple. All kernel-only datagram flows of an endpoint have the same translation,
// and their meter keeps it, because the configuration may change it or remove the DIP.
// Threads: the worker of the host's shard, which has a configuration.
#pragma once

#include "hostagent/core/path/state/state.h"

// Builds the flow tuple of a record that has had a permit. The tuple points into the record.
// Returns false if its VIP is unknown, or if the machine has no DIP of that family.
bool kernel_only_read_tuple(const struct agent *a, const struct shared_record *r, struct flow_tuple *ret_tuple);

// Makes a record's flow a kernel-only flow in this state. A datagram flow then counts as open in `meter`.
void kernel_only_begin(struct agent *a, struct shared_record *r, const struct flow_tuple *t, enum flow_state state,
                       uint16_t meter);

// Sets dip_port and as_is of `t` to those of its endpoint's kernel-only datagram flows.
// Returns false if the endpoint has none.
bool kernel_only_find_translation(const struct agent *a, struct flow_tuple *t);

// Stops counting an earlier kernel-only flow as open, if another flow has taken over its record.
void kernel_only_note_reuse(struct agent *a, struct shared_record *r);

// Adds a record's flow to the flow table, without counting it as a new one. Returns NULL if there is no room, and the
// flow's next packet is then punted to the worker.
struct flow_entry *kernel_only_add_entry(struct agent *a, struct shared_record *r, const struct flow_tuple *t,
                                         enum flow_state state);

// Moves a kernel-only flow into the flow table, and returns its entry. Returns NULL if the record has no such flow, if
// the flow has expired or is forbidden, or if there is no room.
struct flow_entry *kernel_only_promote(struct agent *a, struct shared_record *r);

// Ends the kernel-only flows that have expired or are forbidden. Each call scans the share of the records that is due
// after `elapsed_us`.
void kernel_only_expire(struct agent *a, uint64_t elapsed_us);

// Moves a kernel-only datagram flow into the flow table if it is so recent that the machine may send another answer.
void kernel_only_save(struct agent *a, struct shared_record *r);

static inline bool kernel_only_has_open_flows(const struct agent *a)
{
	return a->news.unlisted[0].n + a->news.unlisted[1].n > 0;
}
