// The checks of `anantactl doctor --local` on this machine's place in the network. A missing address sets `is_cut_off`, so that later checks blame nobody else.
#pragma once

#include "manager/clients/cli/doctor/local_checks.h"

// Checks that the tap (or shared uplink) of a running mux or agent is up and has the node's addresses.
void check_addresses(struct machine *m, struct report *r);

// Checks that the node's gateways answer ARP or Neighbor Discovery. Each gets one empty datagram at its discard port,
// which makes the kernel resolve its address.
void check_gateways(struct machine *m, struct report *r);

// Checks that this machine has the manager's API and Raft addresses.
void check_listening(struct machine *m, struct report *r);
