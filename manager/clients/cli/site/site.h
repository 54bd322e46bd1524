// What `init` or `join` has made of this machine, and where it keeps its files.
//
// The record, /etc/ananta/site.json, is written before anything else and removed after everything else. It claims the paths of its
// roles, so a run that was killed can be resumed or undone, and files without a record are somebody else's.
#pragma once

#include <jansson.h>
#include <string.h>

#include "common/model/trust/token.h"

#define SITE_DIR "/etc/ananta"
#define SITE_RECORD "site.json"
#define SITE_ORIGIN "site.mac"
#define SITE_AUTHORITY_DIR SITE_DIR "/authority"
#define SITE_ISSUER_DIR SITE_DIR "/issuer"
#define SITE_BGP_PASSWORD SITE_ISSUER_DIR "/bgp-password"
#define SITE_OPERATOR_DIR SITE_DIR "/operator-tls"
#define SITE_LOG_DIR "/var/log/ananta"
#define SITE_AUDIT_FILE SITE_LOG_DIR "/audit.jsonl"
#define SITE_ROTATION_DIR "/etc/logrotate.d"
#define SITE_ROTATION_FILE SITE_ROTATION_DIR "/ananta-site"
#define SITE_AGENT_DIR "/run/ananta"
#define SITE_AGENT_SOCKET SITE_AGENT_DIR "/agent.sock"
#define SITE_BACKUPS_DIR "/var/backups"
#define SITE_MANAGER_BACKUPS "/var/lib/ananta/manager-backups" // the default beside its data_dir

enum {
	SITE_API_PORT = 7400,
	SITE_RAFT_PORT = 7401,
	SITE_MOVES_PORT = 7404,
	SITE_GATEWAY_PORT = 8443,
	SITE_INTERFACE_BYTES = 16,
	SITE_UPLINKS_MAX = 2,
	SITE_POOL_BYTES = 512
};

#define SITE_EACH_ROLE(role, roles)                        \
	for (unsigned role = 0; (role) < JOIN_ROLES; (role)++) \
		if (join_roles_have(roles, role))

// The paths that the record claims whatever its roles are. NULL ends the list.
extern const char *const site_common_paths[];

extern const struct site_role_info {
	const char *name;
	const char *program; // also its unit and its package
	const char *config;
	const char *tls_dir;
	const char *state_dir; // NULL: it has no state
	enum identity_role identity;
	const char *tap; // of a node with a dedicated NIC
} site_roles[JOIN_ROLES];

enum site_stage {
	SITE_ABSENT, // there is no record
	SITE_BEGUN,
	SITE_MEMBER, // `init` has made its settings, or the managers have accepted `join`
	SITE_LEAVING, // `reset` has begun
	SITE_LEFT, // only files remain
};

struct site {
	enum site_stage stage;
	bool is_founder; // made by `init`
	unsigned roles; // a bit for each join_role
	unsigned pending; // the roles whose enrolment has begun, and not ended
	char token[TOKEN_ID_BYTES]; // of the last enrolment
	char name[NAME_BYTES];
	char interface[SITE_INTERFACE_BYTES];
	struct optional_prefix addresses[2]; // IPv4 and IPv6
	char pool[SITE_POOL_BYTES]; // the last --pool that took effect
	uint32_t gateway_port; // means nothing without that role
	bool is_gateway_listed; // `init` has reported its URL to the managers
	bool is_gateway_on_ip6; // the machine got its IPv4 address after its gateway
	char uplinks[SITE_UPLINKS_MAX][SITE_INTERFACE_BYTES]; // its dedicated NICs, of which `interface` is the first
	unsigned bird_roles; // the one role for which Ananta runs BIRD, or none
	bool are_prefixes_added; // `init` has reported them to the managers
	uint32_t n_prefixes;
	struct ip_prefix prefixes[LIMIT_JOIN_PREFIXES]; // of a host's VMs
};

// Returns true if the machine's node has dedicated NICs. Its addresses are then on the program's tap, and exist only
// while the program runs.
static inline bool site_is_dedicated(const struct site *s)
{
	return s->uplinks[0][0] != '\0';
}

// Returns true if an uplink is named by its PCI address. The name of an interface has no colon.
static inline bool site_is_pci(const char *uplink)
{
	return strchr(uplink, ':') != nullptr;
}

// Returns the machine's address of the preferred family, or else that of the other family.
const struct ip_prefix *site_address(const struct site *s, bool prefers_ip6);

// Returns the machine's name and addresses in the form that the managers take.
struct join_machine site_machine(const struct site *s);

// Writes the URL of this machine's gateway into `buf`, which has JOIN_GATEWAY_TEXT_BYTES.
const char *site_gateway_url(const struct site *s, char *buf);
#define SITE_GATEWAY_URL_TEXT(s) site_gateway_url(s, (char[JOIN_GATEWAY_TEXT_BYTES]){})

// Returns the machine's name, roles, interface and addresses as JSON.
json_t *site_summary(const struct site *s);
// Returns the whole record as JSON.
json_t *site_json(const struct site *s);
NODISCARD int site_from_json(json_t *document, struct site *ret_site, struct error *err);
