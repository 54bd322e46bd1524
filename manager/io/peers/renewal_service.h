// Renews certificates.
#pragma once

#include "manager/io/service.h"

void renewal_service_on_expired(struct peer *p); // it subscribes
void renewal_service_on_request(struct peer *p, const char *request);
void renewal_service_on_installed(struct peer *p);
void renewal_service_on_failure(struct peer *p, const char *why);

extern const struct service renewal_service_hooks;
