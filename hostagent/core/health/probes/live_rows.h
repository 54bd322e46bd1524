// The agent's live report (common/model/objects/live_report.h). Pure.
#pragma once

#include "common/model/objects/live_report.h"
#include "hostagent/core/health/probes/port_watch.h"
#include "hostagent/core/health/probes/probes.h"

// Builds the live report from the states of the probes and the VM ports. The caller owns its rows. If out of memory,
// the report is marked as not known.
void agent_live_report(const struct probes *probes, const struct port_watch *ports, struct live_report *ret_report);
