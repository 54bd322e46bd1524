// Addresses that are not load balanced: the VM of a VIP, and the outside addresses of hosts.
#pragma once

#include <jansson.h>

#include "common/model/lease.h"
#include "common/model/objects/store.h"
#include "common/wire/message.h"
#include "manager/clients/api/facts/dip_health.h"

// Describes why packets cannot reach the VIP's VM, such as "detached" or "host gone since ...". `buf` has
// DIP_HEALTH_TEXT_BYTES. Returns NULL if no problem is known.
const char *vm_address_trouble(const struct store *state, const struct vip_config *vip, char *buf);

// Returns the host, name and trouble of the VIP's VM, for `vip show`.
json_t *vm_address_make_status(const struct store *state, const struct vip_config *vip);

// Returns a host's outside addresses and the use of their port blocks, or JSON null if the host has no outside address.
json_t *outside_make(const struct host_census *census, const struct node_info *host);

// Appends the port blocks of outside addresses to `list`, as leases without a time. Returns ERR_NO_MEMORY if out of
// memory.
NODISCARD int outside_append_blocks(const struct store *state, struct lease_list *list);
