// The findings about VIPs while there is no leader.
#include "common/base/scope.h"
#include "manager/clients/api/status/evaluate.h"
#include "manager/clients/rpc/live_view.h"

// Adds a finding unless the verdict is good. The verdict is about the endpoint `e`, or about the VIP itself if `e` is
// null.
static int report_verdict(const struct vip_config *vip, const struct endpoint *e, struct live_verdict verdict,
                          enum fault_type if_down, struct findings *f)
{
	char addr[IP_ADDR_TEXT_BYTES];
	char object[80];
	char command[96];
	text_format(command, sizeof command, "vip show %s", ip_addr_format(&vip->vip, addr));
	if (e != nullptr)
		text_format(object, sizeof object, "vip %s %s %u", addr, protocol_name(e->protocol), e->port);
	else
		text_format(object, sizeof object, "vip %s", addr);
	if (verdict.grade == LIVE_SERVED)
		return 0;
	if (verdict.grade == LIVE_UNKNOWN)
		return findings_add(f, FAULT_VIP_UNKNOWN, 0, object, command, "its state is unknown: %s", verdict.cause);
	const enum fault_type type = verdict.grade == LIVE_DOWN ? if_down : FAULT_DIPS_DOWN;
	return findings_advise(f, "start the service, or the server that is missing. Neither needs a leader",
	                       findings_add(f, type, 0, object, command, "%s", verdict.cause));
}

static int evaluate_vip(const struct status_facts *facts, const struct vip_config *vip, struct findings *f)
{
	const struct live_view *v = facts->live;
	if (live_view_address(v, facts->state, vip).grade != LIVE_SERVED)
		return report_verdict(vip, nullptr, live_view_vip(v, facts->state, vip), FAULT_VIP_UNANNOUNCED, f);
	TRY(report_verdict(vip, nullptr, live_view_vm(v, facts->state, vip), FAULT_VM_DOWN, f));
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		const struct endpoint *e = &vip->endpoints[i];
		TRY(report_verdict(vip, e, live_view_endpoint(v, facts->state, vip, e), FAULT_ENDPOINT_DOWN, f));
	}
	return 0;
}

int evaluate_live_vips(const struct status_facts *facts, struct findings *f)
{
	for (uint32_t i = 0; i < facts->state->vips.n; i++)
		TRY(evaluate_vip(facts, store_vip(facts->state, i), f));
	return 0;
}
