// Tokens, and the joins that they admit. Both are objects of the state that stay with the managers.
// manager/core/joining/join_rules.h has their rules.
#pragma once

#include "common/model/limits.h"
#include "common/model/trust/revocation.h"

#define LIMIT_TOKENS 1000
#define LIMIT_TOKEN_USES 10000
#define LIMIT_TOKEN_DAYS 365
#define LIMIT_TOKEN_TENANT 40 // characters, which leaves room for the names of its machines
#define LIMIT_JOIN_PREFIXES 4 // of a token, and of a joining host
#define TOKEN_TTL_MAX_S (LIMIT_TOKEN_DAYS * 86400u)

// Hex digits, and a terminator.
#define TOKEN_ID_BYTES 9
#define TOKEN_SECRET_BYTES 33
#define TOKEN_PIN_BYTES 33
#define ACCESS_ID_BYTES 17 // of an access token (access.h)

// Stored tokens fix these numbers, and JOIN_AS_TENANT has the bit between.
enum join_role { JOIN_MANAGER, JOIN_MUX, JOIN_AGENT, JOIN_GATEWAY = 4 };
enum { JOIN_ROLES = JOIN_GATEWAY + 1, JOIN_ROLES_TEXT_BYTES = 40 };

enum {
	JOIN_USUAL_ROLES = 1 << JOIN_MANAGER | 1 << JOIN_MUX | 1 << JOIN_AGENT, // of a token that names none
	JOIN_ALL_ROLES = JOIN_USUAL_ROLES | 1 << JOIN_GATEWAY,
	JOIN_AS_TENANT = 1 << 3, // in place of a machine's roles: the token gives the certificate tenant/NAME
};

// Returns true if `roles`, which has one bit for each role, includes `role`.
static inline bool join_roles_have(uint32_t roles, enum join_role role)
{
	return ((roles & JOIN_ALL_ROLES) >> role & 1) != 0;
}

// Parses a list such as "manager,mux,agent" into a set of roles, or returns ERR_INVALID.
NODISCARD int join_roles_parse(const char *text, uint32_t *ret_roles, struct error *err);
const char *join_roles_format(uint32_t roles, char *buf);
#define JOIN_ROLES_TEXT(roles) join_roles_format(roles, (char[JOIN_ROLES_TEXT_BYTES]){})
const char *join_role_name(enum join_role role);

struct token {
	char id[TOKEN_ID_BYTES];
	char hash[FINGERPRINT_BYTES]; // SHA-256 of the secret
	uint32_t roles;
	uint32_t max_uses;
	uint32_t ttl_s;
	bool is_revoked;
	char tenant[NAME_BYTES]; // owns what joins; "": nobody
	// The lost server whose place in the VIPs goes to the machine that joins. "": there is none.
	char replaces[NAME_BYTES];
	struct ip_addr replaced_addr; // as in struct node_info
	struct ip_addr replaced_addr6;
	uint32_t n_prefixes;
	struct ip_prefix prefixes[LIMIT_JOIN_PREFIXES]; // a joining host may ask for parts of these
	// The managers set the rest:
	uint32_t n_replaced_prefixes;
	struct ip_prefix replaced_prefixes[LIMIT_VM_PREFIXES]; // of the lost server's VMs
	char pin[TOKEN_PIN_BYTES]; // the first half of the authority's fingerprint
	char creator[NAME_BYTES]; // an operator
	char parent[ACCESS_ID_BYTES]; // the access token that created it, and with which it ends; "": a certificate did
	uint32_t n_uses;
	uint64_t created_ms;
	uint64_t expires_ms; // a revocation brings it forward
	struct unknown_fields unknown;
};

// Returns the token's state: "active", "used", "expired" or "revoked".
const char *token_state_name(const struct token *t, uint64_t now_ms);

// Returns true if the text consists of exactly size - 1 lower-case hex digits.
bool token_is_hex(const char *text, size_t size);

// Returns ERR_INVALID unless a token can have this tenant. A dot would make the names of its machines ambiguous.
NODISCARD int token_check_tenant(const char *tenant, struct error *err);

// Writes the name of a tenant's machine, TENANT.NAME, into `buf`, which has NAME_BYTES. A name that is too long is
// truncated, and ends with a hash.
void join_name_format(const char *tenant, const char *name, char *buf);
// Returns true if `name` has the form TENANT.NAME with this tenant.
bool join_name_is_of(const char *tenant, const char *name);

// What a machine says about itself.
struct join_machine {
	struct ip_addr addr; // as in struct node_info
	struct ip_addr addr6;
	char name[NAME_BYTES];
	char api[IP_ENDPOINT_TEXT_BYTES]; // for the role manager: ADDRESS:PORT, at one of its addresses
	char raft[IP_ENDPOINT_TEXT_BYTES];
	uint32_t gateway_port; // for the role gateway
	bool is_dedicated; // its mux or agent has NICs of its own, and the addresses are on those
	uint32_t n_prefixes;
	struct ip_prefix prefixes[LIMIT_JOIN_PREFIXES]; // for the role agent: the addresses of its VMs
};

// Parses a comma-separated list, and appends it to the *n prefixes of a token or a machine. Returns ERR_INVALID if the
// list is malformed or too long, or if join_prefixes_check refuses the result.
NODISCARD int join_prefixes_parse(const char *list, struct ip_prefix *prefixes, uint32_t *n, struct error *err);
// Returns ERR_INVALID if a prefix cannot hold the addresses of VMs, has host bits set, or overlaps another.
NODISCARD int join_prefixes_check(const struct ip_prefix *prefixes, uint32_t n, struct error *err);

// Writes the URL of the machine's gateway into `buf`, which has JOIN_GATEWAY_TEXT_BYTES. Returns `buf`.
#define JOIN_GATEWAY_TEXT_BYTES (2 * IP_ADDR_TEXT_BYTES)
const char *join_gateway_url(const struct join_machine *m, char *buf);
// Writes the addresses for the gateway's certificate, comma-separated, into `buf`, which has JOIN_GATEWAY_TEXT_BYTES.
const char *join_gateway_names(const struct join_machine *m, char *buf);

// In a command it asks for a join. In the state it records a machine's last join, so that the machine can repeat it.
struct join {
	struct join_machine machine;
	char token[TOKEN_ID_BYTES];
	uint32_t roles; // in a command, 0 asks for those of the token
	bool insists; // it becomes a manager even if there are three
	bool is_member; // it has shown the certificate of a role that it has already
	bool is_at_address; // its request came from one of its addresses; only set with a tenant
	bool is_at_address6; // and that was addr6
	char tenant[NAME_BYTES]; // the token's
	char keys[JOIN_ROLES][FINGERPRINT_BYTES]; // SHA-256 of its public keys
	char certificates[JOIN_ROLES][FINGERPRINT_BYTES]; // that the leader has signed for all but a manager
	uint64_t manager_id;
	uint64_t joined_ms;
	struct unknown_fields unknown;
};

struct identity join_identity(const struct join *j, enum join_role role);

extern const struct record token_record;
extern const struct record join_machine_record;
extern const struct record join_record;
