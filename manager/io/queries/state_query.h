// Answers a request for objects: a page of its query, or else what replies.h sends.
#pragma once

#include "manager/io/service.h"

// Answers a request for objects with one page of its query, or by replies_send_state if it has no query. It may move
// out the data that the request owns.
void state_query_answer(struct peer *p, struct message *request);

extern const struct service state_query_hooks;
