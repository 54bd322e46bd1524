// Addresses that are not load balanced: the VM of a VIP, and the outside addresses of hosts.
#pragma once

#include <jansson.h>

#include "common/model/lease.h"
#include "common/model/objects/store.h"
#include "common/wire/message.h"
#include "manager/clients/api/facts/dip_health.h"

// What keeps packets from the VIP's VM, into DIP_HEALTH_TEXT_BYTES: "detached", "host gone since ...". NULL: nothing is known.
const char *vm_address_trouble(const struct store *state, const struct vip_config *vip, char *buf);

// For `vip show`.
json_t *vm_address_make_status(const struct store *state, const struct vip_config *vip);

// Null for a host without an outside address.
json_t *outside_make(const struct host_census *census, const struct node_info *host);

// Appends the blocks of outside addresses, as leases without a time. ERR_NO_MEMORY.
NODISCARD int outside_append_blocks(const struct store *state, struct lease_list *list);
