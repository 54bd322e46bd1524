// Replaces the issuer of all managers, and with it every certificate that it has signed (docs/internals/issuers.md).
// A run that was interrupted leaves a cluster that works, and the next run begins again with another issuer.
#pragma once

#include "common/tls/name_constraints.h"
#include "common/tls/pki.h"
#include "manager/clients/cli/site/holders.h"

// What one manager says about its issuers.
struct manager_issuers {
	struct replica_info info;
	struct issuer_list list;
	bool has_issuer;
	struct certificate issuer; // with which it signs
	char *authorities; // its ca.crt
	uint64_t time_s; // the site's time; 0: it does not say
};

struct rotation {
	uint32_t n_managers;
	struct manager_issuers managers[REPLICAS_MAX];
	uint64_t last_manager;
	const char *ca_dir;
	struct pki_pair ca; // empty until a new one is created
	char constraints[NAME_CONSTRAINTS_BYTES]; // of a CA that is to be created
	bool replaces_ca;
	struct pki_pair issuer;
	struct holders holders;
	uint32_t n_revoked_tokens;
};

// Queries each member except the manager `except` for its issuers. All must answer. *r must begin zeroed.
NODISCARD enum status rotation_ask_managers(struct cli *cli, uint64_t except, struct rotation *r);
void rotation_fini(struct rotation *r);

// Finds the CA, checks that all programs except those of the machine `except` can be renewed, and prints what will
// happen. Call rotation_ask_managers first.
NODISCARD enum status rotation_prepare(struct cli *cli, const char *except, struct rotation *r);
// Replaces the issuer, and waits until the programs have new certificates and refuse the old issuer.
NODISCARD enum status rotation_run(struct cli *cli, struct rotation *r);

// Returns the outcome of the rotation as JSON.
json_t *rotation_json(const struct rotation *r);
// Prints the outcome of the rotation as lines of text.
void rotation_print(const struct rotation *r);

// Replaces the cluster's keys, and waits until the old ones are invalid.
NODISCARD enum status rotation_replace_keys(struct cli *cli);
