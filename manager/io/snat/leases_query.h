// Lists who holds or held SNAT ports.
#pragma once

#include "manager/io/service.h"

// Answers a request for SNAT leases. A long list is sent in slices.
void leases_query_answer(struct peer *p, uint64_t request_id, const struct leases_request *request);

extern const struct service leases_query_hooks;
