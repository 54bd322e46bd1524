#include "manager/api/base/operation.h"

static const struct operation operations[] = { { 0 } };

const struct api_area vips_area = { .title = "Vips", .operations = operations };
