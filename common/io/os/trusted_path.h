// Finds out whether another user can change the file to which a path leads.
#pragma once

#include "common/base/error.h"

// Succeeds if only root and this process's user can change the directories and links on the way to a file. The path
// then keeps its meaning until one of them changes it. The caller judges the file itself, and can then use the path.
// Returns ERR_DENIED, and names the directory, if somebody else can. Returns ERR_IO if the path leads nowhere.
NODISCARD int trusted_path_check(const char *path, struct error *err);
