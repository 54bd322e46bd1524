#include "manager/api/base/operation.h"

static const struct operation operations[] = { { 0 } };

const struct api_area addresses_area = { .title = "Addresses", .operations = operations };
