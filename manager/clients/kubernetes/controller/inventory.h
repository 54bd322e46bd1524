// Reads what the managers hold for this cluster. Tenants cannot subscribe, so it polls, in rounds:
//
//   grant --> pools --> network --> the tenant's DIPs --> those in the grant's prefixes --> the owner's VIPs
//
// A whole round is a list for kube_sync. Between those, a round each second reads the grant, and goes on only if the state's version has
// changed. It reads DIPs only while one may be missing, and no VIPs.
#pragma once

#include "manager/clients/kubernetes/controller/paged_query.h"

enum inventory_stage {
	INVENTORY_IDLE,
	INVENTORY_GRANT,
	INVENTORY_POOLS,
	INVENTORY_NETWORK,
	INVENTORY_OWN_DIPS,
	INVENTORY_GRANTED_DIPS,
	INVENTORY_VIPS,
	INVENTORY_END
};

struct inventory {
	struct kube_context *context;
	struct paged_query query;
	uint32_t schema; // of the site
	enum inventory_stage stage;
	bool is_whole; // the present round
	bool reads_dips;
	bool is_up; // the last round succeeded
	struct error failure; // why the managers are unusable; code 0: they are not known to be
	uint32_t n_unknown_nodes; // when the last round began
	uint64_t version; // at the round's beginning
	uint64_t pools_version; // of what kube_sync has
	uint64_t dips_version;
	struct mono_time ended; // the last round
	struct mono_time relist; // when an extra whole round is due; 0: never
	struct change_list grants;
	struct change_list pools;
	struct ip_addr network_id;
	struct change_list networks; // the nodes' network, if the configuration names one
	uint32_t n_dips;
	uint32_t dips_capacity;
	struct kube_dip *dips;
	uint64_t log_debt_ms;
};

// Begins a polling round if one is due. Returns the time of the next round, or UINT64_MAX while one is running. The
// inventory holds no memory between rounds.
struct mono_time inventory_step(struct inventory *v);
