// Renews certificates.
#pragma once

#include "manager/io/service.h"

// A peer whose list of issuers is behind the manager's is due for a renewal, which brings it that list.
void renewal_service_note_generation(struct peer *p, uint64_t generation);
bool renewal_service_is_behind(const struct peer *p);

void renewal_service_on_expired(struct peer *p); // it subscribes
void renewal_service_on_request(struct peer *p, const char *request);
void renewal_service_on_installed(struct peer *p);
void renewal_service_on_failure(struct peer *p, const char *why);

// Counts and audits a certificate that this manager has signed.
void renewal_service_note_issued(struct server *s, const char *author, const char *from, const struct certificate *c);

extern const struct service renewal_service_hooks;

// A gateway asks by itself. If its certificate is due, *ret_chain is the next one, with the same addresses and names; for memory_free.
NODISCARD int renewal_service_sign_gateway(struct peer *p, const char *request, char **ret_chain, struct error *err);
