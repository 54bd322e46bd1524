// The step of `init --restore` that fills the new cluster from a backup.
#pragma once

#include "manager/clients/cli/site/inputs.h"

// Restores the backup, and lets this machine take the place of each server in it that has the machine's name or one of
// its addresses. This machine's manager must serve, and its other programs must not have started. It can be repeated.
NODISCARD int restore_site(const struct site *s, const struct site_request *r, struct error *warning,
                           struct error *err);
