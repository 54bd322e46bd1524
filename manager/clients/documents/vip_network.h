// The document of a VIP with "in" has private addresses, and the managers store DIPs. A document is read without a
// cluster, so its vip_config has the private addresses at first. These functions turn one form into the other.
#pragma once

#include <jansson.h>

#include "common/model/objects/store.h"

// The VIP's network in this store. NULL: the store lacks it, or the VIP has none.
const struct network *vip_network_lookup(const struct store *networks, const struct vip_config *vip);

// Replaces the private addresses by DIPs. `n` is the VIP's network, or NULL if it does not exist (ERR_NOT_FOUND).
// ERR_INVALID begins with the field. A VIP without "in" stays as it is.
NODISCARD int vip_network_to_dips(const struct network *n, struct vip_config *vip, struct error *err);

// Gives the same errors for a network that has no blocks yet, and changes nothing.
NODISCARD int vip_network_check(const struct network *n, const struct vip_config *vip, struct error *err);

// vip_json_make for a stored VIP. A DIP outside the blocks, as an old version may have one, is printed as it is.
json_t *vip_network_make_document(const struct network *n, const struct vip_config *vip);
