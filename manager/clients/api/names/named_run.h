// Lets every operation take a VM's or server's name in place of its address: in the arguments `dip`, `client`, `source`
// and `destination`, and in documents. Only the managers' answers count, so a caller finds only VMs that it may see.
#pragma once

#include "manager/clients/api/base/operation.h"

// Works like operation_check, but accepts a name in `dip`.
NODISCARD int named_check(const struct operation *op, json_t *args, struct error *err);

// Resolves the names, and runs the operation like operation_run. If a VM has an address of each family, and no other
// argument decides between them, the operation runs for both, and the result covers both.
NODISCARD int named_run(const struct operation *op, struct api_call *call, json_t *args, json_t **ret_result);
