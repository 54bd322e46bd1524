// The one table that says which schema (schema.h) a change needs. common/model/objects/feature.c recognises the
// features in a change, and docs/reference/compatibility.md has the table as it is printed from these rows.
//
//   X(ID, schema, node schema, gate, name for people, refusal)
//
// It has the features that the previous release lacks. Muxes and agents must know the node schema; 0: the feature
// concerns the managers alone. The leader refuses a change with the first row that it violates, and the refusal
// continues with "; upgrade them, and then run ...". A refusal that `apply` makes belongs to the replay instead.
#pragma once

#include "common/model/schema.h"

enum feature_gate {
	FEATURE_RAISES, // a client raises the schema together with the change
	FEATURE_RAISES_ADMITS, // likewise, but nodes of the previous release that connect afterwards are admitted
	FEATURE_WAITS, // it is refused until the schema is high enough; the code that implements it asks the row
};

// clang-format off
#define FEATURES(X) \
	X(CLOSED_VMS, SCHEMA_CLOSED_VMS, SCHEMA_CLOSED_VMS, RAISES, "closed VMs and `vm.open`", \
	  "firewall: all programs must support closed VMs and the open ports of floating IPs") \
	X(GRACEFUL_RESTART, SCHEMA_EXPLICIT, SCHEMA_EXPLICIT, RAISES, "`hosts.graceful_restart`", \
	  "hosts.graceful_restart: all programs must support it") \
	X(OPERATOR_RULES, SCHEMA_EXPLICIT, SCHEMA_EXPLICIT, RAISES, \
	  "`walls.blocked`, its exemptions, and `walls.other_addresses=closed`", \
	  "walls: all programs must support blocked services and the nodes' other addresses") \
	X(OTHER_ADDRESSES, SCHEMA_EXPLICIT, 0, RAISES, "`walls.other_addresses`", \
	  "walls.other_addresses: all managers must support it") \
	X(CONNECTION_RULES, SCHEMA_EXPLICIT, SCHEMA_EXPLICIT, RAISES, \
	  "`affinity_timeout_s`, `max_connections`, `max_client_connections` and `after_drain`", \
	  "endpoints: all programs must support affinity timeouts, connection limits and `after_drain`") \
	X(VM_LISTS, SCHEMA_VM_LISTS, 0, RAISES, "`vm sync` without `adopt`, and plain VMs that name no address", \
	  "vm: all managers must support the ids of VMs, and plain VMs that name no address") \
	X(HOST_TENANTS, SCHEMA_VM_LISTS, 0, RAISES, "`hosts.tenants`", "hosts.tenants: all managers must support it") \
	X(CONNECTION_LOG, SCHEMA_EXPLICIT, SCHEMA_EXPLICIT, RAISES, "`connection_log`", \
	  "connection_log: all programs must support it") \
	X(PRIORITIES, SCHEMA_EXPLICIT, SCHEMA_EXPLICIT, RAISES, \
	  "a third `priority`, `failback`, a backend's own `probe`, and an address at several ports", \
	  "endpoints: all programs must support priorities, the probes of single backends, and an address at several ports")

#define FEATURE_ID(id, ...) FEATURE_##id,
enum feature {
	FEATURE_NONE,
	FEATURES(FEATURE_ID)
	N_FEATURES,
	FEATURE_IGNORABLE, // only in the row of a field: the previous release may ignore it
};
// clang-format on

struct feature_row {
	uint32_t schema;
	uint32_t node_schema;
	enum feature_gate gate;
	const char *name;
	const char *refusal;
};
