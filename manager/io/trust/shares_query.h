// Lists what tenants use of their shares.
#pragma once

#include "manager/io/service.h"

void shares_query_answer(struct peer *p, uint64_t request_id, uint32_t skip);
void shares_query_on_request(struct peer *p, struct message *request);
