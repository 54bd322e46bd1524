// The planner's inputs: what the operator asks for, and what the machine is like.
#pragma once

#include "common/model/pools/pool.h"
#include "common/tls/name_constraints.h"
#include "manager/clients/cli/cluster/cluster_commands.h"
#include "manager/clients/cli/doctor/network.h"
#include "manager/clients/cli/site/fabric.h"

enum site_verb { SITE_INIT, SITE_JOIN, SITE_RESET, SITE_RECOVER, SITE_UPGRADE };

static inline bool site_verb_sets_up(enum site_verb verb)
{
	return verb == SITE_INIT || verb == SITE_JOIN;
}

// What is 0 or NULL was not given.
struct site_request {
	enum site_verb verb;
	unsigned roles;
	const char *name;
	const char *interface;
	struct ip_addr addresses[2]; // IPv4 and IPv6
	uint16_t gateway_port;
	const char *pool;
	uint32_t n_ranges;
	struct addr_range ranges[LIMIT_POOL_RANGES]; // of the pool
	const char *authority; // the directory of a CA that exists
	char ca_constraints[NAME_CONSTRAINTS_BYTES]; // of a new CA, without the machine's own subnets
	const char *restore; // the file of a backup
	struct backup_facts backup;
	enum old_certificates old_certificates;
	struct ip_addr manager; // of `join`
	bool takes_token_roles; // `join` was given no --roles
	uint32_t n_managers; // before this machine joins, as the managers say
	const char *token_id;
	char tenant[NAME_BYTES]; // of the token, as the managers say
	struct fabric fabric;
	bool announces_by_bgp; // the site of `init` does
	bool joins_through_uplink; // the managers cannot be asked before the node's program runs
};

struct role_facts {
	bool is_installed;
	bool has_certificate;
	bool is_expired; // or not yet valid
	bool has_config;
	bool is_started; // its unit is enabled and active
	bool is_restarting; // its unit is on its way up or down
	bool is_outdated; // its process runs a program that has been replaced on disk
	const char *used_path; // one of its paths that is not empty
	uint16_t taken_port;
	char kernel_refusal[ERROR_TEXT_BYTES]; // why the program cannot run on this kernel; "": it can
};

// All 0 if the command has no need to ask the managers.
struct cluster_facts {
	bool has_leader;
	bool is_member; // this machine's manager
	uint32_t n_others; // managers
	uint32_t n_others_up;
	bool is_up; // a manager with this machine's number answers
	bool has_lost_data; // that manager runs without its log
	bool is_removed; // this machine has a manager that the leader does not list
	bool is_refused; // the managers refuse the certificate of this machine's agent or mux
	uint64_t listed_id; // the member at this machine's address, whether that is its present manager or not; 0: none
	uint64_t ahead_id; // a manager whose log has newer entries than this machine's; 0: none
	uint64_t hidden_leader_id; // this machine's manager or another follows it, but it does not answer; 0: none
	char rival[ENDPOINT_TEXT_BYTES]; // a leader of the site that this machine's manager has found elsewhere; "": none
	uint64_t cluster_id;
};

struct bird_facts {
	bool is_installed;
	bool is_ours; // `init` or `join` has borrowed its unit
	bool is_serving; // it also runs with their configuration
	bool is_port_taken; // that of BGP or BFD
	const char *used_file; // where somebody has configured it; NULL: nowhere
};

// All 0 unless --uplink has PCI addresses.
struct pci_facts {
	char missing[ERROR_TEXT_BYTES];
	char warnings[ERROR_TEXT_BYTES];
	char interfaces[SITE_UPLINKS_MAX][SITE_INTERFACE_BYTES]; // that the kernel has for the NICs; "": none
	uint32_t n_eal_args;
	char eal_args[8][64]; // for DPDK
	uint32_t worker_cpu;
	bool is_taken; // by an earlier run
};

// All 0 on a machine without a dedicated NIC or BGP.
struct fabric_facts {
	struct machine_link links[SITE_UPLINKS_MAX]; // of the request's uplinks
	struct ip_addr login; // this machine's end of the operator's SSH session; unspecified: unknown
	struct bird_facts bird;
	struct pci_facts pci;
	bool changes_config; // the role's file lacks some of the request's options
	bool changes_daemon; // it has BIRD where the request has the machine's own daemon, or the reverse
	struct error refusal; // of that file with the options; code 0: it is valid
	uint32_t n_dips; // that the running agent has; only for `reset`
};

// Where the site's files were made.
enum site_origin { ORIGIN_UNKNOWN, ORIGIN_HERE, ORIGIN_ELSEWHERE };

struct site_facts {
	struct site site; // the record
	enum site_origin origin;
	bool is_root;
	bool has_systemd;
	bool is_pod; // other containers run the programs, in place of systemd
	bool has_jq;
	char host_name[256];
	uint64_t memory_mb;
	uint64_t free_disk_mb;
	const char *firewall; // one that drops incoming packets by default
	struct machine_network network;
	struct ip_addr source; // towards the request's manager; unspecified: there is no route
	const char *used_path; // one that belongs to no role, and is not empty
	bool has_authority;
	const char *kept_authority; // the directory of a CA that `init` takes over; NULL: none
	bool lacks_kept_certificate; // that directory has only the key
	bool has_issuer;
	char bgp_password[BGP_PASSWORD_BYTES]; // the site's, as this machine has it
	char kept_bgp_password[BGP_PASSWORD_BYTES]; // beside the CA that `init --restore` takes over
	bool is_issuer_expired; // or not yet valid. It never outlasts the CA
	struct error renewal_refusal; // why this machine cannot renew that issuer; code 0: it can
	bool has_rotation;
	bool has_context;
	bool has_operator;
	bool is_operator_expired;
	bool is_other_cluster; // the token pins an authority that this machine's certificates do not have
	struct role_facts roles[JOIN_ROLES];
	struct cluster_facts cluster;
	struct fabric_facts fabric;
};

// Returns true if the role has a configuration file whose content must be kept. A file from before the enrolment is
// only a draft.
static inline bool site_keeps_edits(const struct site_facts *f, enum join_role role)
{
	return f->roles[role].has_config && !join_roles_have(f->site.pending, role);
}
