// Lists who holds or held SNAT ports.
#pragma once

#include "manager/io/service.h"

void leases_query_answer(struct peer *p, uint64_t request_id, const struct ip_addr *vip, uint16_t port, uint64_t at_ms);
