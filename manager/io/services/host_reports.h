// The last brief status that each connected host has reported (common/io/rpc/status_report.h). About 1 kB a host.
#pragma once

#include "manager/io/service.h"

// The host's brief status as it is now; good until its next message. NULL: the host must be asked, since it does not report, has missed
// its pings, or seems to have a wrong clock.
const struct node_status *host_reports_lookup(struct node *node);

// A copy of the brief parts of a host's status, for node_status_fini. ERR_NO_MEMORY.
NODISCARD int host_reports_copy(const struct node_status *status, struct node_status *ret_copy);

extern const struct service host_reports_hooks;
