// The names that tenants have given to addresses. The console shows them in plans, events and tables.
#pragma once

#include "manager/clients/api/base/operation.h"

#define NAMES_MAX 100 // of one request

NODISCARD int names_list(struct api_call *call, json_t *args, json_t **ret_result);
