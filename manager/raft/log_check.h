// Checks the files of the log before the library loads them (docs/internals/manager.md#the-check-of-the-log). The
// library crashes on some damage, and silently drops acknowledged entries on other damage. After this check, it finds
// only whole entries without a gap.
//
// Cost: it reads the log and the newest snapshot once, one file at a time.
#pragma once

#include <stdint.h>

#include "common/base/error.h"

// Removes the unfinished writes that a crash has left in `data_dir`, which must be locked.
// Returns ERR_CONFLICT, and changes nothing, if the files may lack something that the replica has acknowledged.
// With `accepts_loss`, it keeps the entries before the damage instead, and refuses only if none is left.
NODISCARD int log_check_run(const char *data_dir, uint64_t replica_id, bool accepts_loss, struct error *err);
