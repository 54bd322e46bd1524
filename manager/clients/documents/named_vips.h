// The addresses of documents that give only a name. The managers choose them, and a client looks them up before and after its command.
#pragma once

#include "manager/clients/documents/config_files.h"
#include "manager/clients/rpc/client.h"

// Gives each document with `asks_pool` the address that its name has now, or makes the document unplaced. Also updates
// the keys of unplaced VIPs in `changes`, which may be NULL.
// Returns ERR_INVALID if another document has that address.
NODISCARD int named_vips_resolve(struct client *c, struct config_set *set, struct change_list *changes,
                                 struct error *err);

// Finds the address of one VIP like named_vips_resolve, but leaves the VIP unchanged. *ret_addr is the VIP's own
// address, unless the VIP is unplaced and its name already has an address.
NODISCARD int named_vips_find(struct client *c, const struct vip_config *vip, struct ip_addr *ret_addr,
                              struct error *err);

// Returns ERR_LIMIT if a pool's usage shows too few free addresses for the changes. Call this after plan_apply, which
// sees only a part of the state.
NODISCARD int named_vips_check_room(const struct store *state, const struct change_list *changes, uint64_t now_ms,
                                    struct error *err);

// Gives a document the pool of the existing VIP, if it has that VIP's name and address but no pool. Then appends a
// sentence about this to `warnings`, which may be NULL.
void named_vips_keep_pool(const struct store *state, struct vip_config *vip, json_t *warnings);
