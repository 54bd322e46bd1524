// Restores a backup. streams/image_streams.h makes one.
#pragma once

#include "manager/io/service.h"

void backup_service_take(struct peer *p, uint64_t request_id, const struct state_part *part);

extern const struct service backup_service_hooks;
