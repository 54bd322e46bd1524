// Copies of a manager's lines for other systems: in a file, and by syslog (facility authpriv, as "ananta-audit").
//
// Full: at half of its limit, the file is renamed to FILE.old, or emptied if its directory is not the manager's. The
// file usually shares its disk with Raft's log, so the limit falls to 2 MiB while that disk is nearly full.
// Threads: one at a time; it blocks.
#pragma once

#include <stddef.h>

#include "common/base/error.h"
#include "manager/audit/audit_config.h"

#define EXPORT_RESERVE_BYTES (128u << 20) // with less free space, a disk is nearly full

struct audit_export {
	struct audit_config config;
	bool is_whole; // the file is known to end with a newline
};

static inline bool audit_export_is_on(const struct audit_export *x)
{
	return x->config.uses_syslog || x->config.file[0] != '\0';
}

// Copies n bytes of whole lines to syslog and to the export file, as far as they are configured. Returns ERR_IO if the
// file cannot be written.
NODISCARD int audit_export_lines(struct audit_export *x, const char *lines, size_t n, struct error *err);
