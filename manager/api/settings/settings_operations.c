#include "manager/api/base/operation.h"

static const struct operation operations[] = { { 0 } };

const struct api_area settings_area = { .title = "Settings", .operations = operations };
