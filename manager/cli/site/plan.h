// Plans `init`, `join` and `reset`: a request and the machine's facts go in, and steps or one refusal come out.
//
// A plan holds only what the facts show to be missing, and every step can be repeated. Planning again therefore resumes a run that was
// killed. Pure.
#pragma once

#include "common/model/pools/pool.h"
#include "manager/cli/site/network.h"

enum site_verb { SITE_INIT, SITE_JOIN, SITE_RESET };
enum { SITE_STEPS_MAX = 24, SITE_WARNINGS_MAX = 8 };

// What is 0 or NULL was not given.
struct site_request {
	enum site_verb verb;
	unsigned roles;
	const char *name;
	const char *interface;
	struct ip_addr addresses[2]; // IPv4 and IPv6
	const char *pool;
	uint32_t n_ranges;
	struct addr_range ranges[LIMIT_POOL_RANGES]; // of the pool
	struct ip_addr manager; // of `join`
	const char *token_id;
};

struct role_facts {
	bool is_installed;
	bool has_certificate;
	bool is_expired;
	bool has_config;
	bool is_started; // its unit is enabled and active
	const char *used_path; // one of its paths that is not empty
	uint16_t taken_port;
};

// For `reset`.
struct cluster_facts {
	bool has_leader;
	bool is_member; // this machine's manager
	uint32_t n_others; // managers
	uint32_t n_others_up;
};

struct site_facts {
	struct site site; // the record
	bool is_root;
	bool has_systemd;
	bool has_jq;
	char host_name[256];
	uint64_t memory_mb;
	uint64_t free_disk_mb;
	const char *firewall; // one that drops incoming packets by default
	struct machine_network network;
	struct ip_addr source; // towards the request's manager; unspecified: there is no route
	const char *used_path; // one that belongs to no role, and is not empty
	bool has_authority;
	bool has_issuer;
	bool has_rotation;
	bool has_context;
	bool has_operator;
	bool is_other_cluster; // the token pins an authority that this machine's certificates do not have
	struct role_facts roles[JOIN_ROLES];
	struct cluster_facts cluster;
};

enum step_kind {
	STEP_CLAIM,
	STEP_AUTHORITY,
	STEP_ISSUER,
	STEP_CERTIFICATE,
	STEP_ENROL,
	STEP_CONFIG,
	STEP_ROTATION,
	STEP_CONTEXT,
	STEP_START,
	STEP_WAIT, // the only one that changes nothing
	STEP_SETTINGS,
	STEP_POOL,
	STEP_BACKUP,
	STEP_DRAIN,
	STEP_STOP,
	STEP_CLEAN_UP,
	STEP_LEAVE,
	STEP_KEEP_DATA,
	STEP_KEEP_AUTHORITY,
	STEP_REMOVE,
};

struct site_step {
	enum step_kind kind;
	unsigned roles; // those that it concerns
	char text[200];
};

struct site_plan {
	struct site site; // as it is to be
	uint32_t n_steps;
	struct site_step steps[SITE_STEPS_MAX];
	uint32_t n_warnings;
	char warnings[SITE_WARNINGS_MAX][ERROR_TEXT_BYTES];
};

// ERR_INVALID: the request is wrong or incomplete. Any other code: the machine or the cluster is in no state for it.
NODISCARD int site_plan_make(const struct site_request *r, const struct site_facts *f, struct site_plan *p,
                             struct error *err);

// The first half of planning `init` or `join`, which needs no roles: the machine as the managers will see it.
NODISCARD int site_plan_identify(const struct site_request *r, const struct site_facts *f, struct site *s,
                                 struct error *err);

// The roles that the record claims, and whose certificates are complete.
unsigned site_certified_roles(const struct site_facts *f);

bool site_plan_has_changes(const struct site_plan *p);
