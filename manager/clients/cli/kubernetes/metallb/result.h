// The chart's values that match MetalLB's objects.
#pragma once

#include <jansson.h>

struct metallb_values {
	json_t *values;
	json_t *notes; // sentences about whatever has no equivalent, or needs a further step
	bool is_incomplete; // an address or a session will not work with these values alone
};
