// Streams of Updates that hold all objects: a mux's snapshot, and the answer to a query of the whole state.
#pragma once

#include "manager/io/peers/streams.h"

// Takes the update that is due by `d` when the mux's turn comes, and sends it. It counts as in flight from now on.
void object_streams_add_mux(struct peer *p, const struct distribution *d);

void object_streams_add_reader(struct peer *p, const struct message *request);
