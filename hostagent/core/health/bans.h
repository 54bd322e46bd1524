// Is a failure the DIP's, or does its firewall only ban a few clients? The packets are the same in both cases.
//
// It counts as a ban while the DIP has another recent client that has not failed. That client's next attempt settles
// the matter. The agent neither reports a ban nor ejects for it. Pure.
#pragma once

#include "common/model/objects/store.h"
#include "common/model/routes/takeover.h"
#include "hostagent/core/health/evidence.h"

#define BANS_RECENT_S 300u // for a service that is known to run,
#define BANS_RECENT_UNKNOWN_S 30u // and for one that may have ended

enum service_port {
	SERVICE_PORT_UNKNOWN, // in a VM
	SERVICE_PORT_OPEN, // or a probe will find that it is not
	SERVICE_PORT_CLOSED, // the server has no such socket. A container behind DNAT may still have one
};

// Returns whether the service's port at its DIP is open, closed or unknown. `listeners` are those of this machine, or
// NULL if they are unknown.
enum service_port service_port_of(const struct store *store, const struct listeners *listeners,
                                  const struct traffic_key *key);

// Returns true if a ban of a few clients can explain the failure.
bool bans_explain(const struct dip_failure *f, enum service_port port);
