// Streams of Updates that hold all objects: a mux's snapshot, and the answer to a query of the whole state.
#pragma once

#include "manager/io/peers/streams.h"

// Queues a stream that builds and sends the update that is due by `d` when the mux's turn comes. The update counts as
// in flight from now on.
void object_streams_add_mux(struct peer *p, const struct distribution *d);

// Queues a stream that answers a request for the whole state.
void object_streams_add_reader(struct peer *p, const struct message *request);
