// Keeps Raft's members in line with the state.
#pragma once

#include "manager/io/service.h"

NODISCARD int members_service_begin(
	struct server *s,
	struct change_list *changes); // leadership has begun; appends what is to be made known
bool members_service_is_going_alone(const struct server *s); // and the others are still in its state
// Has `anantactl cluster recover` left MANAGER_ALONE_NOTE?
bool members_service_must_go_alone(const struct manager_config *config);
void members_service_hand_over(struct peer *p, uint64_t request_id, uint64_t to);
uint32_t members_service_list(const struct server *s, struct replica_info *ret_infos); // into REPLICAS_MAX; how many

extern const struct service members_service_hooks;
