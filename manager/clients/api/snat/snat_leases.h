// Port leases, now and before. The blocks of outside addresses count as leases without a time.
#pragma once

#include "manager/clients/api/base/operation.h"

NODISCARD int snat_leases_list(struct api_call *call, json_t *args, json_t **ret_result);
NODISCARD int snat_leases_lookup(struct api_call *call, json_t *args, json_t **ret_result);
NODISCARD int snat_leases_revoke(struct api_call *call, json_t *args, json_t **ret_result);
