// Reads "pool_namespaces" and "pools" of the controller's configuration. Fuzz target: tests/fuzz/kube_config.
#pragma once

#include "common/io/json/json_reader.h"
#include "manager/clients/kubernetes/core/objects/pool_policy.h"

// `all` must be zeroed. The caller finishes it, also after a failure, which the reader keeps.
void kube_pool_policies_read(struct json_reader *r, struct kube_pool_policies *all);
