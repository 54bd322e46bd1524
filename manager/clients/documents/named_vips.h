// The addresses of documents that give only a name. The managers choose them, and a client looks them up before and after its command.
#pragma once

#include "manager/clients/documents/config_files.h"
#include "manager/clients/rpc/client.h"

// Gives each document with `asks_pool` the address that its name has now, or makes it unplaced. The keys of unplaced VIPs in `changes`,
// which may be NULL, follow. ERR_INVALID: another document has that address. ERR_VERSION: the leader would store names, owners or
// labels without effect.
NODISCARD int named_vips_resolve(struct client *c, struct config_set *set, struct change_list *changes,
                                 struct error *err);

// The same for one VIP, which stays as it is. *ret_addr is its own address, unless it is unplaced and its name has one.
NODISCARD int named_vips_find(struct client *c, const struct vip_config *vip, struct ip_addr *ret_addr,
                              struct error *err);

// After plan_apply, which sees only a part of the state. ERR_LIMIT: the usage of a pool has too few free addresses for the changes.
NODISCARD int named_vips_check_room(const struct store *state, const struct change_list *changes, uint64_t now_ms,
                                    struct error *err);

// A document that gives the name and address of an existing VIP, but no pool, gets that VIP's pool.
// A sentence in `warnings`, which may be NULL, says so.
void named_vips_keep_pool(const struct store *state, struct vip_config *vip, json_t *warnings);
