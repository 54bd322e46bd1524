// Earlier versions of VIPs and groups, and edits of VIPs, such as rollbacks.
#pragma once

#include "common/model/objects/vip_edit.h"
#include "manager/io/service.h"

// Sends one version of a VIP or group or, if `version` is 0, the list of its versions or of those of the settings.
void versions_query_answer(struct peer *p, uint64_t request_id, const struct ip_addr *vip, uint64_t version);
// Turns an edit of a VIP into a change, and submits that as the peer's command.
void versions_query_edit(struct peer *p, uint64_t request_id, const struct vip_edit *edit);
