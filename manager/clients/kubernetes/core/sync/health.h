// Why the clients of a Service fail, for its condition. kube_sync_on_health keeps it current.
#pragma once

#include "manager/clients/kubernetes/core/sync/parts.h"

// Returns true if the Service's health is known. It is unknown after a restart, while the condition shows an alarm that
// this controller has not checked yet.
bool sync_health_is_known(const struct sync_entry *e);

// Adds the Service's alarm, if it has one.
void sync_health_report(const struct kube_sync *s, const struct sync_entry *e, struct kube_problems *problems);
