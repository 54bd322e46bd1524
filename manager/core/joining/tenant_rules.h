// What a tenant's token admits, beyond the rules of join_rules.h. Its holder is trusted less than the holder of an operator's token.
//
// A machine's name begins with the tenant's. Its addresses lie in the prefixes of the grant tenant/NAME, or it asks from one of them, and
// nobody else has a claim to them. It replaces hosts that have its name or an address if they are the same tenant's, and gone.
//
// Only joins add hosts, so joins also clear up after an autoscaler. Each removes the tenant's oldest dormant host if it
// has many. When room for revocation statuses runs short, those of the tenant's removed hosts give way to one for
// "agent/TENANT.", which covers all such names without a host.
#pragma once

#include "manager/core/joining/join_facts.h"

#define TENANT_RULES_DORMANT_KEPT 256 // not counting those that went within the last hour
#define TENANT_RULES_MANY_REVOCATIONS 15000

// Checks that the certificate tenant/NAME may be issued. Returns ERR_DENIED if it is revoked or has no grant.
NODISCARD int tenant_rules_check_certificate(const struct store *s, const char *tenant, struct error *err);

// Checks a tenant's joining machine, and appends the deletion of the hosts that it replaces, its own host, and the
// policies of its DIPs.
NODISCARD int tenant_rules_add_machine(const struct join_facts *f, const struct join *j, struct change_list *changes,
                                       struct error *err);

// Returns the revocation status that decides whether the identity is admitted, or NULL if there is none.
const struct standing *tenant_rules_lookup_revocation(const struct store *s, const struct identity *who);

// Returns the host of this name if a tenant owns it, and otherwise NULL.
const struct node_info *tenant_rules_lookup_host(const struct store *s, const char *name);

// Returns true if a tenant's token has admitted this agent. Such an agent's claims about itself must not bind others.
bool tenant_rules_is_tenants_agent(const struct store *s, const char *name);

// Returns true if the host has an address that it only claims, and the agent does not belong to the host's tenant.
bool tenant_rules_hides_address(const struct node_info *host, const char *agent);

// Returns true if this is a tenant's host that no VIP lists, that has no VMs and that is not revoked.
// It reads the store, `holders` and `attached` of the facts.
bool tenant_rules_is_unused(const struct join_facts *f, const char *name);

// Returns true if the host is shared, its name is one of this tenant's, and the tenant owns all its addresses.
bool tenant_rules_owns_host(const struct store *s, const char *tenant, const struct node_info *host);
