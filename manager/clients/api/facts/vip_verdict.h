// Does a VIP work for its clients? This is the one answer, for `status`, the lists, `vip show`, `vip create`, the
// console and the metrics. It combines the health of the DIPs (manager/core/state/vip_health.h), the muxes' reports
// about its route and its DIPs, and the leader's findings about real connections.
// Pure. Cost: a binary search for each mux that reports a fault.
#pragma once

#include <jansson.h>

#include "common/model/conditions/conditions.h"
#include "manager/clients/rpc/client.h"
#include "manager/core/state/addr_list.h"
#include "manager/core/state/vip_health.h"

// A VIP has the first state that fits.
enum vip_state {
	VIP_STATE_DOWN, // an endpoint has no DIP for new connections
	VIP_STATE_AWAY, // black-holed or diverted
	VIP_STATE_UNREACHABLE, // its packets reach no mux, or none of its DIPs
	VIP_STATE_FAILING, // some clients fail
	VIP_STATE_UNKNOWN, // there is no leader, and a node has not reported
	VIP_STATE_REDUCED, // it works with fewer DIPs
	VIP_STATE_HEALTHY,
	VIP_STATES
};

struct vip_facts { // all borrowed
	const struct store *troubled; // as for vip_health_among
	const struct traffic_findings *failing;
	const struct node_list *nodes; // brief statuses, with the muxes first. NULL: the muxes were not asked
	const struct live_view *live; // NULL while there is a leader. Otherwise `troubled` has all VIPs and their DIPs
};

struct vip_verdict {
	struct ip_addr vip;
	enum vip_state state;
	const struct fault_row *cause; // if it is unreachable or failing; else NULL
	const struct traffic_finding *traffic; // if that is the cause; else NULL
	const struct unreached_vip *unreached; // likewise
	const struct node_status *mux; // that has reported `unreached`
};

struct vip_verdict vip_verdict_of(const struct vip_facts *facts, const struct vip_config *vip);

// Returns the verdict on a VIP whose document the caller may lack.
struct vip_verdict vip_verdict_of_addr(const struct vip_facts *facts, const struct ip_addr *vip);

// Returns the verdict on the VIP's route alone, which is either unreachable or healthy.
struct vip_verdict vip_verdict_of_route(const struct vip_facts *facts, const struct ip_addr *vip);

// Returns true if no mux is in service, so that even the VIPs that nobody names are unreachable.
bool vip_verdict_lacks_muxes(const struct vip_facts *facts);

// Returns true if the cause comes from the muxes' statuses, so that the leader does not know of it.
static inline bool vip_verdict_is_by_muxes(const struct vip_verdict *v)
{
	return v->cause != nullptr && v->traffic == nullptr;
}

// Makes *vips a set, after adding the VIPs that the findings or the muxes name as faulty. Sets *ret_has_more if the
// muxes report a whole range, whose other VIPs only a list of all can show. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int vip_verdict_list_suspects(const struct vip_facts *facts, struct addr_list *vips, bool *ret_has_more);

// Returns the state's word, such as "unreachable".
const char *vip_state_name(enum vip_state state);

#define VIP_VERDICT_TEXT_BYTES 384

// Describes the verdict's cause, which must not be NULL. Returns buf.
const char *vip_verdict_explain(const struct vip_facts *facts, const struct vip_verdict *v,
                                char buf[VIP_VERDICT_TEXT_BYTES]);

// Returns the repair for the verdict's cause, which must not be NULL. It may use buf.
const char *vip_verdict_advise(const struct vip_facts *facts, const struct vip_verdict *v,
                               char buf[VIP_VERDICT_TEXT_BYTES]);

// Summarises the verdict like vip_health_format, but with its cause if it has one. Returns buf.
const char *vip_verdict_format(const struct vip_verdict *v, const struct vip_health *h,
                               char buf[VIP_HEALTH_TEXT_BYTES]);

// Returns the shape VipCondition.
json_t *vip_verdict_make_json(const struct vip_facts *facts, const struct vip_verdict *v);
