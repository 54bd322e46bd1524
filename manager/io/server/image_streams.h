// Answers for which another thread encodes the whole state: a backup, and a ClusterReply with the state's digest.
#pragma once

#include "manager/io/peers/streams.h"

void image_streams_add_backup(struct peer *p, uint64_t request_id);
void image_streams_add_digest(struct peer *p, uint64_t request_id);
