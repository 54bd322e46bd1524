// Restores a backup. server/image_streams.h makes one.
#pragma once

#include "manager/io/service.h"

// Handles one part of a backup that the peer restores. The peer must wait for the answer before it sends the next part.
void backup_service_take(struct peer *p, uint64_t request_id, const struct state_part *part);

extern const struct service backup_service_hooks;
