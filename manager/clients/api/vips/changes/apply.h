// Makes the cluster match a set of documents, in one atomic change: compare, submit the differences, and compare again if somebody
// else came first. The operation transaction.apply enters here with its body, and `anantactl apply` with its files.
#pragma once

#include "manager/clients/api/base/operation.h"
#include "manager/clients/api/vips/changes/apply_request.h"

// Makes the cluster match the request's documents, and returns a result in the shape Transaction.
NODISCARD int apply_run(struct api_call *call, const struct apply_request *request, json_t **ret_result);
