// Copies of the audit record's lines for other systems: in a file, and by syslog (facility authpriv, as "ananta-audit").
// Threads: one at a time; it blocks.
#pragma once

#include <stddef.h>

#include "common/base/error.h"
#include "manager/audit/audit_config.h"

// `line` has n bytes, of which the last is its newline. ERR_IO: the file refuses.
NODISCARD int audit_export_line(const struct audit_config *config, const char *line, size_t n, struct error *err);
