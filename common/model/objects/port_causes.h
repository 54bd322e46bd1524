// The causes of a closed port that say that no VM is behind it. Managers compare them, also with those of released agents, so they never change.
#pragma once

#include <stdbool.h>
#include <string.h>

#define PORT_NO_INTERFACE "interface missing"
#define PORT_NO_CARRIER "interface without carrier: no VM has opened it, or its other end is down"
#define PORT_NO_SOCKET "no socket at that path: the VM does not run"
#define PORT_NO_LISTENER "nobody listens on the socket"

static inline bool port_cause_is_no_vm(const char *cause)
{
	return strcmp(cause, PORT_NO_INTERFACE) == 0 || strcmp(cause, PORT_NO_CARRIER) == 0 ||
	       strcmp(cause, PORT_NO_SOCKET) == 0 || strcmp(cause, PORT_NO_LISTENER) == 0;
}
