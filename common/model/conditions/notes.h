// The rows of notes, which are no faults: X(NAME, word, text). A note without a text names its subject.
#pragma once

// clang-format off
#define CLUSTER_NOTES(X) \
	X(NOT_FINALIZED, "not-finalized", \
	  "the site is not finalized: once all programs are upgraded, run `anantactl cluster finalize`") \
	X(WALLS_INFRASTRUCTURE_OPEN, "walls-infrastructure-open", \
	  "VMs can reach managers, muxes, hosts and routers: close this gap in the firewall with `anantactl settings set " \
	  "walls.infrastructure=closed`") \
	X(OWNERSHIP_OPEN, "ownership-open", \
	  "any host can attach any DIP, and all hosts share their keys: give hosts their prefixes with `anantactl host " \
	  "set`, then run `anantactl settings set security.ownership=enforced`") \
	X(WALLS_DIPS_OPEN, "walls-dips-open", \
	  "access lists do not apply to packets sent to a DIP directly: close this gap in the firewall with `anantactl settings " \
	  "set walls.dips=closed`") \
	X(IP6_HASH_PLAIN, "ip6-hash-plain", \
	  "clients can choose IPv6 addresses that all reach one backend: while the site has no IPv6 VIP, run `anantactl " \
	  "settings set security.ip6_hash=keyed`") \
	X(ONE_MANAGER, "one-manager", \
	  "the site has only one manager, so the loss of its server needs a restore from a backup: add a second one with " \
	  "`anantactl token create --roles manager`") \
	X(STATE_AHEAD, "state-ahead", \
	  "the managers once believed a clock that was ahead, so events and tokens get late dates until the real time " \
	  "catches up: see docs/guides/clocks.md") \
	X(HOLDER_NOT_ELECTED, "holder-not-elected", \
	  "some VIPs with `serve: holder` have no single, lasting active server, because BGP announces them or a subnet " \
	  "has more than 1,024: see docs/guides/holder.md") \
	X(FROM_COPY, "from-copy", nullptr) \
	X(MANAGER_LOST, "manager-lost", nullptr) \
	X(NOT_SPREADING, "not-spreading", nullptr) \
	X(WITHDRAWAL_COVERED, "withdrawal-covered", nullptr) \
	X(VMS_OPEN, "vms-open", nullptr) \
	X(MEMBERS_ROUTED, "members-routed", nullptr) \
	X(LEAF_DRAINED, "leaf-drained", nullptr) \
	X(CLIENTS_DENIED, "clients-denied", nullptr)
// clang-format on
