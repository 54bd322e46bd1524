// Completes the result of snat.lookup from the archive of ports (manager/audit/archive.h).
#pragma once

#include "manager/clients/api/base/operation.h"

// Adds the holders that only the archive knows to the result, and updates its "log_since" and "before_log". The result
// must have the holders that the replicated state knows, and `at_ms` is 0 if it is for all times. Fails with
// ERR_NO_MEMORY.
NODISCARD int snat_archive_complete(struct api_call *call, uint64_t at_ms, bool is_outside, json_t *result);
