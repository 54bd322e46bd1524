// What a Service's status should say.
#pragma once

#include "manager/clients/kubernetes/core/sync/plan.h"

// The entry's group must be settled. Only a wanted Service needs its plan. False: the answer waits for another group, or for a check, which this asks for.
bool sync_status_make(struct kube_sync *s, const struct sync_entry *e, const struct sync_plan *plan,
                      struct kube_write *w);

// Would the write change its Service?
bool sync_status_differs(const struct kube_write *w);
