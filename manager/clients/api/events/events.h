// The filters of events.list, for a caller that serves several readers from one list.
#pragma once

#include <jansson.h>
#include <stdbool.h>

// Does an item of the list pass the arguments `vip` and `object`?
bool events_match(const json_t *event, const json_t *args);
