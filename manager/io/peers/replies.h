// Answers from the state.
#pragma once

#include "manager/io/service.h"

struct distribution_update;

// Returns the update in the form of a message. The result borrows its lists.
struct update replies_update_of(const struct distribution_update *u);

// Takes as much from the front of `whole` as fits into a message. The part borrows its lists, and its `more` says
// whether anything is left.
struct update replies_take_part(struct update *whole);

// Sends an update's contents in as many Update messages as it needs. If update->more is set, the last message says that
// more follow.
void server_send_update(struct peer *p, uint64_t request_id, const struct update *update);

// Answers a request for the objects of one VIP, or starts a stream of the whole state if the request names no VIP.
void replies_send_state(struct peer *p, struct message *request);
// Sends the events after this seq that the peer may see.
void replies_send_events(struct peer *p, uint64_t request_id, uint64_t after_seq);
