// Decides for whom a gateway's connection acts. Each request carries its caller's token, which sets the peer's `who`, `author` and account.
//
// A connection serves one caller at a time. When the caller changes, all services drop what still waits for the connection, so nothing is
// answered with another caller's rights.
#pragma once

#include "manager/io/service.h"

extern const struct service callers_hooks;
