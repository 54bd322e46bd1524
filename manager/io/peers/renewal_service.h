// Renews certificates.
#pragma once

#include "manager/io/service.h"

// Records the generation of the peer's list of issuers.
void renewal_service_note_generation(struct peer *p, uint64_t generation);
// Returns true if the peer's list of issuers is behind the manager's. The peer is then due for a renewal, which brings
// it that list.
bool renewal_service_is_behind(const struct peer *p);

// Handles a subscription whose certificate is expired or not yet valid: asks the node once to renew it, and otherwise
// refuses the node and closes its connection.
void renewal_service_on_expired(struct peer *p);
// Signs the certificate request of a node that was asked to renew, and sends the node its new certificate.
void renewal_service_on_request(struct peer *p, const char *request);
// Handles a node's report that it has installed its renewed certificate.
void renewal_service_on_installed(struct peer *p);
// Ends the peer's renewal, and reports its failure. A peer whose certificate has expired is then refused.
void renewal_service_on_failure(struct peer *p, const char *why);

// Counts and audits a certificate that this manager has signed.
void renewal_service_note_issued(struct server *s, const char *author, const char *from, const struct certificate *c);

extern const struct service renewal_service_hooks;

// Signs a gateway's next certificate, with the same addresses and names, if the present one is due. A gateway asks for
// this by itself. The caller frees *ret_chain with memory_free.
NODISCARD int renewal_service_sign_gateway(struct peer *p, const char *request, char **ret_chain, struct error *err);
