// Refuses the connections that their endpoint's limits have no room for (conntrack/limits.h).
// Threads: the worker.
#pragma once

#include "hostagent/core/path/packet/decision.h"

// Turns a SYN that would open a flow beyond a limit into a RST for its client. Returns true if it has done so.
bool commit_refuse_syn(struct agent *a, const struct packet *p, struct decision *d);

// Drops a client's packet that would complete a handshake beyond a limit, and aborts the connection
// (conntrack/failover.h) before the backend can accept it. Returns true if it has done so.
bool commit_refuse_ack(struct agent *a, const struct packet *p, struct decision *d, struct flow_entry *flow);
