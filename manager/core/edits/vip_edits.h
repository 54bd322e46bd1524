// What an edit makes of a VIP. The leader decides by these rules, and plans predict by them. Pure.
//
//   give      a VIP that has a VM keeps everything else. Any other loses its endpoints and its SNAT. A new one needs a tenant
//   take      deletes the VIP unless it has endpoints, because a VIP without a use is invalid
//   rollback  keeps pool and owner, so it cannot take a VIP from its owner. It restores the name that this owner had given
//   backends  join or leave one endpoint, or all. The SNAT list stays. Repeating such an edit changes nothing
#pragma once

#include "common/model/objects/object.h"
#include "common/model/objects/vip_edit.h"

// Turns an edit into a put or a deletion of the VIP. `now` is the present VIP, or NULL if it does not exist. `then` is
// the VIP that a rollback restores, or NULL for a deletion.
// On success the caller frees the change with change_fini. Fails with ERR_INVALID, ERR_NOT_FOUND or ERR_NO_MEMORY.
NODISCARD int vip_edits_resolve(const struct vip_edit *edit, const struct vip_config *now,
                                const struct vip_config *then, struct change *ret_change, struct error *err);
