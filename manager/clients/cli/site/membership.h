// Takes this machine into a cluster with a token, and out of it again.
#pragma once

#include "common/tls/pki.h"
#include "manager/clients/cli/site/enrol.h"
#include "manager/clients/cli/site/plan.h"

struct invitation {
	char manager[ENDPOINT_TEXT_BYTES];
	struct token_text token;
	bool is_ip6; // the manager's address
	bool insists; // --roles was given
	uint32_t timeout_ms;
};

// Returns true if this machine trusts only other CAs than the one that the token pins.
bool membership_is_elsewhere(const struct site_facts *f, const struct invitation *i);

// Asks whether the managers would take the machine, and in which roles. Sets the request's roles and tenant.
NODISCARD int membership_preview(const struct site *s, const struct site_facts *f, const struct invitation *i,
                                 struct site_request *r, struct error *err);

// Gets and writes the certificates of s->pending, the context, and a manager's issuer and configuration. It removes the
// roles that the managers do not grant from s->roles. The keys stay on disk for a retry, until
// membership_forget_requests. It fails as enrol_join does.
NODISCARD int membership_enrol(struct site *s, const struct site_facts *f, const struct invitation *i,
                               struct error *err);
void membership_forget_requests(unsigned roles);

// Tells the managers both addresses of the machine's nodes: as its operator if it has one, and otherwise with the
// invitation's token. A repetition costs no use of the token.
NODISCARD int membership_add_address(const struct site *s, const struct site_facts *f, const struct invitation *i,
                                     struct error *err);

// Reads the signing request and key that wait in a directory, or creates and writes them if there are none. The caller
// frees *request with pki_pair_fini.
NODISCARD int membership_keep_request(const char *dir, struct pki_pair *request, struct error *err);
void membership_forget_request(const char *dir);

// Drains the host, and waits up to `limit_ms` for its connections to end. An incomplete drain only sets `warning`.
void membership_drain(uint32_t limit_ms, struct error *warning);

// Drains the mux, and gives the routers as long as a stopping mux would.
void membership_drain_mux(struct error *warning);

// Writes the present managers into the context of this machine, which needs its operator.
NODISCARD int membership_refresh_context(struct error *err);

// Removes this machine's manager, mux or agent from the cluster. A mux or an agent on a shared uplink must have
// stopped, and a manager should still run.
NODISCARD int membership_leave(enum join_role role, struct error *err);

// Removes a gateway from the managers' list, and succeeds also if it is not listed. It needs this machine's operator
// certificate.
NODISCARD int membership_unlist_gateway(const char *name, struct error *err);
