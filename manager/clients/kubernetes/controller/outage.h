// What a leader does while it cannot use the managers: it reports the cause to the pending Services, and lets a standby
// try.
//
// It yields the Lease once the outage has lasted for the Lease's duration. Each takeover lists the whole cluster, so that time doubles up to
// three times while no attempt succeeds.
#pragma once

#include "manager/clients/kubernetes/controller/context.h"

struct outage {
	struct kube_context *context;
	struct error cause; // the first of its kind: texts name the managers in turn, and each new text costs writes
	struct mono_time yields_at; // 0: nothing has failed since this replica became the leader
	struct mono_time began; // also as a standby; 0: it has not
	struct mono_time reports_at;
	uint32_t n_doublings;
};

// Reports an outage of the managers to the pending Services, and yields the Lease when that is due. Returns the time of
// the next step. `err` is the outcome of the last attempt, with code 0 if it succeeded or none has ended.
struct mono_time outage_step(struct outage *o, const struct error *err);
