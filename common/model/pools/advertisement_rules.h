// What makes advertisements valid. Pure.
#pragma once

#include "common/model/advertisement.h"

// Checks a pool's advertisements, and sorts their lists. Fails with ERR_INVALID or ERR_LIMIT, and a message that begins
// with the field.
NODISCARD int advertisements_validate(struct advertisement *all, uint32_t n, struct error *err);
