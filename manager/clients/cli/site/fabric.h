// How a mux or an agent is connected to the routers: its own NICs, its BGP peers, and a host's prefixes. Pure.
#pragma once

#include "common/model/routes/bird_config.h"
#include "manager/clients/cli/site/site.h"

enum { FABRIC_GATEWAYS_MAX = 16, FABRIC_MTU_DEFAULT = 1600 };

// The options of `init` and `join`. A member that is 0 or NULL was not given.
struct fabric {
	uint32_t n_uplinks; // 0: the program shares the machine's interface
	char uplinks[SITE_UPLINKS_MAX][SITE_INTERFACE_BYTES];
	struct optional_prefix addresses[2]; // IPv4 and IPv6, with their lengths
	struct optional_prefix link_addresses[SITE_UPLINKS_MAX][2];
	uint32_t n_gateways;
	struct ip_addr gateways[FABRIC_GATEWAYS_MAX];
	uint64_t mtu;
	uint64_t vlan;
	bool uses_xdp;

	uint64_t as; // 0: Ananta runs no BIRD
	uint32_t n_peers; // unnumbered links can find theirs
	struct ip_addr peers[BGP_PEERS_MAX];
	uint32_t n_peer_as; // 1: all peers have the same
	uint64_t peer_as[BGP_PEERS_MAX];
	char password[BGP_PASSWORD_BYTES];
	bool declines_password;
	bool awaits_password; // the managers will send the site's password
	struct communities communities;
	uint64_t bfd_ms;
	bool has_no_bfd;
	bool uses_own_daemon; // the machine's routing daemon announces the routes

	uint32_t n_prefixes;
	struct ip_prefix prefixes[LIMIT_JOIN_PREFIXES];
};

static inline bool fabric_has_bgp(const struct fabric *f)
{
	return f->as != 0 || f->uses_own_daemon;
}

// Returns true if the options change a program's configuration.
static inline bool fabric_is_given(const struct fabric *f)
{
	return f->n_uplinks > 0 || f->uses_xdp || fabric_has_bgp(f);
}

// Returns true if the machine needs BGP only after its enrolment, which may bring the password. A machine on routed
// links needs BGP to reach the managers.
bool fabric_defers_bgp(const struct fabric *f);

// Returns the role whose configuration the fabric options change. A machine has one BIRD, so its mux comes before its
// agent.
static inline enum join_role fabric_role(unsigned roles)
{
	return join_roles_have(roles, JOIN_MUX) ? JOIN_MUX : JOIN_AGENT;
}

// Checks that the options are consistent with each other and with the machine's addresses. The message of ERR_INVALID
// begins with an option.
NODISCARD int fabric_check(const struct fabric *f, const struct site *s, struct error *err);

// Returns the fields of the role's configuration that follow from the options. The options must have been checked.
json_t *fabric_config(const struct fabric *f, enum join_role role);

// Returns the further fields by which an agent without a BIRD of its own attracts the packets of its prefixes. It
// answers ARP and ND for a prefix of its own subnet. Beside a mux with BGP, it puts its routes into the mux's kernel
// table. The first machine gets its prefixes from the managers, since it has not joined with them.
json_t *fabric_make_vm_routing(const struct fabric *f, const struct site *s);

// Gives the peers in `fields` a password, unless the options name or decline one. A peer keeps the one that it has
// in `config`, and a new peer follows the first one there. If `config` has no peers, they get the site's password.
// Returns true if the options decline a password that `config` has.
bool fabric_keep_passwords(const struct fabric *f, const json_t *config, const char *site_password, json_t *fields);

// Returns the field "bgp" of that configuration without its passwords, or NULL if the options ask for no BGP.
json_t *fabric_make_bgp_summary(const struct fabric *f);

// Returns true if the configuration has all these fields with the same values. It may have further fields that an
// operator has added.
bool fabric_is_configured(const json_t *config, json_t *fields);
