#include "common/model/trust/grant.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/model/field_rows.h"
#include "common/model/limits.h"
#include "common/model/value_text.h"

const struct field_word grant_verbs[] = {
	{ "read", GRANT_READ },   { "apply", GRANT_APPLY },       { "delete", GRANT_DELETE },
	{ "drain", GRANT_DRAIN }, { "groups", GRANT_GROUPS },     { "limits", GRANT_LIMITS },
	{ "renew", GRANT_RENEW }, { "networks", GRANT_NETWORKS }, { nullptr, 0 }
};

static const struct field tenant_fields[] = { { .type = FIELD_TEXT, AT(grant_tenant, name) } };
const struct record grant_tenant_record = { "a tenant", RECORD(tenant_fields) };

static const struct field grant_fields[] = {
	IDENTITY_ROWS(grant),
	{ LIST(FIELD_LIST, grant, tenants), .most = LIMIT_GRANT_TENANTS, .is_closed = true,
	  .record = &grant_tenant_record },
	{ LIST(FIELD_LIST, grant, vips), .most = LIMIT_GRANT_PREFIXES, .is_closed = true, .record = &prefix_record },
	{ LIST(FIELD_LIST, grant, dips), .most = LIMIT_GRANT_PREFIXES, .is_closed = true, .record = &prefix_record },
	{ NUMBER(grant, verbs) },
	{ NUMBER(grant, max_dips) },
	{ UNKNOWN(grant) },
};
const struct record grant_record = { "a grant", RECORD(grant_fields) };

static int validate_prefixes(const char *field, const struct ip_prefix *list, uint32_t n, struct error *err)
{
	if (n > LIMIT_GRANT_PREFIXES)
		return error_set(err, ERR_LIMIT, "%s: at most %d prefixes, got %u", field, LIMIT_GRANT_PREFIXES, n);
	for (uint32_t i = 0; i < n; i++) {
		if (list[i].bits > (ip_addr_is_v4(&list[i].addr) ? 32 : 128))
			return error_set(err, ERR_INVALID, "%s: /%u is longer than the address", field, list[i].bits);
		if (!ip_prefix_is_clean(&list[i]))
			return error_set(err, ERR_INVALID, "%s: %s has bits beyond its length", field, IP_PREFIX_TEXT(&list[i]));
	}
	return 0;
}

static int validate_tenants(const struct grant *g, struct error *err)
{
	if (g->n_tenants > LIMIT_GRANT_TENANTS)
		return error_set(err, ERR_LIMIT, "tenants: at most %d, got %u", LIMIT_GRANT_TENANTS, g->n_tenants);
	for (uint32_t i = 0; i < g->n_tenants; i++)
		if (!text_is_name(g->tenants[i].name) && strcmp(g->tenants[i].name, GRANT_ALL_TENANTS) != 0)
			return error_set(err, ERR_INVALID,
			                 "tenants: a name is 1 to 63 characters from A-Z a-z 0-9 . _ -, or * for all");
	return 0;
}

int grant_validate(const struct grant *g, struct error *err)
{
	const enum identity_role role = g->who.role;
	if (role != IDENTITY_AGENT && role != IDENTITY_PLACER && role != IDENTITY_TENANT)
		return error_set(err, ERR_INVALID, "role: grants are for agents, placers and tenants, not for a %s",
		                 identity_role_name(role));
	if (role != IDENTITY_TENANT && (g->n_vips > 0 || g->verbs != 0))
		return error_set(err, ERR_INVALID, "%s: only a tenant's grant has them",
		                 g->n_vips > 0 ? "vip-prefixes" : "verbs");
	if (role == IDENTITY_TENANT && (g->verbs == 0 || g->n_tenants == 0))
		return error_set(err, ERR_INVALID, "%s: a tenant's grant needs at least one",
		                 g->verbs == 0 ? "verbs" : "tenants");
	if (role != IDENTITY_AGENT && g->max_dips != 0)
		return error_set(err, ERR_INVALID, "max-dips: only a host has this quota");
	if (g->max_dips > LIMIT_DIPS)
		return error_set(err, ERR_INVALID, "max-dips: must be 0 to %d, got %u", LIMIT_DIPS, g->max_dips);
	TRY(identity_check_id(&g->who, &g->id, err));
	TRY(validate_tenants(g, err));
	TRY(validate_prefixes("vip-prefixes", g->vips, g->n_vips, err));
	return validate_prefixes("prefixes", g->dips, g->n_dips, err);
}

bool grant_has_tenant(const struct grant *g, const char *tenant)
{
	for (uint32_t i = 0; g != nullptr && i < g->n_tenants; i++)
		if (strcmp(g->tenants[i].name, tenant) == 0 || strcmp(g->tenants[i].name, GRANT_ALL_TENANTS) == 0)
			return true;
	return false;
}

static bool any_contains(const struct ip_prefix *list, uint32_t n, const struct ip_addr *addr)
{
	for (uint32_t i = 0; i < n; i++)
		if (ip_prefix_contains(&list[i], addr))
			return true;
	return false;
}

bool grant_has_vip(const struct grant *g, const struct ip_addr *vip)
{
	return g != nullptr && any_contains(g->vips, g->n_vips, vip);
}

bool grant_has_dip(const struct grant *g, const struct ip_addr *dip)
{
	return g != nullptr && any_contains(g->dips, g->n_dips, dip);
}
