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

// Does this machine trust only other authorities than the one that the token pins?
bool membership_is_elsewhere(const struct site_facts *f, const struct invitation *i);

// Asks whether the managers would take the machine, and in which roles. Sets the request's roles and tenant.
NODISCARD int membership_preview(const struct site *s, const struct site_facts *f, const struct invitation *i,
                                 struct site_request *r, struct error *err);

// Gets and writes the certificates of s->pending, the context, and a manager's issuer and configuration. Removes from s->roles what
// the managers do not grant. The keys stay on disk for a repetition, until membership_forget_requests. Errors as enrol_join.
NODISCARD int membership_enrol(struct site *s, const struct site_facts *f, const struct invitation *i,
                               struct error *err);
void membership_forget_requests(unsigned roles);

// The signing request and key that wait in a directory. They are made and written if there are none. *request is for pki_pair_fini.
NODISCARD int membership_keep_request(const char *dir, struct pki_pair *request, struct error *err);
void membership_forget_request(const char *dir);

// Drains the host, and waits so long for its connections to end. A drain that falls short only leaves a warning.
void membership_drain(uint32_t limit_ms, struct error *warning);

// Drains the mux, and gives the routers as long as a stopping mux would.
void membership_drain_mux(struct error *warning);

// Writes the present managers into the context of this machine, which needs its operator.
NODISCARD int membership_refresh_context(struct error *err);

// A mux or an agent on a shared uplink must have stopped, and a manager should still run.
NODISCARD int membership_leave(enum join_role role, struct error *err);

// Needs this machine's operator. A gateway that is not listed is fine.
NODISCARD int membership_unlist_gateway(const char *name, struct error *err);
