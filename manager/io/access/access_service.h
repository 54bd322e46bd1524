// Lists, creates and revokes access tokens (common/wire/access.h), and deletes the expired ones.
#pragma once

#include "manager/io/service.h"

// Handles a request to show, list or change access tokens, or to list the gateways.
void access_service_on_request(struct peer *p, struct message *m);

extern const struct service access_service_hooks;
