// Runs the leader's evaluation of traffic (manager/core/health/traffic_evaluator.h), and answers requests for its
// findings.
#pragma once

#include "manager/io/service.h"

// Answers a request for a page of findings, or for the counts of VIPs by health.
void traffic_service_answer(struct peer *p, struct message *request);

// Passes an agent's health report to the outlier detection (outliers_on_health).
void traffic_service_on_health(struct node *node, const struct health_report *report);
// Passes an agent's sample of a DIP to the outlier detection, and carries out the resulting actions.
void traffic_service_on_sample(struct node *node, struct message *m);

extern const struct service traffic_service_hooks;
