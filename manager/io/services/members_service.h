// Keeps Raft's members in line with the state.
#pragma once

#include "manager/io/service.h"

// Appends the changes of managers that a new leader must propose: the first members of a new cluster, or the removal of
// the lost ones if this manager goes on alone. Call it when a leadership has begun.
NODISCARD int members_service_begin(struct server *s, struct change_list *changes);
// Returns true if this manager goes on as the only one, and its state still lists the others.
bool members_service_is_going_alone(const struct server *s);
// Returns true if `anantactl cluster recover` has left MANAGER_ALONE_NOTE in data_dir.
bool members_service_must_go_alone(const struct manager_config *config);
// Handles a request to transfer the leadership to the manager `to`.
void members_service_hand_over(struct peer *p, uint64_t request_id, uint64_t to);
// Lists Raft's members and the managers that are still joining, and returns their number. `ret_infos` must have room
// for REPLICAS_MAX entries.
uint32_t members_service_list(const struct server *s, struct replica_info *ret_infos);

extern const struct service members_service_hooks;
