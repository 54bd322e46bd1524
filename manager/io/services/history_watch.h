// Drops generations when they expire.
#pragma once

#include "manager/io/service.h"

extern const struct service history_watch_hooks;
