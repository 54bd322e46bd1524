// Finds the VIP that a person's text means, which may also be TENANT/NAME.
//
// A VIP's own name may have slashes, so "shop/api" has two readings. The literal one comes first, and stays in force
// for some days after its VIP has gone. Otherwise the second run of a clean-up would delete "api" of the tenant shop.
// The HTTP API knows only the literal reading (vip_find.h), because programs rely on its 404.
#pragma once

#include "common/model/qualified_name.h"
#include "manager/clients/api/names/vip_find.h"

// Like vip_find_addr. If both readings find a VIP, a sentence that says which one was taken is appended to `notes`.
NODISCARD int vip_lookup(struct api_call *call, const char *text, struct ip_addr *ret_addr, json_t *notes);

// For a new VIP of `tenant`: if its name begins with a tenant's name and a slash, a sentence that says how the name was
// read is appended to `notes`. This is only advice, so a query that fails gives no note. It leaves `call` alone.
void vip_lookup_note_literal(const struct api_call *call, const char *name, const char *tenant, json_t *notes);

// Can a new VIP's name be read as TENANT/NAME? The tenant must exist, no VIP may have or recently have had the literal
// name, and the cluster must not keep an earlier release. If not, *ret_name gets the whole text and no tenant.
// It replaces call->state.
NODISCARD int vip_lookup_split_new(struct api_call *call, const char *text, struct qualified_name *ret_name);
