// Answers from the state.
#pragma once

#include "manager/io/service.h"

// Sends what an update holds in as many Updates as it needs. With update->more, the last of them says that more follow.
void server_send_update(struct peer *p, uint64_t request_id, const struct update *update);

// Removes what the peer may not see, or has not asked for.
void replies_filter_objects(const struct peer *p, bool wants_trust, bool wants_owners, struct change_list *objects);

void replies_send_state(struct peer *p, struct message *request);
void replies_send_events(struct peer *p, uint64_t request_id, uint64_t after_seq);
