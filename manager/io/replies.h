// Answers from the state.
#pragma once

#include "manager/io/service.h"

// Sends what an update holds in as many Updates as it needs.
void server_send_update(struct peer *p, uint64_t request_id, const struct update *update);

void replies_send_state(struct peer *p, struct message *request);
void replies_send_events(struct peer *p, uint64_t request_id, uint64_t after_seq);
void replies_send_cluster(struct peer *p, uint64_t request_id, bool wants_digest);
