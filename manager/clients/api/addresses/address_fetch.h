// Queries about addresses, into call->state.
#pragma once

#include "manager/clients/api/base/operation.h"

// Fetches the attached or stopped address that the argument "dip" names, replacing call->state. Returns the address, or
// NULL with the reason in call->err.
const struct dip_info *address_fetch(struct api_call *call, const json_t *args, uint32_t with);

// Reports in call->err that this DIP is not attached. Returns ERR_NOT_FOUND.
int address_refuse_unknown(struct api_call *call, const struct ip_addr *dip);

// Adds to call->state the VIPs that use any of the DIPs in `holders.addrs`. `holders.limit` applies to each batch of
// QUERY_DIPS_MAX addresses, and *is_cut is set if the limit cuts a batch short.
NODISCARD int address_fetch_holders(struct api_call *call, struct query holders, bool *is_cut);

// Adds a warning to the result if the VM has gone to `host`, while the network still routes its DIP to a host that is
// gone. `before` is the DIP as call->state has it from a query WITH_HOST, or NULL for a new one.
void address_warn_of_route(struct api_call *call, const struct dip_info *before, const char *host, json_t *result);
