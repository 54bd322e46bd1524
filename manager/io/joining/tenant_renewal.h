// Answers a JOIN_REQUEST on a tenant's or gateway's ordinary connection: the managers, the authorities, and a new certificate if the present one is
// due. A tenant's grant must have the verb "renew".
#pragma once

#include "manager/io/service.h"

void tenant_renewal_on_request(struct peer *p, struct message *m);
