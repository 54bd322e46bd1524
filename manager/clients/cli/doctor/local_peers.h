// The checks of `anantactl doctor --local` that ask other programs: the managers, and the machine's own agent.
#pragma once

#include "manager/clients/cli/doctor/local_checks.h"

// Checks that each manager answers over TLS to the program's own certificate, and compares this machine's clock with
// theirs.
void check_managers(struct machine *m, struct report *r);

// Checks that the other managers accept connections on their Raft ports.
void check_raft_ports(struct machine *m, struct report *r);

// Queries the agent through its local socket, and reports the agent's own faults and those of its VMs' ports.
void check_agent(struct machine *m, struct report *r);
