// An instance of unbound that this process owns. It keeps its files in one directory: unbound.conf, a file for
// each view, and the socket of its remote control. The process ends when unbound does, and takes unbound along.
#pragma once

#include <jansson.h>

#include "common/model/settings.h"
#include "manager/clients/cli/site/resolver_setting.h"

NODISCARD int unbound_check_installed(struct error *err);

// Returns once unbound answers from the views that it has. Without upstream resolvers it uses
// those of /etc/resolv.conf, or else the root servers.
NODISCARD int unbound_start(const char *dir, const struct resolver_addresses *own,
                            const struct resolver_addresses *upstream, struct error *err);

// These two change only the files. `kept` has the names of the views as its keys. The second returns whether any went.
NODISCARD int unbound_save_view(const char *name, json_t *view, struct error *err);
bool unbound_prune_views(const json_t *kept);

// Changes the names of a view in the running server. False: that needs a reload. `old` may be NULL.
bool unbound_update_view(const char *name, const json_t *old, const json_t *view);
NODISCARD int unbound_reload(struct error *err);
