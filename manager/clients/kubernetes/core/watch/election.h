// The rules by which processes share a Lease. They compare no clocks, and need only clocks that run at about the same rate.
//
// Every write names the version that it replaces, so of two claims one fails. The leader counts `renew_deadline_ms` from when it SENT its
// last successful claim. The others count the longer duration from when they RECEIVED the Lease's newest version. So the leader has
// stopped before another begins, however long messages and processes are delayed.
//
// No two live processes may have one identity. If somebody deletes the Lease, a process that has never seen it creates it at once, and the
// old leader notices at its next renewal.
#pragma once

#include "manager/clients/kubernetes/core/watch/follower.h"

enum kube_holder { KUBE_HOLDER_NOBODY, KUBE_HOLDER_SELF, KUBE_HOLDER_OTHER };

enum kube_move {
	KUBE_MOVE_READ,
	KUBE_MOVE_CLAIM, // create, take over or renew
	KUBE_MOVE_RELEASE,
};

struct kube_lease_record {
	char version[KUBE_VERSION_TEXT_BYTES]; // "": the Lease does not exist
	enum kube_holder holder;
	uint64_t duration_ms; // 0: it names none
};

struct kube_election {
	uint32_t duration_ms;
	uint32_t renew_deadline_ms;
	uint32_t retry_ms;
	struct kube_lease_record record;
	struct mono_time free_at; // from then on, this process may replace the record
	struct mono_time leads_until;
	struct mono_time yields_until;
	struct mono_time due; // of the next move
	struct mono_time moved_at;
	enum kube_move move;
	bool is_record_fresh; // no request has failed since it arrived
	bool may_hold; // the Lease may name this process
	bool is_resigning;
};

// Initializes the election. A time of 0 stands for its default. Returns ERR_INVALID unless 0 < retry < renew deadline <
// duration.
NODISCARD int kube_election_init(struct kube_election *e, uint32_t duration_ms, uint32_t renew_deadline_ms,
                                 uint32_t retry_ms, struct error *err);

// Chooses the next request for the Lease: read, claim or release. Call it when `due` has come and the last move has had
// its answer, by kube_election_on_record or kube_election_on_failure.
enum kube_move kube_election_move(struct kube_election *e, struct mono_time now);
// Handles the Lease that the last move has returned, and schedules the next move.
void kube_election_on_record(struct kube_election *e, const struct kube_lease_record *record, struct mono_time now);
// Handles a failure of the last move, and schedules the next move. `dice` is a random number for jitter.
void kube_election_on_failure(struct kube_election *e, uint32_t retry_after_ms, struct mono_time now, uint64_t dice);

// Frees the Lease, and leaves it to the others for three retry periods.
void kube_election_yield(struct kube_election *e, struct mono_time now);

// Stops leading for good, and makes the next move due at once. Afterwards, make moves only while `may_hold` is true.
void kube_election_resign(struct kube_election *e, struct mono_time now);
bool kube_election_is_leader(const struct kube_election *e, struct mono_time now);
