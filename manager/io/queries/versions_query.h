// Earlier versions of VIPs and groups, and edits of VIPs, such as rollbacks.
#pragma once

#include "common/model/objects/vip_edit.h"
#include "manager/io/service.h"

void versions_query_answer(struct peer *p, uint64_t request_id, const struct ip_addr *vip, uint64_t version);
void versions_query_edit(struct peer *p, uint64_t request_id, const struct vip_edit *edit);
