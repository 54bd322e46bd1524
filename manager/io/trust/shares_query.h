// Lists what tenants use of their shares.
#pragma once

#include "manager/io/service.h"

void shares_query_on_request(struct peer *p, struct message *request);
