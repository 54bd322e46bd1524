// The changes that an old leader proposed before their schema had come. They are in its log, and all replicas have
// refused them.
#pragma once

#include "common/model/objects/store.h"

// Returns an error if the settings came too early.
NODISCARD int replay_check_settings(const struct store *s, const struct cluster_settings *settings, struct error *err);

// Returns ERR_INVALID if the VIP came too early.
NODISCARD int replay_check_vip(const struct store *s, const struct vip_config *vip, struct error *err);

// Returns true if the VIP has a field that the muxes and agents of the first schema did not know. The first raises
// evaluated only such VIPs again.
bool replay_vip_concerns_nodes(const struct vip_config *vip);
