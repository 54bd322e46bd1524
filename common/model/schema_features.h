// The one table that says which schema (schema.h) a change needs. common/model/objects/feature.c recognises the
// features in a change, and docs/reference/compatibility.md has the table as it is printed from these rows.
//
//   X(ID, schema, node schema, gate, name for people, refusal)
//
// Muxes and agents must know the node schema; 0: the feature concerns the managers alone. The leader refuses a change
// with the first row that it violates. A refusal continues with "; upgrade them, and then run ...", and is NULL if the
// check has a sentence of its own. Released rows are frozen, because replicas of all releases must refuse alike.
#pragma once

#include "common/model/schema.h"

enum feature_gate {
	FEATURE_RAISES, // a client raises the schema together with the change
	FEATURE_RAISES_ADMITS, // likewise, but older nodes that connect afterwards are admitted
	FEATURE_WAITS, // it is refused until the schema is high enough; the code that implements it asks the row
};

// clang-format off
#define FEATURES(X) \
	X(GRACEFUL_RESTART, SCHEMA_EXPLICIT, SCHEMA_EXPLICIT, RAISES, "`hosts.graceful_restart`", \
	  "hosts.graceful_restart: all programs must support it") \
	X(ALL_RELEASES, SCHEMA_RELEASES, 0, RAISES, \
	  "the values `0.1.0` and `0.5.0` to `0.7.0` of `compatibility.release`", \
	  "compatibility.release: all managers must support this value") \
	X(AGENT_PING, SCHEMA_RELEASES, 0, RAISES, "`health.agent_ping_ms`", \
	  "health.agent_ping_ms: all managers must support it") \
	X(EVENT_SUMMARIES, SCHEMA_RELEASES, 0, RAISES, "`health.event_summaries`", \
	  "health.event_summaries: all managers must support it") \
	X(ADDED_PREFIXES, SCHEMA_RELEASES, SCHEMA_RELEASES, RAISES_ADMITS, "`host prefix add`", \
	  "a host's further prefixes: all programs must support them") \
	X(LOCATORS, SCHEMA_RELEASES, SCHEMA_RELEASES, RAISES, "`networks.locators`", \
	  "networks.locators: all programs must support it") \
	X(ASSIGN_ADDRESS, SCHEMA_RELEASES, SCHEMA_RELEASES, RAISES, "the value `active` of `assign_address`", \
	  "assign_address: all programs must support this value") \
	X(BALANCE_LOAD, SCHEMA_RELEASES, SCHEMA_RELEASES, RAISES, "the value `load` of `balance`", \
	  "balance: all programs must support this value") \
	X(BACKUP, SCHEMA_RELEASES, SCHEMA_RELEASES, RAISES, "`backup` and `min_backends`", \
	  "backup: all programs must support it") \
	X(ALL_HISTORIES, SCHEMA_RELEASES, 0, WAITS, "the history of networks and pools", NULL) \
	X(RELEASE_0_4_0, SCHEMA_NAMES, 0, RAISES, "the value `0.4.0` of `compatibility.release`", \
	  "compatibility.release: all managers must support this value") \
	X(VM_DHCP, SCHEMA_NAMES, SCHEMA_NAMES, RAISES, "`vm.dhcp`", "vm.dhcp: all programs must support it") \
	X(DIRECT_SEGMENT, SCHEMA_NAMES, SCHEMA_NAMES, RAISES, "the value `segment` of `announce` beside `vm.direct`", \
	  "announce: all programs must support \"segment\" beside vm.direct") \
	X(DHCP_RENEWAL, SCHEMA_NAMES, SCHEMA_NAMES, RAISES, "`dhcp.renew_s`", \
	  "dhcp.renew_s: all programs must support it") \
	X(SPREAD, SCHEMA_NAMES, 0, RAISES, "`mux.spread`", "mux.spread: all managers must support it") \
	X(PREFER, SCHEMA_NAMES, SCHEMA_NAMES, RAISES, "`prefer`", "prefer: all programs must support it") \
	X(ADVERTISEMENTS, SCHEMA_NAMES, SCHEMA_NAMES, RAISES, "`announce` in a pool", \
	  "announce: all programs must support it in a pool") \
	X(SYNC_GROUP, SCHEMA_NAMES, SCHEMA_NAMES, RAISES, "`sync_group`", "sync_group: all programs must support it") \
	X(ON_FAILOVER, SCHEMA_NAMES, SCHEMA_NAMES, RAISES, "the value `close` of `on_failover`", \
	  "on_failover: all programs must support this value") \
	X(SELF_SOURCE, SCHEMA_NAMES, SCHEMA_NAMES, RAISES, "the value `vip` of `self_source`", \
	  "self_source: all programs must support this value") \
	X(HOLDER, SCHEMA_SEAMS, SCHEMA_SEAMS, RAISES, "the value `holder` of `serve`", \
	  "serve: all programs must support this value") \
	X(WIDE_ROUTES, SCHEMA_SEAMS, SCHEMA_SEAMS, RAISES, "routes that contain a subnet of their network", \
	  "routes: all programs must support prefixes that contain a subnet") \
	X(RESOLVERS, SCHEMA_SEAMS, SCHEMA_SEAMS, RAISES, "`networks.resolvers`", \
	  "networks.resolvers: all programs must support it") \
	X(RELEASE_0_3_0, SCHEMA_SEAMS, 0, RAISES, "the value `0.3.0` of `compatibility.release`", \
	  "compatibility.release: all managers must support this value") \
	X(NETWORKS, SCHEMA_STAYS, SCHEMA_STAYS, RAISES, "private networks", "networks: all programs must support them") \
	X(NETWORK_QUOTAS, SCHEMA_STAYS, 0, RAISES, "`max_networks` and `max_addresses` in a quota", \
	  "max_networks and max_addresses: all managers must support them") \
	X(SHARING, SCHEMA_STAYS, SCHEMA_STAYS, RAISES_ADMITS, "shared addresses", \
	  "shared addresses: all programs must support them") \
	X(RESERVED, SCHEMA_STAYS, SCHEMA_STAYS, RAISES, "`reserved`", "reserved: all programs must support it") \
	X(COMPATIBILITY, SCHEMA_STAYS, 0, RAISES, "`compatibility.release`", \
	  "compatibility.release: all managers must support it") \
	X(SNAT_AS_IS, SCHEMA_CLUSTERS, SCHEMA_CLUSTERS, RAISES, "`snat.as_is`", \
	  "snat.as_is: all programs must support it") \
	X(ENDPOINT_AS_IS, SCHEMA_SITES, SCHEMA_SITES, RAISES, "`as_is` in an endpoint", \
	  "as_is: all programs must support this value") \
	X(WITHDRAW, SCHEMA_SITES, SCHEMA_SITES, RAISES, "the value `withdraw` of `when_all_down`", \
	  "when_all_down: all programs must support this value") \
	X(AFFINITY, SCHEMA_AFFINITY, SCHEMA_AFFINITY, RAISES, "`affinity`", "affinity: all programs must support it") \
	X(PORT_RANGES, SCHEMA_SERVICES, SCHEMA_SERVICES, RAISES, "`ports` in an endpoint", \
	  "ports: all programs must support it") \
	X(SLOW_START, SCHEMA_SERVICES, SCHEMA_SERVICES, RAISES, "`slow_start_s`", \
	  "slow_start_s: all programs must support it") \
	X(PROBE_TYPES, SCHEMA_SERVICES, SCHEMA_SERVICES, RAISES, "probe types other than `tcp` and `http`", \
	  "probe.type: all programs must support it") \
	X(NO_DIPS, SCHEMA_ATTACHED, SCHEMA_ATTACHED, RAISES, "endpoints without DIPs", NULL) \
	X(VM, SCHEMA_ADDRESSES, SCHEMA_ADDRESSES, RAISES, "whole addresses of VMs", "vm: all programs must support it") \
	X(OUTSIDE, SCHEMA_ADDRESSES, SCHEMA_ADDRESSES, RAISES_ADMITS, "outside addresses of hosts", \
	  "outside: all programs must support it") \
	X(STARTS, SCHEMA_OWNERS, 0, RAISES, "starts and stops of VMs", "starts and stops: all managers must support them") \
	X(GATEWAYS, SCHEMA_CALLERS, 0, RAISES, "gateways", "access tokens and gateways: all managers must support them") \
	X(TENANT_TOKENS, SCHEMA_CLUSTERS, 0, RAISES, "tokens of tenants, and the verbs `limits` and `renew`", \
	  "tokens of tenants, and the verbs limits and renew: all managers must support them") \
	X(TOKENS, SCHEMA_SITES, 0, RAISES, "join tokens", "tokens: all managers must support them") \
	X(POOLS, SCHEMA_SITES, 0, RAISES, "pools, and names, owners and labels of VIPs", \
	  "pools, and names, owners and labels of VIPs: all managers must support them") \
	X(HOST_PREFIXES, SCHEMA_SCALE, 0, RAISES, "`hosts.prefixes`", "hosts.prefixes: all managers must support them") \
	X(SEGMENT, SCHEMA_SITES, SCHEMA_SITES, RAISES, "VIPs on a segment", \
	  "announce: all programs must support \"segment\"") \
	X(LINK_LOCAL, SCHEMA_SERVERS, SCHEMA_SERVERS, RAISES, "closing `walls.link_local`", \
	  "walls.link_local: all programs must support it") \
	X(EJECT_AFTER, SCHEMA_SERVED, 0, RAISES, "`eject_after`", "eject_after: all managers must support it") \
	X(HTTP_PROBE_NAME, SCHEMA_SERVERS, SCHEMA_SERVICES, RAISES, "`name` in an `http` probe", \
	  "probe.name: all managers must support it for type \"http\"") \
	X(MOVES, SCHEMA_MOVES, SCHEMA_MOVES, RAISES_ADMITS, "moves of VMs", "moves: all programs must support them") \
	X(WALLS, SCHEMA_WALLS, SCHEMA_WALLS, RAISES, "walls, tenants of DIPs and security groups", \
	  "walls, tenants of DIPs and security groups: all programs must support them") \
	X(PROTOCOL_NUMBERS, SCHEMA_OWNERS, SCHEMA_OWNERS, RAISES, "protocols by number", \
	  "protocol: all programs must support numbers") \
	X(TRUST, SCHEMA_TRUST, 0, RAISES, "security settings, grants, quotas and revocations", \
	  "security settings, grants, quotas and revocations: all managers must support them") \
	X(OWNERSHIP, SCHEMA_TRUST, SCHEMA_TRUST, RAISES_ADMITS, "enforced ownership", NULL) \
	X(NEW_PORTS, SCHEMA_ATTACHED, 0, WAITS, "vhost-user ports, and VMs without a known MAC", NULL) \
	X(MORE_DIPS, SCHEMA_ADDRESSES, 0, WAITS, "several DIPs of one family on an interface", NULL) \
	X(MAX_MB, SCHEMA_OWNERS, 0, WAITS, "`max_mb` in a quota", "max_mb: all managers must support it") \
	X(SCALE, SCHEMA_SCALE, SCHEMA_SCALE, WAITS, "more than 20,000 VIPs or 100,000 DIPs", NULL) \
	X(MORE_MUXES, SCHEMA_NAMES, SCHEMA_NAMES, WAITS, "more than 256 muxes", NULL) \
	X(MORE_HOSTS, SCHEMA_RELEASES, SCHEMA_RELEASES, WAITS, "more than 10,000 hosts or 500,000 DIPs", NULL) \
	X(HOST_DRAIN, SCHEMA_SERVED, 0, WAITS, "drained hosts", NULL) \
	X(SETTINGS_HISTORY, SCHEMA_SERVED, 0, WAITS, "the history of settings", NULL) \
	X(SHARED_UPLINK, SCHEMA_SITES, 0, WAITS, "shared uplinks", "uplink.shared: all managers must support it") \
	X(MANAGERS6, SCHEMA_SITES, 0, WAITS, "managers with IPv6 addresses", NULL) \
	X(CLUSTER_ADDRESSES, SCHEMA_STAYS, 0, WAITS, "reuse of resting addresses within a Kubernetes cluster", NULL) \
	X(READ_SETS, SCHEMA_STAYS, 0, WAITS, "pruning beside changes of other VIPs", NULL) \
	X(TOKEN_LIMITS, SCHEMA_STAYS, 0, WAITS, "read-only tokens, rotation of tokens, and join tokens over HTTP", \
	  "read-only tokens, rotation, and join tokens over HTTP: all managers must support them") \
	X(FREED_POLICIES, SCHEMA_SEAMS, 0, WAITS, "the tenant and groups of a libvirt domain that is defined again", NULL) \
	X(FORMER_OWNERS, SCHEMA_SEAMS, 0, WAITS, "the records of deleted VMs and freed blocks", NULL) \
	X(VM_IDENTITY, SCHEMA_NAMES, 0, WAITS, "the addresses of a VM that is rebuilt with new MACs", NULL) \
	X(FABRIC_JOINS, SCHEMA_NAMES, 0, WAITS, "joins with a dedicated NIC or with prefixes", \
	  "joins with --uplink or --prefixes: all managers must support them") \
	X(CERTIFICATE_CUTOFF, SCHEMA_SEAMS, 0, WAITS, "ending the certificates of a Kubernetes node that has left", NULL) \
	X(SIGN_ON, SCHEMA_STAYS, 0, WAITS, "sign-on", "all managers must support sign-on") \
	X(ACCESS_TOKENS, SCHEMA_CALLERS, 0, WAITS, "access tokens", \
	  "access tokens and gateways: all managers must support them")

#define FEATURE_ID(id, ...) FEATURE_##id,
enum feature {
	FEATURE_NONE,
	FEATURES(FEATURE_ID)
	N_FEATURES,
	FEATURE_IGNORABLE, // only in the row of a field: older programs may ignore it
};
// clang-format on

struct feature_row {
	uint32_t schema;
	uint32_t node_schema;
	enum feature_gate gate;
	const char *name;
	const char *refusal;
};
