// Compares a site with the values that match MetalLB (values.h). Pure.
#pragma once

#include <jansson.h>

#include "manager/clients/rpc/client.h"

// Returns a new list of messages on how the site's pools and BGP sessions differ from the values. `site` must hold the
// pools and the settings.
json_t *metallb_find_differences(const json_t *values, const struct store *site, const struct node_list *muxes);

// Returns a new message if MetalLB announces the Service's address by a method that the site does not use for it.
// Otherwise it returns NULL.
json_t *metallb_find_lost_method(const json_t *values, const struct store *site, const struct vip_config *vip,
                                 const json_t *service);
