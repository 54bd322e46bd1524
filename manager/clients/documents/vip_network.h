// The document of a VIP with "in" has private addresses, and the managers store DIPs. A document is read without a
// cluster, so its vip_config has the private addresses at first. These functions turn one form into the other.
#pragma once

#include <jansson.h>

#include "common/model/objects/store.h"

// Returns the VIP's network, or NULL if the VIP has none or the store lacks it.
const struct network *vip_network_lookup(const struct store *networks, const struct vip_config *vip);

// Replaces the VIP's private addresses by DIPs. A VIP without "in" stays as it is. `n` is the VIP's network, or NULL if
// that does not exist, which gives ERR_NOT_FOUND. The text of an ERR_INVALID begins with the field.
NODISCARD int vip_network_to_dips(const struct network *n, struct vip_config *vip, struct error *err);

// Checks a VIP against a network that has no blocks yet. Fails like vip_network_to_dips, but changes nothing.
NODISCARD int vip_network_check(const struct network *n, const struct vip_config *vip, struct error *err);

// Returns a stored VIP's document like vip_json_make, but with the private addresses of network `n` in place of DIPs. A
// DIP outside the network's blocks, which an old version may have, is printed as it is.
json_t *vip_network_make_document(const struct network *n, const struct vip_config *vip);
