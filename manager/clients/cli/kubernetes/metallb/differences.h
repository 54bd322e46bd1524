// Compares a site with the values that match MetalLB (values.h). Pure.
#pragma once

#include <jansson.h>

#include "manager/clients/rpc/client.h"

// A new list of sentences. `site` has the pools and the settings.
json_t *metallb_find_differences(const json_t *values, const struct store *site, const struct node_list *muxes);

// A new sentence if MetalLB announces the Service's address by a method that the site does not use for it, or NULL.
json_t *metallb_find_lost_method(const json_t *values, const struct store *site, const struct vip_config *vip,
                                 const json_t *service);
