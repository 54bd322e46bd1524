// Forwards a request for connections to the hosts that may have some, and answers with one merged list or count.
#pragma once

#include "manager/io/service.h"

#define CONNECTIONS_HOSTS_AT_ONCE 64

void connections_service_on_request(struct peer *p, struct message *m);
void connections_service_on_reply(struct node *node, struct message *m);
