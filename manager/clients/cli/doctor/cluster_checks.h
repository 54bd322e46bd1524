// The checks of `anantactl doctor`: the findings of `anantactl status`, by what they are about, and with repairs. Pure.
#pragma once

#include "manager/clients/cli/doctor/report.h"
#include "manager/clients/api/status/findings.h"

void cluster_checks_run(const struct status_facts *facts, const struct findings *findings, struct report *r);
