#include "manager/api/base/operation.h"

static const struct operation operations[] = { { 0 } };

const struct api_area events_area = { .title = "Events", .operations = operations };
