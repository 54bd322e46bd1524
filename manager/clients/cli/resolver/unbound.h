// An instance of unbound that this process owns. It keeps its files in one directory: unbound.conf, a file for
// each view, and the socket of its remote control. The process ends when unbound does, and takes unbound along.
#pragma once

#include <jansson.h>

#include "common/model/settings.h"
#include "manager/clients/cli/site/resolver_setting.h"

NODISCARD int unbound_check_installed(struct error *err);

// Starts unbound in `dir`, and returns once it answers from the views that it has. Without upstream resolvers it uses
// those of /etc/resolv.conf, or else the root servers.
NODISCARD int unbound_start(const char *dir, const struct resolver_addresses *own,
                            const struct resolver_addresses *upstream, struct error *err);

// Writes the view's file. The running server is not changed.
NODISCARD int unbound_save_view(const char *name, json_t *view, struct error *err);
// Deletes the file of each view whose name is not a key of `kept`, and returns true if it has deleted any. The running
// server is not changed.
bool unbound_prune_views(const json_t *kept);

// Changes the names of a view in the running server. Returns false if the change needs a reload. `old` may be NULL.
bool unbound_update_view(const char *name, const json_t *old, const json_t *view);
NODISCARD int unbound_reload(struct error *err);
