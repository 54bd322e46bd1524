// Opens a check's connections from this machine, 50 a second, and closes each as soon as it has an outcome. TCP sends no data.
#pragma once

#include <stdatomic.h>

#include "manager/clients/cli/check/check.h"

#define DIALER_PACE_MS 20

struct dialer {
	struct check *check;
	int fds[CHECK_COUNT_MAX]; // -1: it has an outcome
	atomic_bool is_done;
};

// Finds the local address, and binds a socket for each connection. A connection whose socket fails gets the outcome
// CHECK_NOT_SENT. Nothing is sent yet.
void dialer_init(struct dialer *d, struct check *c);

// Opens the connections, and returns when each has an outcome. It may run on another thread. On a terminal it shows its
// progress.
void dialer_run(struct dialer *d);
