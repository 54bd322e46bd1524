// What a tenant's token admits, beyond the rules of join_rules.h. Its holder is trusted less than the holder of an operator's token.
//
// A machine's name begins with the tenant's. Its addresses lie in the prefixes of the grant tenant/NAME, or it asks from one of them, and
// nobody else has a claim to them. It replaces hosts that have its name or an address if they are the same tenant's, and gone.
#pragma once

#include "manager/core/joining/join_facts.h"

#define TENANT_RULES_ALIVE_TEXT "whose agent still answers" // a machine waits while it gets this refusal

// May the certificate tenant/NAME be issued? ERR_DENIED.
NODISCARD int tenant_rules_check_certificate(const struct store *s, const char *tenant, struct error *err);

// Appends the deletion of the hosts that the machine replaces, its own host, and the policies of its DIPs.
NODISCARD int tenant_rules_add_machine(const struct join_facts *f, const struct join *j, struct change_list *changes,
                                       struct error *err);

// Does the host have a name of this tenant, and are all its addresses the tenant's?
bool tenant_rules_owns_host(const struct store *s, const char *tenant, const struct node_info *host);
