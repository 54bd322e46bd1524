// anantactl 0.1.0 reads only the first 96 counters of a manager, and 0.2.0 the first 128.
#pragma once

#include "common/wire/message.h"

// Sorts the counters by the release that brought them, so that each anantactl finds all that it knows.
void counter_order_by_release(struct cluster_reply *reply);
