// Answers a request for objects: a page of its query, or else what replies.h sends.
#pragma once

#include "manager/io/service.h"

void state_query_answer(struct peer *p, struct message *request); // what the request owns may be moved out

extern const struct service state_query_hooks;
