// Runs the leader's judge of traffic (manager/core/health/traffic_judge.h), and answers requests for its findings.
#pragma once

#include "manager/io/service.h"

void traffic_service_answer(struct peer *p, struct message *request);

void traffic_service_on_health(struct node *node, const struct health_report *report);
void traffic_service_on_sample(struct node *node, struct message *m);

extern const struct service traffic_service_hooks;
