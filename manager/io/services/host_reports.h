// The last brief status that each connected host has reported (common/io/rpc/status_report.h). About 1 kB a host.
#pragma once

#include "manager/io/service.h"

// Returns the host's present brief status, which is valid until its next message. Returns NULL if the host must be
// asked, since it does not report, has missed its pings, or seems to have a wrong clock.
const struct node_status *host_reports_lookup(struct node *node);

// Copies the brief parts of a host's status. The caller frees the copy with node_status_fini.
// Returns ERR_NO_MEMORY if out of memory.
NODISCARD int host_reports_copy(const struct node_status *status, struct node_status *ret_copy);

extern const struct service host_reports_hooks;
