// Replaces this manager's issuer, in the steps of common/wire/issuer_change.h.
#pragma once

#include "manager/io/service.h"

// Runs the requested step of a change of the issuer, if any, and answers with the issuer's and the CAs' certificates.
void issuer_service_on_request(struct peer *p, struct message *m);
