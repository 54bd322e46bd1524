// The checks of `anantactl doctor --local` on this machine's place in the network. A missing address sets `is_cut_off`, so that later checks blame nobody else.
#pragma once

#include "manager/clients/cli/doctor/local_checks.h"

// Is the tap of a running mux or agent up, with the node's addresses?
void check_addresses(struct machine *m, struct report *r);

// Do its gateways answer ARP or Neighbor Discovery? Each gets one empty datagram at its discard port, which makes the kernel ask.
void check_gateways(struct machine *m, struct report *r);

// Does this machine have the manager's addresses?
void check_listening(struct machine *m, struct report *r);
