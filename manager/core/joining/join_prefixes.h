// The prefixes that a joining host asks for. The token or the host's earlier grant must cover them, and no other host
// may have them. They then become part of its grant.
#pragma once

#include "common/model/objects/store.h"

// Checks the prefixes that a joining host asks for, and appends its extended grant, unless the grant covers them
// already. It returns ERR_NO_MEMORY without setting a message in *err.
NODISCARD int join_prefixes_grant(const struct store *s, const struct token *token, const struct join *j,
                                  struct change_list *changes, struct error *err);
