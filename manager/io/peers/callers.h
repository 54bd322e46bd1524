// Decides for whom a gateway's connection acts. Each request carries its caller's token, which sets the peer's `who`, `author` and account.
//
// A connection serves one caller at a time. When the caller changes, all services drop what still waits for the connection, so nothing is
// answered with another caller's rights.
#pragma once

#include "manager/io/service.h"

// For each message as it arrives. False: it has been refused or redirected.
bool callers_admit(struct peer *p, const struct message *m);

// For a message that may have waited. False: its token has ended meanwhile, and it has been refused.
bool callers_confirm(struct peer *p, const struct message *m);
