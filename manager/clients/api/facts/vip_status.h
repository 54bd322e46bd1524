// What is known of a VIP beyond its configuration: the DIPs that are drained, unhealthy or on a host that is gone, the endpoints
// that are left without others, and the generations that are kept.
#pragma once

#include <jansson.h>

#include "common/model/objects/store.h"

// {"drained":[{"dip":..,"since":..}], "unhealthy":[{"dip":..,"name":..,"protocol":..,"port":N,"since":..,"cause":..}],
//  "hosts_gone":[{"host":..,"dips":[..],"since":..,"cause":..}], "down":[{"name":..,"protocol":..,"port":N,"new_connections":..}],
//  "endpoints":[{"name":..,"protocol":..,"port":N,"oldest_goes":..,"generations":[{"since":..,"dips":[{"dip":..,"weight":N}]}]}]},
// the oldest generation first. An endpoint may also have "merged" and "moved", which list its merged owners without and
// with their buckets; for json_decref. NULL when there is nothing of any.
json_t *vip_status_make(const struct store *state, const struct vip_config *vip);

// The shapes [VipAway], and VipEndpoint with an empty list of DIPs.
json_t *vip_status_make_away(const struct store *state, const struct ip_addr *vip);
json_t *vip_status_sum_endpoint(const struct store *state, const struct vip_config *vip, const struct endpoint *e);

// The endpoints whose DIPs are all down.
uint32_t vip_status_count_down(const struct store *state, const struct vip_config *vip);

// Sets "backups_serving" and "backups_idle", each unless it is 0.
void vip_status_put_backups(json_t *object, uint32_t n_serving, uint32_t n_idle);

json_t *vip_status_make_probe(const struct probe *p);
