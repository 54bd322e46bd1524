// The flows of one DIP, read from one agent's table and put into another's.
//
// The giver passes over its table again and again, and remembers a signature of what it sent of each entry: so packets note nothing, and
// a pass sends only what has changed. No end of a flow is sent. A copy expires as its original does, or gives way to a later flow
// with the same key.
// Cost: some 6 ns for an entry that has not changed; 4 bytes for each entry that was ever used. Threads: the worker, a portion at a time.
#pragma once

#include "hostagent/core/path/moves/move_wire.h"
#include "hostagent/core/path/agent.h"

#define FLOW_COPY_ENTRIES 16384u // that are looked at in one portion
#define FLOW_COPY_CHECKED 2048u // likewise, for their leases
// A flow that only has packets is sent again once in so many seconds. Its copy is dated ahead by as much, so that it never expires first.
#define FLOW_COPY_SEEN_S 8u

struct flow_copy {
	struct addr_ref dip;
	uint32_t at; // the entry that is looked at next
	uint32_t *sent; // for each entry of the table; 0: nothing
};

// Copies the changed flows in the next portion of a pass into the message's records. Returns true if the pass is
// complete, so that the next call begins a new one.
bool flow_copy_read(const struct agent *a, struct flow_copy *c, struct move_message *m);

// Removes a portion of the flows that are ending, such as those of an earlier stay or owner, since copies would end
// with them. Returns true if none is left, so that flow_copy_take may follow at once.
bool flow_copy_make_ready(struct agent *a);

// Removes the records that the configuration does not allow the DIP from the message, since the giver is not trusted.
// Returns how many it has removed.
// The records must have their vip_ref. The walls evaluate copies like all flows, once the DIP is here (review.h).
uint32_t flow_copy_admit(const struct agent *a, const struct store *store, struct addr_ref dip, struct move_message *m);

struct lease_check {
	struct addr_ref dip;
	uint32_t at; // the entry that is looked at next
	uint32_t n_ended;
};

// Ends a portion of the DIP's SNAT flows whose ports it has no lease for. Returns true if the check is complete. Call
// it once the leases are known.
// Leases come later than flows while a mux lags, so a copy is admitted on any port that no other DIP here holds.
bool flow_copy_end_unleased(struct agent *a, const struct store *store, struct lease_check *c);

// Inserts the message's records, which must have their vip_ref, into the flow table. With `replaces` they are newer
// than the flows that are here. Returns how many found no room.
uint32_t flow_copy_take(struct agent *a, struct addr_ref dip, const struct move_message *m, bool replaces);
