// Carries kube_sync's commands and lookups to the managers.
//
// The managers check no owner when they delete or rename a VIP. So such a command first reads its VIPs, and is then sent on the condition
// that the configuration has not changed since. That also stops a former leader's late command. Any tenant's change breaks that condition.
// The second attempt therefore depends only on the versions of its own VIPs, which cost a request each.
#pragma once

#include "manager/clients/kubernetes/controller/paged_query.h"

struct requester {
	struct kube_context *context;
	const struct kube_sync_request *request; // NULL: none is running
	struct paged_query query;
	struct change_list found;
	uint32_t n_guarded;
	struct ip_addr *guarded; // the VIPs that the command deletes or takes over
	struct vip_expect_list expects; // their versions, for the second attempt
	uint64_t log_debt_ms;
};

// Starts kube_sync's next command or lookup, unless one is running. The requester holds no memory between requests.
void requester_step(struct requester *r);
