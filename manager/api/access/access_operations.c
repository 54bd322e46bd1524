#include "manager/api/base/operation.h"

static const struct operation operations[] = { { 0 } };

const struct api_area access_area = { .title = "Access", .operations = operations };
