// Replaces this manager's issuer, in the steps of common/wire/issuer_change.h.
#pragma once

#include "manager/io/service.h"

void issuer_service_on_request(struct peer *p, struct message *m);
