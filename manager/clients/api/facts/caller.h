// For operations that report a failed request as a part of their result.
#pragma once

#include "manager/clients/api/base/operation.h"

static inline bool caller_has_token(const struct api_call *call)
{
	return call->managers->bearer.secret[0] != '\0';
}

// Returns true if the error is about the caller's token or its rate limit. Such an error is no sign of a fault in the
// cluster, so the operation itself fails.
static inline bool caller_is_refused(const struct api_call *call, const struct error *err)
{
	return caller_has_token(call) && (err->code == ERR_UNAUTHENTICATED || err->code == ERR_LIMIT);
}
