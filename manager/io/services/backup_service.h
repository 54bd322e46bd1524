// Backups, restores and the digest of the state.
#pragma once

#include "manager/io/service.h"

uint64_t backup_service_digest(const struct server *s); // of the whole state; 0: memory is short
void backup_service_send(struct peer *p, uint64_t request_id);
void backup_service_take(struct peer *p, uint64_t request_id, const struct state_part *part);

extern const struct service backup_service_hooks;
