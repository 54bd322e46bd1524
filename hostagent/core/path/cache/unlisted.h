// An *unlisted* flow has only its record in the kernel (common/bpf/cache/records.h), and no entry in the flow table.
// It is a connection that was over when the worker first heard of it, or a single question to a busy port.
//
// It gets an entry as soon as the worker meets one of its packets, so the stages need not know of such flows.
// A datagram flow counts as open until it expires, loses its record or gets an entry.
// A record is found by its translated tuple. All unlisted datagram flows of an endpoint have the same translation, and
// their meter keeps it, because the configuration may change it or remove the DIP.
// Threads: the worker of the host's shard, which has a configuration.
#pragma once

#include "hostagent/core/path/state/state.h"

// The flow of a record that has had a permit. It points into the record. False: its VIP is unknown.
bool unlisted_read_tuple(const struct agent *a, const struct shared_record *r, struct flow_tuple *ret_tuple);

void unlisted_begin(struct agent *a, struct shared_record *r, const struct flow_tuple *t, enum flow_state state,
                    uint16_t meter);

// Sets dip_port and as_is to those of the unlisted datagram flows of this tuple's endpoint. False: it has none.
bool unlisted_find_translation(const struct agent *a, struct flow_tuple *t);

// Ends the count of an earlier flow whose place this record has taken.
void unlisted_note_reuse(struct agent *a, struct shared_record *r);

// Gives a record's flow an entry, without counting it as a new one. NULL: there is no room, and the worker gets the
// flow's next packet.
struct flow_entry *unlisted_add_entry(struct agent *a, struct shared_record *r, const struct flow_tuple *t,
                                      enum flow_state state);

// The same for an unlisted flow. NULL may also mean that it is none, or that it has expired.
struct flow_entry *unlisted_list(struct agent *a, struct shared_record *r);

// Goes through as many records as are due after this time, and ends the flows that have expired or are forbidden.
void unlisted_expire(struct agent *a, uint64_t elapsed_us);

// Lists a datagram flow if it is so recent that the machine may send another answer.
void unlisted_save(struct agent *a, struct shared_record *r);

static inline bool unlisted_has_open_flows(const struct agent *a)
{
	return a->news.unlisted[0].n + a->news.unlisted[1].n > 0;
}
