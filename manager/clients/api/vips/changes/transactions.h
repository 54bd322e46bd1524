// The operation transaction.apply: reads its body for apply.h, and gives refusals their paths in the body.
#pragma once

#include "manager/clients/api/base/operation.h"

// Each name costs a request to the leader.
#define TRANSACTION_VERSIONS_MAX 4096
#define TRANSACTION_DELETIONS_MAX 4096 // of each kind; prune has no such limit

int transactions_apply(struct api_call *call, json_t *args, json_t **ret_result);
