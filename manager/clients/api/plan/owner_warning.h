// A VIP that a Kubernetes controller owns follows its Service, so the controller undoes what others change.
#pragma once

#include <jansson.h>

#include "common/model/vip.h"

// Returns the warning for changing a Kubernetes-owned VIP from `old` to `new`, either of which may be NULL. Returns
// NULL if there is nothing to warn of.
json_t *owner_warning_make(const struct vip_config *old, const struct vip_config *new);
