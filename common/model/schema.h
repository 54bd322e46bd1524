// Which versions of the replicated state and of the messages there are, so that programs of two versions can run side by side.
//
// A program knows the schemas up to SCHEMA_KNOWN. The cluster is at one of them, written in its state, and its managers write nothing
// that a later one has brought, whatever they know: so each of them can be replaced by the next version, and by the one before
// again. When all are new, an operator raises the cluster to what they know (`anantactl cluster finalize`); from then on
// managers of the version before end. A new cluster begins at what all of its managers know (manager/io/formation.h).
// Muxes and agents need not know more than the state holds (cluster_state_node_schema).
//
// Raise it when an older program would misunderstand the new one: a new kind of object or operation, or a command that has
// another effect. A field that older programs may ignore needs no new schema; objects keep it for those that know it (common/wire/pb_unknown.h).
#pragma once

#include <stdint.h>

// The counters by which a manager tells what it knows, and the leader what all muxes and agents that are connected know.
#define SCHEMA_COUNTER "schema_known"
#define SCHEMA_NODES_COUNTER "schema_known_by_nodes"

#define SCHEMA_FIRST 1 // of a state and of programs that do not say it
#define SCHEMA_AFFINITY 2 // generations may be by client (history.h)
#define SCHEMA_ATTACHED \
	3 // only attached DIPs are eligible, hosts that nobody reaches are marked (generations.h), endpoints may be without DIPs
#define SCHEMA_WALLS SCHEMA_ATTACHED // security groups, policies of DIPs, and the settings of walls
#define SCHEMA_SERVICES 4 // endpoints for more kinds of services

#define SCHEMA_TRUST SCHEMA_SERVICES // what each certificate owns, keys of nodes, revocations and the audit record
#define SCHEMA_ADDRESSES SCHEMA_SERVICES // VIPs of one VM, outside addresses of hosts, and DIPs that move
#define SCHEMA_MOVES SCHEMA_ADDRESSES // DIPs that move from host to host
#define SCHEMA_OWNERS 5 // addresses outlive the runs of their VMs, and rights end with their grounds
#define SCHEMA_SCALE 6 // higher limits, leases as runs, and histories that any number of changes fit into
#define SCHEMA_SERVERS 7 // walls.link_local, and site names in http probes
#define SCHEMA_SERVED 8 // the history of settings, and health as clients experience it
#define SCHEMA_SITES 9 // tokens, pools, servers that are their own DIP, and VIPs on a segment
#define SCHEMA_CLUSTERS 10 // tokens of tenants, and SNAT for DIPs that choose their VIP
#define SCHEMA_CALLERS 11 // access tokens and gateways
#define SCHEMA_EVENT_TEXTS 12 // plainer texts for the events of VIPs and endpoints, which are part of the state
#define SCHEMA_STAYS 13 // of 0.4.0: SNAT requests and blocks of outside addresses stay right when a VM moves
#define SCHEMA_SEAMS 14 // of 0.5.0: the behaviour of 0.3.0, policies of undefined domains, `serve`, and outliers
#define SCHEMA_EVENT_NAMES SCHEMA_SEAMS // the state does not take a name in an event's object for an address
#define SCHEMA_NAMES 15 // of 0.6.0: the behaviour of 0.4.0, and VMs that are rebuilt under their names
#define SCHEMA_RELEASES 16 // of 0.7.0: a site records its two releases, and may behave as any release did

#ifndef SCHEMA_KNOWN // tests build a manager of the next version
#define SCHEMA_KNOWN 16
#endif
