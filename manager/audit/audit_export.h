// Copies of the audit record's lines for other systems: in a file, and by syslog (facility authpriv, as "ananta-audit").
// Threads: one at a time; it blocks.
#pragma once

#include <stddef.h>

#include "common/base/error.h"
#include "manager/audit/audit_config.h"

// Copies a line to syslog and to the export file, as far as they are configured. `line` has n bytes, of which the last
// is its newline. Returns ERR_IO if the file cannot be written.
NODISCARD int audit_export_line(const struct audit_config *config, const char *line, size_t n, struct error *err);
