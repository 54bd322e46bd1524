// The filters of events.list, for a caller that serves several readers from one list.
#pragma once

#include <jansson.h>

// Returns true if an item of events.list passes the filters in the arguments `vip` and `object`.
bool events_match(const json_t *event, const json_t *args);
