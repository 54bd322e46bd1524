// The rows of events: X(NAME, word, KIND, object, meaning). The tables of docs/reference/events.md are printed from
// them. KIND tells common/model/event_object.h how to decode the object.
#pragma once

// clang-format off
// The state machine raises these while it applies a command.
#define STATE_EVENTS(X) \
	X(VIP_APPLIED, "vip-applied", ADDRESS, "VIP", "its sizes before and after, or its tenant if it is new") \
	X(VIP_DELETED, "vip-deleted", ADDRESS, "VIP", "its tenant and sizes") \
	X(TRANSACTION_APPLIED, "transaction-applied", NONE, "\"version 57\"", \
	  "how many objects a [large change](#summaries) has applied and deleted") \
	X(GROUP_APPLIED, "group-applied", QUALIFIED, "TENANT/NAME", \
	  "the security group's number of rules, before and after") \
	X(GROUP_DELETED, "group-deleted", QUALIFIED, "TENANT/NAME", "the number of rules that it had") \
	X(NETWORK_APPLIED, "network-applied", QUALIFIED, "TENANT/NAME", "the network's numbers of subnets and routes") \
	X(NETWORK_DELETED, "network-deleted", QUALIFIED, "TENANT/NAME", "the numbers of subnets and routes that it had") \
	X(POOL_APPLIED, "pool-applied", NONE, "the pool's name", "that it is new, or the fields that have changed") \
	X(POOL_DELETED, "pool-deleted", NONE, "the pool's name", "its number of ranges") \
	X(DIP_POLICY_SET, "dip-policy-set", ADDRESS, "DIP", "its tenant, number of groups, and limits") \
	X(DIP_ATTACHED, "dip-attached", ADDRESS, "DIP", \
	  "its VM, host and interface. A change to these counts as attaching") \
	X(DIP_DETACHED, "dip-detached", ADDRESS, "DIP", "its last VM and host") \
	X(DIP_STOPPED, "dip-stopped", ADDRESS, "DIP", "its VM [has stopped](../guides/owners.md)") \
	X(DIP_STARTED, "dip-started", ADDRESS, "DIP", "its VM has started") \
	X(DIP_DISOWNED, "dip-disowned", ADDRESS, "VIP", "this DIP has another owner") \
	X(DIP_DISOWNED_OVER, "dip-disowned-over", ADDRESS, "VIP", "the VIP may use this DIP again") \
	X(DIP_INCOMING, "dip-incoming", ADDRESS, "DIP", \
	  "a [move](../guides/moves.md) is prepared, to this host and interface") \
	X(DIP_MOVED, "dip-moved", ADDRESS, "DIP", "the new host and interface, and the old host") \
	X(DIP_MOVE_CALLED_OFF, "dip-move-called-off", ADDRESS, "DIP", "it stays on this host") \
	X(DIP_SHARED, "dip-shared", ADDRESS, "DIP", \
	  "it is a [shared address](../guides/shared-addresses.md) of this many VMs") \
	X(DIP_CLAIMED, "dip-claimed", ADDRESS, "DIP", "the VM that has the shared address now, and its host") \
	X(DIP_UNCLAIMED, "dip-unclaimed", ADDRESS, "DIP", "no VM has the shared address, which waits at this one") \
	X(DIP_DRAINED, "dip-drained", ADDRESS, "DIP", "for one VIP, or for all") \
	X(DIP_UNDRAINED, "dip-undrained", ADDRESS, "DIP", "its drain has ended, for one VIP or for all") \
	X(DIP_UNHEALTHY, "dip-unhealthy", ADDRESS, "DIP", \
	  "the endpoint and the failure: \"203.0.113.10 tcp 80: tcp 8080: connection refused\"") \
	X(DIP_HEALTHY, "dip-healthy", ADDRESS, "DIP", "the endpoint, and how long and why it was unhealthy") \
	X(PORT_CLOSED, "port-closed", ADDRESS, "DIP", "the [cause](../guides/vms.md#when-a-vm-gets-no-packets)") \
	X(PORT_OPEN, "port-open", ADDRESS, "DIP", "how long and why its port was closed") \
	X(ALL_DOWN, "all-down", ADDRESS, "endpoint, \"203.0.113.10 tcp 80\"", \
	  "[no backend is eligible](failures.md#no-eligible-dip). The cause counts them by reason, and says where new " \
	  "connections go") \
	X(ALL_DOWN_OVER, "all-down-over", ADDRESS, "endpoint", "the endpoint has left that state") \
	X(FAIL_STATIC_ENDPOINT, "fail-static-endpoint", ADDRESS, "endpoint", \
	  "the hosts of all its undrained backends are gone") \
	X(FAIL_STATIC_ENDPOINT_OVER, "fail-static-endpoint-over", ADDRESS, "endpoint", "the endpoint has left that state") \
	X(ALL_ABSENT, "all-absent", ADDRESS, "endpoint", \
	  "no backend is attached with an open port, as when a document precedes its VMs") \
	X(ALL_ABSENT_OVER, "all-absent-over", ADDRESS, "endpoint", "the endpoint has left that state") \
	X(BACKUPS_SERVE, "backups-serve", ADDRESS, "endpoint", \
	  "its [backups](../guides/endpoints.md#backups) get new connections") \
	X(BACKUPS_SERVE_OVER, "backups-serve-over", ADDRESS, "endpoint", "the endpoint has left that state") \
	X(HISTORY_AT_LIMIT, "history-at-limit", ADDRESS, "VIP", \
	  "its history has met a [bound](../internals/connection-survival.md#when-it-cannot), so changes may break " \
	  "connections. The cause names the remedy") \
	X(HOST_JOINED, "host-joined", NODE, "host", \
	  "it is new, or its address or outside address has changed") \
	X(MUX_JOINED, "mux-joined", NODE, "mux", "it is new, or its address or configuration has changed") \
	X(HOST_REMOVED, "host-removed", NODE, "host", "its last address") \
	X(MUX_REMOVED, "mux-removed", NODE, "mux", "its last address") \
	X(HOST_GONE, "host-gone", NODE, "host", \
	  "how long its agent has been disconnected, and whether muxes reach it. Or: the agent is connected, but no mux " \
	  "reaches it") \
	X(HOST_SILENT, "host-silent", NODE, "host", "it is [gone](failures.md#hosts-that-are-gone), and now silent") \
	X(HOST_DEAD, "host-dead", NODE, "host", "it is gone, and now dead") \
	X(HOST_REACHED, "host-reached", NODE, "host", "it is gone, but now reached") \
	X(HOST_DRAINED, "host-drained", NODE, "host", "its drain or evacuation begins") \
	X(HOST_UNDRAINED, "host-undrained", NODE, "host", "its drain or evacuation ends") \
	X(HOST_BACK, "host-back", NODE, "host", "how long it was gone") \
	X(EVENT_STORM, "event-storm", NONE, "`hosts`", "many hosts fail or return, so [summaries](#summaries) follow") \
	X(MUX_DRAINING, "mux-draining", NODE, "mux", "the operator") \
	X(MUX_UNDRAINED, "mux-undrained", NODE, "mux", "how long it was drained") \
	X(VIP_BLACKHOLED, "vip-blackholed", ADDRESS, "VIP", "the operator, or the muxes' reports") \
	X(VIP_DIVERTED, "vip-diverted", ADDRESS, "VIP", "the operator, or the muxes' reports") \
	X(VIP_WITHDRAWN, "vip-withdrawn", ADDRESS, "VIP", "[all its backends are down](failures.md#withdrawal)") \
	X(VIP_WITHDRAWN_OVER, "vip-withdrawn-over", ADDRESS, "VIP", "a backend is back") \
	X(VIP_RESTORED, "vip-restored", ADDRESS, "VIP", "how long it was withdrawn or diverted") \
	X(MANAGER_ADDED, "manager-added", NONE, "\"manager 4\"", "its addresses") \
	X(MANAGER_REMOVED, "manager-removed", NONE, "\"manager 4\"", "its addresses") \
	X(CLUSTER_RESTORED, "cluster-restored", NONE, "`cluster`", "the backup's version and number of VIPs") \
	X(KEYS_ROTATED, "keys-turned", NONE, "`cluster`", "the numbers of the new and the previous signing key") \
	X(ENTRY_PASSED_OVER, "entry-passed-over", ENTRY, "\"entry 214\"", \
	  "all managers skipped an [unreadable entry](../guides/recovery.md#unreadable-data) of this size") \
	X(NODES_RESET, "nodes-reset", NONE, "`cluster`", "who told nodes to drop the state of another site") \
	X(PROTECTION_REMOVED, "protection-removed", ADDRESS, "`cluster`, a VIP, DIP, group or placer", \
	  "[what a change has opened](../guides/walls.md#changes-that-remove-a-protection)") \
	X(SETTINGS_CHANGED, "settings-changed", NONE, "`cluster`", "each changed setting, with its old value in brackets")

// The leader observes these, and proposes them.
#define LEADER_EVENTS(X) \
	X(LEADER_ELECTED, "leader-elected", NONE, "\"manager 2\"", "the term and the version") \
	X(HISTORY_YIELDED, "history-yielded", NONE, "\"manager 1\"", \
	  "it has [given up another history](../guides/recovery.md#two-histories-of-one-site) of the site: its " \
	  "address, and the file with its changes") \
	X(MANAGER_ROLLED_BACK, "manager-rolled-back", NONE, "\"manager 1\"", \
	  "its data is older than it once was, as after the rollback of a VM: who has the newer data, and what follows") \
	X(MUX_DOWN, "mux-down", NODE, "mux", "its connection ended, or it did not reach a new leader within 3 s") \
	X(MUX_UP, "mux-up", NODE, "mux", "it has reconnected: its address, program and version") \
	X(MUX_STATE, "mux-state", NODE, "mux", \
	  "its new and previous [state](../guides/troubleshooting.md#a-mux-gets-no-traffic)") \
	X(VIP_MOVED, "vip-moved", ADDRESS, "VIP", \
	  "its former and its new [active server](../guides/holder.md), the time and the reason") \
	X(MUX_OVERLOADED, "mux-overloaded", NODE, "mux", "its load, its capacity and the top talker") \
	X(MUX_OVERLOAD_OVER, "mux-overload-over", NODE, "mux", "how long it was overloaded") \
	X(CLIENTS_FAILING, "clients-failing", ADDRESS, "endpoint or VIP", \
	  "the [likely cause](../guides/troubleshooting.md#failing-clients). After 32 of these events, one follows " \
	  "every 5 s") \
	X(CLIENTS_FAILING_OVER, "clients-failing-over", ADDRESS, "endpoint or VIP", \
	  "how long it lasted. The third in a row waits for 10 quiet minutes") \
	X(VIP_POLICED, "vip-policed", ADDRESS, "VIP", \
	  "it [keeps muxes overloaded](../guides/isolation.md#when-muxes-stay-overloaded), and its policy is `police`") \
	X(VIP_STILL_COMES, "vip-still-comes", ADDRESS, "VIP", \
	  "it does so although it is diverted or withdrawn, so the routers do not obey") \
	X(MUX_FENCED, "mux-fenced", NODE, "mux", "it acknowledged leases too late") \
	X(MUX_UNFENCED, "mux-unfenced", NODE, "mux", "it has caught up") \
	X(PATHS_BROKEN, "paths-broken", NODE, "mux", \
	  "both ends and the loss: \"from mux1 10.0.0.31 to host2 10.0.0.102: packets of 1,520 bytes do not arrive, " \
	  "small ones do\". It repeats when twice as many hosts are affected") \
	X(PATHS_WHOLE, "paths-whole", NODE, "mux", "it reaches all connected hosts again") \
	X(FAIL_STATIC, "fail-static", NONE, "`hosts`", "too many hosts are disconnected, so no more are marked as gone") \
	X(FAIL_STATIC_OVER, "fail-static-over", NONE, "`hosts`", "enough hosts are connected again") \
	X(SNAT_POOL_80_PERCENT, "snat-pool-80-percent", ADDRESS, "VIP", "its total and leased ports") \
	X(SNAT_POOL_EXHAUSTED, "snat-pool-exhausted", ADDRESS, "VIP", "its total and leased ports") \
	X(CERTIFICATE_ENDS, "certificate-ends", NONE, "a node, manager, CA or person", \
	  "the certificate [expires soon](../guides/security.md#renewal)") \
	X(CERTIFICATE_REVOKED, "certificate-revoked", NONE, "identity", "the operator") \
	X(CERTIFICATE_ADMITTED, "certificate-admitted", NONE, "identity", "the operator") \
	X(CERTIFICATE_NOT_RENEWED, "certificate-not-renewed", NONE, "identity", "the reason. The old certificate stays") \
	X(CONNECTION_REFUSED, "connection-refused", NONE, "source, \"10.0.0.101:41234\"", \
	  "one side refused the other's certificate: \"certificate refused: expired on 2026-12-01 (agent/host1)\", " \
	  "\"signed by an unknown CA\"") \
	X(SUBSCRIPTION_ELSEWHERE, "subscription-elsewhere", NONE, "identity", \
	  "a node's key connected from an address that is not the node's. Unless that is its management address, revoke " \
	  "the key") \
	X(SUBSCRIPTION_REFUSED, "subscription-refused", NONE, "identity, \"agent/host2\"", \
	  "the node has another node's certificate, a wrong address, or too old a version") \
	X(MESSAGE_REFUSED, "message-refused", NONE, "sender", "a message is unreadable") \
	X(COMMAND_REFUSED, "command-refused", NONE, "sender, or `managers`", \
	  "a command could not be read back from the log") \
	X(UPDATE_REFUSED, "update-refused", NONE, "identity, \"mux/mux1\"", "the node cannot read an update") \
	X(SNAPSHOT_REFUSED, "snapshot-refused", NONE, "manager, or `backup`", \
	  "a snapshot could not be read back. The last snapshot and the log stay") \
	X(CAPTURE_BEGUN, "capture-begun", ADDRESS, "VIP, DIP or client", \
	  "a [capture's](anantactl.md#captures) operator, filter, duration and number of nodes") \
	X(EVENT_SUMMARY, "event-summary", NONE, "a kind of event, \"host-gone\"", \
	  "how many events of that kind it [stands for](#summaries), and their first objects") \
	X(EVENTS_DROPPED, "events-dropped", NONE, "`cluster`", "more than 256 events came in 100 ms")

// Only the audit record has these.
#define AUDIT_EVENTS(X) \
	X(LEASES_REVOKED, "leases-revoked", NONE, "VIP or DIP", "an operator has revoked its leases") \
	X(SCHEMA_RAISED, "schema-raised", NONE, "`cluster`", "the old and the new schema")
// clang-format on
