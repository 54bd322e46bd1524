#include "manager/api/base/operation.h"

static const struct operation operations[] = { { 0 } };

const struct api_area changes_area = { .title = "Changes", .operations = operations };
