#include "manager/api/base/operation.h"

static const struct operation operations[] = { { 0 } };

const struct api_area status_area = { .title = "Status", .operations = operations };
