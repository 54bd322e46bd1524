// The checks of `anantactl doctor --local` that ask other programs: the managers, and the machine's own agent.
#pragma once

#include "manager/clients/cli/doctor/local_checks.h"

// Does each answer, over TLS, by the program's own certificate? And how far is the machine's clock from theirs?
void check_managers(struct machine *m, struct report *r);

// Do the other managers take connections for Raft?
void check_raft_ports(struct machine *m, struct report *r);

// What the agent says of itself and its VMs, by its local socket.
void check_agent(struct machine *m, struct report *r);
