// Streams of Updates that hold all objects: a mux's snapshot, and the answer to a query of the whole state.
#pragma once

#include "manager/io/streams/streams.h"

void object_streams_add_reader(struct peer *p, const struct message *request);
