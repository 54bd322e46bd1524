// A private network namespace for a test program, so that the machine's interfaces are untouched.
#pragma once

#include <stdbool.h>

#include "tests/support/skip.h"

// Moves the process into a new network namespace with a new /sys. False, and it says why, without the privilege to: then the program ends with
// SKIPPED_EXIT.
bool netns_enter(void);

// Runs a shell command; aborts the test program when it fails.
void netns_run(const char *format, ...) __attribute__((format(printf, 1, 2)));

// Turns IPv6 off on new interfaces. Otherwise the kernel sends solicitations and multicast reports there, at random times.
void netns_silence(void);

// Until the carrier has reached an interface's queueing discipline, the kernel drops what is sent there.
void netns_wait_carrier(const char *interface);

// A raw socket on an interface, non-blocking.
int netns_raw_socket(const char *interface);
