// Queries about addresses, into call->state.
#pragma once

#include "manager/clients/api/base/operation.h"

// Replaces the state by the address in the argument "dip", attached or stopped. NULL: call->err says why there is none.
const struct dip_info *address_fetch(struct api_call *call, const json_t *args, uint32_t with);

// ERR_NOT_FOUND.
int address_refuse_unknown(struct api_call *call, const struct ip_addr *dip);

// Adds the VIPs that hold any of `holders.addrs`. Its limit counts for each QUERY_DIPS_MAX of them; *is_cut is set if it is reached.
NODISCARD int address_fetch_holders(struct api_call *call, struct query holders, bool *is_cut);

// Adds a warning to the result if the VM has gone to `host`, while the network still routes its DIP to a host that is
// gone. `before` is the DIP as call->state has it from a query WITH_HOST, or NULL for a new one.
void address_warn_of_route(struct api_call *call, const struct dip_info *before, const char *host, json_t *result);
