// Pools of addresses. A pool's ETag is a hash of its document (object_tag.h).
#pragma once

#include "manager/clients/api/base/operation.h"

NODISCARD int pools_list(struct api_call *call, json_t *args, json_t **ret_result);
NODISCARD int pools_show(struct api_call *call, json_t *args, json_t **ret_result);
NODISCARD int pools_list_holders(struct api_call *call, json_t *args, json_t **ret_result);
NODISCARD int pools_put(struct api_call *call, json_t *args, json_t **ret_result);
NODISCARD int pools_set(struct api_call *call, json_t *args, json_t **ret_result);
NODISCARD int pools_delete(struct api_call *call, json_t *args, json_t **ret_result);

// Sets the fields that a PoolDocument has, and validates the pool, which has its name. Fuzz target: tests/fuzz/vip_words.
NODISCARD int pools_read_document(json_t *document, struct pool *pool, struct error *err);
