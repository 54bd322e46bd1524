// What a Service's status should say.
#pragma once

#include "manager/clients/kubernetes/core/sync/plan.h"

// Fills `w` with the status that the Service should have. The entry's group must be settled, and only a wanted Service
// needs `plan`.
// Returns false if the status must wait for another group, or for a check, which this call requests.
bool sync_status_make(struct kube_sync *s, const struct sync_entry *e, const struct sync_plan *plan,
                      struct kube_write *w);

// Returns true if the write would change its Service.
bool sync_status_differs(const struct kube_write *w);
