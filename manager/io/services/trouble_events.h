// Events about the troubles that nodes report.
#pragma once

#include "manager/io/service.h"

extern const struct service trouble_events_hooks;
