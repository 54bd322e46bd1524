// Serves joining clients: connections to the API port that need no certificate. A joining client never becomes a peer,
// so no other service sees it. It sends one request to join, and is closed after the answer. The service also deletes
// spent tokens.
#pragma once

#include "manager/io/service.h"

#define JOIN_CLIENTS_MAX 64 // one more replaces the oldest that has not asked yet
#define JOIN_CLIENT_MS 5000

extern const struct conn_newcomers join_service_newcomers; // user: the server
extern const struct service join_service_hooks;
