// Passive health, the control thread's part: services that have failed their clients (refusers.h, traffic/evidence.h) are unhealthy for EJECTION_US.
//
//   worker --ejections_add--> unhealthy --EJECTION_US--> healthy;  each change --ejections_collect--> HealthReport
//
// Nothing but new clients can show that such a service is back, so it gets them again after that time. These results follow the prober's whole
// report, which makes a leader forget them. Pure, time is given. At most EJECTIONS_MAX at a time: further services stay in use.
#pragma once

#include "common/base/mono.h"
#include "common/model/dip_traffic.h"
#include "common/model/objects/health.h"
#include "common/model/objects/store.h"

#define EJECTION_US 30000000u
#define EJECTIONS_MAX 1024u

struct ejection {
	struct probe_result result;
	struct mono_time until;
	bool is_told; // the leader knows that it is unhealthy
};

struct ejections {
	bool may_tell; // the leader has the whole report
	uint32_t n;
	uint32_t capacity;
	struct ejection *items;
};

void ejections_fini(struct ejections *e);

// `service` names DIP, endpoint and cause. False: it is ejected already, or there is no room.
bool ejections_add(struct ejections *e, const struct probe_result *service, struct mono_time now);

// The same of a TCP endpoint, if the failure is the VM's and reaches its eject_after.
bool ejections_add_failing(struct ejections *e, const struct store *store, const struct traffic_failure *f,
                           struct mono_time now);

// The leader knows of none: it has just got the whole report (may_tell), or is still to get it.
void ejections_forget(struct ejections *e, bool may_tell);

// Appends what the leader does not know yet, which it knows then. What finds no memory is due at the next call.
void ejections_collect(struct ejections *e, struct mono_time now, struct health_report *report);
