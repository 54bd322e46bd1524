// Routers' addresses, which no VIP or DIP may take.
#pragma once

#include "manager/io/service.h"

// Refuses new VIPs, DIPs, pools and networks.prefixes that have the address of a router, with ERR_CONFLICT.
NODISCARD int gateways_check(const struct server *s, const struct change_list *changes, struct error *err);
