#include "manager/api/base/operation.h"

static const struct operation operations[] = { { 0 } };

const struct api_area audit_area = { .title = "Audit", .operations = operations };
