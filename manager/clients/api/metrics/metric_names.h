// The metrics that anantactl itself makes, and how those are called that a program's counter becomes. docs/reference/metrics.md is printed from these rows
// and from the tables of counters.
// Pure functions of constant tables.
#pragma once

#include "common/model/counters/counter_info.h"

#define METRIC_NAME_BYTES 128

// What a metric is of. All but those of the cluster have a label that names it.
enum metric_subject { OF_CLUSTER, OF_MANAGER, OF_MUX, OF_HOST, OF_VIP, OF_DIP, OF_VM, OF_POOL, METRIC_SUBJECTS };

// X(id, subject, name, other label, help): gauges, unless the name ends in _total. The label "le" marks a histogram.
// clang-format off
// Muxes and hosts have the same ones, in the same order.
#define UPLINK_METRICS(X, NODE) \
	X(NODE##_UPLINK_UP, OF_##NODE, "uplink_up", "uplink", "1 if the uplink has a link. The labels driver and mode say how it is driven.") \
	X(NODE##_UPLINK_SPEED, OF_##NODE, "uplink_speed_bytes", "uplink", "The link's speed in bytes a second. Absent if it is unknown.") \
	X(NODE##_UPLINK_PROVED, OF_##NODE, "uplink_proved", "uplink", "1 if frames of the full MTU pass, and 0 if they are lost, by the label family. Absent while that is not proved.") \
	X(NODE##_NIC_MISSED, OF_##NODE, "nic_rx_missed_total", "uplink", "Frames that the NIC lost for want of buffers.") \
	X(NODE##_NIC_DROPPED, OF_##NODE, "nic_rx_dropped_total", "uplink", "Received frames that the interface's driver or the kernel dropped.") \
	X(NODE##_NIC_DAMAGED, OF_##NODE, "nic_rx_errors_total", "uplink", "Frames that the NIC found damaged or too long.") \
	X(NODE##_NIC_UNSENT, OF_##NODE, "nic_tx_errors_total", "uplink", "Frames that the NIC or its driver did not send.")

#define OWN_METRICS(X) \
	X(CLUSTER_UP, OF_CLUSTER, "up", nullptr, "1 if a leader answered. Otherwise only the managers' own metrics are present.") \
	X(CLUSTER_DIPS_OMITTED, OF_CLUSTER, "dips_omitted", nullptr, "Pairs of endpoint and backend that have no metrics, because they are beyond the limit.") \
	X(CLUSTER_VMS_OMITTED, OF_CLUSTER, "vms_omitted", nullptr, "VMs beyond the limit, without metrics.") \
	X(VM_PACKETS, OF_VM, "packets_total", "direction", "Packets of the VM or server, by zone: internet, site.") \
	X(VM_BYTES, OF_VM, "bytes_total", "direction", "Bytes of those IP packets. The counts outlast restarts.") \
	X(DIP_CONNECTIONS, OF_DIP, "connections_total", nullptr, "Connections or flows begun.") \
	X(DIP_OUTCOMES, OF_DIP, "outcomes_total", "outcome", "Connections that were completed, refused, unanswered, incomplete, denied or limited.") \
	X(DIP_SNAT_REFUSED, OF_DIP, "snat_refused_total", nullptr, "Outbound connections that found no port in any VIP of the DIP.") \
	X(DIP_OPEN, OF_DIP, "open_connections", nullptr, "Open connections or flows.") \
	X(DIP_LOAD, OF_DIP, "load", nullptr, "With balance: load, the open connections for each unit of the weight.") \
	X(DIP_PASSED, OF_DIP, "passed_total", nullptr, "With balance: load, new connections that went to another backend.") \
	X(DIP_TAKEN, OF_DIP, "taken_total", nullptr, "With balance: load, new connections that came from another backend.") \
	X(DIP_PACKETS, OF_DIP, "packets_total", "direction", "Packets to the DIP (in) and from it (out).") \
	X(DIP_BYTES, OF_DIP, "bytes_total", "direction", "Bytes of those IP packets.") \
	X(DIP_KERNEL_PACKETS, OF_DIP, "kernel_packets_total", nullptr, "Packets that the kernel carried, in and out.") \
	X(DIP_PUNTS, OF_DIP, "punts_total", nullptr, "Packets that the kernel left to the agent on a shared uplink.") \
	X(DIP_HANDSHAKE, OF_DIP, "handshake_seconds", "le", "Time from the first SYN to the client's ACK, or to a flow's first answer.") \
	X(VIP_FAILING, OF_VIP, "failing", "cause", "Endpoints whose clients fail for this cause. Absent while none do.") \
	X(MANAGER_UP, OF_MANAGER, "up", nullptr, "1 if the manager answers.") \
	X(MANAGER_LEADER, OF_MANAGER, "leader", nullptr, "1 if the manager is the leader.") \
	X(MANAGER_TERM, OF_MANAGER, "term", nullptr, "The manager's Raft term.") \
	X(MANAGER_APPLIED_INDEX, OF_MANAGER, "applied_index", nullptr, "Index of the last Raft entry that the manager applied.") \
	X(MANAGER_VERSION, OF_MANAGER, "version", nullptr, "Version of the manager's state.") \
	X(MUX_UP, OF_MUX, "up", nullptr, "1 if the node answers the leader.") \
	X(MUX_STATE, OF_MUX, "state", "state", "1 for the node's current state.") \
	X(MUX_LAG, OF_MUX, "lag", nullptr, "Configuration versions by which the node is behind.") \
	X(MUX_TROUBLE, OF_MUX, "trouble", "trouble", "Current troubles of this kind. docs/reference/events.md lists the kinds.") \
	X(MUX_BGP_UP, OF_MUX, "bgp_up", "router", "1 if the BGP session is established, and the mux answers.") \
	X(MUX_BFD_UP, OF_MUX, "bfd_up", "router", "1 if the BFD session with the router is up.") \
	UPLINK_METRICS(X, MUX) \
	X(HOST_UP, OF_HOST, "up", nullptr, "1 if the node answers the leader.") \
	X(HOST_STATE, OF_HOST, "state", "state", "1 for the host's current state. A drained or gone host is not ready.") \
	X(HOST_LAG, OF_HOST, "lag", nullptr, "Configuration versions by which the node is behind.") \
	X(HOST_TROUBLE, OF_HOST, "trouble", "trouble", "Current troubles of this kind. docs/reference/events.md lists the kinds.") \
	X(HOST_GROUP_IN, OF_HOST, "group_refused_in_total", "group", "Packets to members of the security group that none of their groups allowed.") \
	X(HOST_GROUP_OUT, OF_HOST, "group_refused_out_total", "group", "Packets from members of the security group that none of their groups allowed.") \
	UPLINK_METRICS(X, HOST) \
	X(POOL_SIZE, OF_POOL, "addresses", "family", "Addresses of the pool, counted up to 2^53.") \
	X(POOL_USED, OF_POOL, "used_addresses", "family", "Addresses that VIPs have.") \
	X(POOL_RESTING, OF_POOL, "resting_addresses", "family", "Freed addresses that only their last name can get.") \
	X(POOL_FREE, OF_POOL, "free_addresses", "family", "Addresses that a new name can get.") \
	X(VIP_INFO, OF_VIP, "info", "name", "Always 1. Join other series with it to get the VIP's `name` and `tenant`.") \
	X(VIP_ENDPOINTS_DOWN, OF_VIP, "endpoints_down", nullptr, "Endpoints without an eligible backend.") \
	X(VIP_BACKUPS_SERVING, OF_VIP, "backups_serving", nullptr, "Backups that get new connections.") \
	X(VIP_WITHDRAWN, OF_VIP, "withdrawn", nullptr, "1 while muxes withdraw the VIP because all its backends are down. Only VIPs that ask for this have a sample.") \
	X(VIP_AWAY, OF_VIP, "away", "how", "1 while the VIP is withdrawn (black-holed) or diverted. Other VIPs have no sample.") \
	X(VIP_SNAT_PORTS, OF_VIP, "snat_ports", nullptr, "Ports that can be leased to DIPs.") \
	X(VIP_SNAT_LEASED_PORTS, OF_VIP, "snat_leased_ports", nullptr, "Ports that are leased to DIPs.") \
	X(VIP_SNAT_QUARANTINED_PORTS, OF_VIP, "snat_quarantined_ports", nullptr, "Ports in quarantine after a lease.")
// clang-format on

enum own_metric {
#define X(id, ...) METRIC_##id,
	OWN_METRICS(X)
#undef X
		OWN_METRICS_COUNT
};

struct own_metric_info {
	enum metric_subject subject;
	const char *name; // "up"
	const char *label; // beside that of the subject; NULL: none
	const char *help;
};

extern const struct own_metric_info own_metrics[OWN_METRICS_COUNT];

// Returns the name of the label that identifies the subject, such as "mux", or NULL for OF_CLUSTER.
const char *metric_subject_label(enum metric_subject subject);

// Writes a metric's full name, such as "ananta_mux_up", to `buf`, which has METRIC_NAME_BYTES. Returns buf.
const char *metric_format_own(enum own_metric metric, char *buf);

// Writes the name of a counter's metric to `buf`, which has METRIC_NAME_BYTES: rx_packets becomes
// "ananta_mux_rx_packets_total". `info` is NULL if this version does not know the counter, which then counts as a sum.
// Returns the factor by which to multiply the counter's values, because Prometheus measures time in seconds.
double metric_format_counter(enum metric_subject subject, const char *name, const struct counter_info *info, char *buf);
