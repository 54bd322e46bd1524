// Lists what tenants use of their shares.
#pragma once

#include "manager/io/service.h"

// Answers a request for one page of the tenants' shares.
void shares_query_on_request(struct peer *p, struct message *request);
