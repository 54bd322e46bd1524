// Lets a restore read the states that muxes and agents have saved of a lost site.
//
//   anantactl --SAVED_STATE_REQUEST--> leader --the same--> node
//   anantactl <--SAVED_STATE_REPLY---- leader <--a part of its file
//
// The leader normally refuses such nodes, and they try again within a second. From an operator's first request on, it
// keeps their connections open instead, until that operator's connection or the leadership ends. It stores no state.
#pragma once

#include "manager/io/service.h"

void saved_states_on_request(struct peer *p, struct message *m);
void saved_states_on_reply(struct peer *p, struct message *m);

extern const struct service saved_states_hooks;
