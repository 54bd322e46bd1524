// The bodies of a kube_write's requests. `now_ms` counts from 1970. Both functions return NULL if out of memory.
#pragma once

#include <jansson.h>

#include "manager/clients/kubernetes/core/sync/actions.h"

// Builds the Service's strategic merge patch, which keeps the finalizers and conditions of others.
json_t *service_json_patch(const struct kube_write *w, uint64_t now_ms);

// Builds the write's core/v1 Event. `instance` names this replica.
json_t *service_json_event(const struct kube_write *w, const char *instance, uint64_t now_ms);
