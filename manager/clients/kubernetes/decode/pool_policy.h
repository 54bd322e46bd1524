// Reads "pool_namespaces" and "pools" of the controller's configuration. Fuzz target: tests/fuzz/kube_config.
#pragma once

#include "common/io/json/json_reader.h"
#include "manager/clients/kubernetes/core/objects/pool_policy.h"

// Reads the pools' policies into `all`, which must be zeroed. The reader keeps any failure. The caller frees `all` with
// kube_pool_policies_fini, also after a failure.
void kube_pool_policies_read(struct json_reader *r, struct kube_pool_policies *all);
