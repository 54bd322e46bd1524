// Finds the VIP that a person's text means, which may also be TENANT/NAME.
//
// A VIP's own name may have slashes, so "shop/api" has two readings. The literal one comes first, and stays in force
// for some days after its VIP has gone. Otherwise the second run of a clean-up would delete "api" of the tenant shop.
// The HTTP API knows only the literal reading (vip_find.h), because programs rely on its 404.
#pragma once

#include "common/model/qualified_name.h"
#include "manager/clients/api/names/vip_find.h"

// Resolves the text to a VIP's address like vip_find_addr, but also accepts TENANT/NAME. If both readings find a VIP,
// appends a sentence to `notes` that says which one was taken.
NODISCARD int vip_lookup(struct api_call *call, const char *text, struct ip_addr *ret_addr, json_t *notes);

// Appends a sentence to `notes` that says how the name of a new VIP of `tenant` was read, if that name begins with a
// tenant's name and a slash. This is only advice, so a query that fails gives no note. Leaves `call` alone.
void vip_lookup_note_literal(const struct api_call *call, const char *name, const char *tenant, json_t *notes);

// Splits a new VIP's name into TENANT/NAME if it can be read that way. For that, the tenant must exist, and no VIP may
// have or recently have had the literal name. Otherwise *ret_name gets the whole text and no tenant.
// May replace call->state.
NODISCARD int vip_lookup_split_new(struct api_call *call, const char *text, struct qualified_name *ret_name);
