// The snapshot and the log that a replica found on its disk. After a start, it applies no entry until a leader says
// which are committed, so its machine may be very old. A second machine can show what the disk has meanwhile.
#pragma once

#include "manager/raft/replica.h"

#define BOOT_LOG_MAX_BYTES (32u << 20)

enum boot_log_state {
	BOOT_LOG_APPLIED, // the replica's own machine has caught up
	BOOT_LOG_KEPT,
	BOOT_LOG_TOO_LARGE,
};

enum boot_log_state replica_boot_log_state(const struct replica *r);

// Applies the snapshot and the log from the disk to an empty machine, including entries that may never be committed.
// The boot log's state must be BOOT_LOG_KEPT.
NODISCARD int replica_replay_boot_log(const struct replica *r, const struct replica_machine *machine,
                                      struct error *err);
