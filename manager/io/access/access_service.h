// Lists, creates and revokes access tokens (common/wire/access.h), and deletes the expired ones.
#pragma once

#include "manager/io/service.h"

void access_service_on_request(struct peer *p, struct message *m);

extern const struct service access_service_hooks;
