#include "manager/core/trust/rights.h"

#include <string.h>

#include "common/model/defaults.h"

struct author {
	const struct store *store;
	const struct identity *who;
	const struct grant *grant; // NULL: it has none
	char text[IDENTITY_TEXT_BYTES];
};

bool rights_has_dip(const struct store *s, const struct grant *g, const struct ip_addr *dip)
{
	const struct dip_policy *p = store_lookup_policy(s, dip);
	return p != NULL && p->tenant[0] != '\0' ? grant_has_tenant(g, p->tenant) : grant_has_dip(g, dip);
}

static int deny_kind(const struct author *a, const struct change *c, struct error *err)
{
	return error_set(err, ERR_DENIED, "%s may not change objects of the kind \"%s\"; that takes the role operator",
	                 a->text, object_type_of(c->key.kind)->name);
}

static int deny_addr(const struct author *a, const char *field, const struct ip_addr *addr, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	return error_set(err, ERR_DENIED, "%s: %s is not granted to %s", field, ip_addr_format(addr, text), a->text);
}

static int check_tenant(const struct author *a, const char *tenant, struct error *err)
{
	if (grant_has_tenant(a->grant, tenant))
		return 0;
	return error_set(err, ERR_DENIED, "tenant: \"%s\" is not granted to %s", tenant, a->text);
}

// ---- muxes, hosts and placers ----

// An operator who has asked for ownership needs no word about defaults.
static const char *ownership_hint(const struct author *a)
{
	return a->store->settings.ownership == OWNERSHIP_DEFAULT ? DEFAULTS_HINT : "";
}

static int check_own_node(const struct author *a, const struct change *c, struct error *err)
{
	char known[IP_ADDR_TEXT_BYTES];
	char tried[IP_ADDR_TEXT_BYTES];
	const bool is_mux = c->key.kind == OBJECT_MUX;
	if (c->is_delete || strcmp(c->key.name, a->who->name) != 0)
		return deny_kind(a, c, err);
	const struct node_info *old = (is_mux ? store_lookup_mux : store_lookup_host)(a->store, c->key.name);
	if (old == NULL || !store_enforces_ownership(a->store))
		return 0;
	const bool is_first = !ip_addr_equal(&old->addr, &c->node.addr);
	if (!is_first && ip_addr_equal(&old->addr6, &c->node.addr6))
		return 0;
	return error_set(err, ERR_DENIED, "address: %s has %s, not %s; `anantactl %s set %s --address` changes it%s",
	                 a->text, ip_addr_format(is_first ? &old->addr : &old->addr6, known),
	                 ip_addr_format(is_first ? &c->node.addr : &c->node.addr6, tried), is_mux ? "mux" : "host",
	                 c->key.name, ownership_hint(a));
}

// A member of a tenant's groups passes the walls of the tenant's other VMs.
static int check_tenants_of_policy(const struct author *a, const struct change *c, struct error *err)
{
	const struct dip_policy *old = store_lookup_policy(a->store, &c->key.addr);
	if (old != NULL && !c->is_delete && fields_equal(&dip_policy_record, old, c->policy))
		return 0;
	if (old != NULL && old->tenant[0] != '\0' && !grant_has_tenant(a->grant, old->tenant))
		return deny_addr(a, "dip", &c->key.addr, err);
	return c->is_delete || c->policy->tenant[0] == '\0' ? 0 : check_tenant(a, c->policy->tenant, err);
}

static int deny_prefix(const struct author *a, const char *field, const struct ip_addr *addr, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	return error_set(
		err, ERR_DENIED,
		"%s: %s is not in the prefixes of host \"%s\"; an operator attaches it, or runs `anantactl host set "
		"%s --prefixes`%s",
		field, ip_addr_format(addr, text), a->who->name, a->who->name, ownership_hint(a));
}

// What an operator has attached, the host may complete (the MAC address) and detach.
static int check_agent(const struct author *a, const struct change *c, struct error *err)
{
	if (c->key.kind == OBJECT_HOST)
		return check_own_node(a, c, err);
	if (c->key.kind != OBJECT_DIP && c->key.kind != OBJECT_DIP_POLICY)
		return deny_kind(a, c, err);
	const struct dip_info *old = store_lookup_dip(a->store, &c->key.addr);
	const bool is_own = old != NULL && strcmp(old->host, a->who->name) == 0;
	const bool attaches = c->key.kind == OBJECT_DIP && !c->is_delete;
	if (attaches ? strcmp(c->dip.host, a->who->name) != 0 : old != NULL && !is_own)
		return error_set(err, ERR_DENIED, "the agent of %s may change the DIPs of its own host only", a->who->name);
	if (!store_enforces_ownership(a->store))
		return 0;
	if (c->key.kind == OBJECT_DIP_POLICY)
		return check_tenants_of_policy(a, c, err);
	if (attaches && !is_own && !grant_has_dip(a->grant, &c->dip.dip))
		return deny_prefix(a, "dip", &c->dip.dip, err);
	const bool has_new_via =
		attaches && dip_info_has_via(&c->dip) && !(is_own && ip_addr_equal(&old->via, &c->dip.via));
	return has_new_via && !grant_has_dip(a->grant, &c->dip.via) ? deny_prefix(a, "via", &c->dip.via, err) : 0;
}

static int check_placer(const struct author *a, const struct change *c, struct error *err)
{
	const struct grant *g = a->grant;
	if (c->key.kind != OBJECT_DIP && c->key.kind != OBJECT_DIP_POLICY)
		return deny_kind(a, c, err);
	if (g != NULL && g->n_dips > 0 && !grant_has_dip(g, &c->key.addr))
		return deny_addr(a, "dip", &c->key.addr, err);
	const bool has_via = c->key.kind == OBJECT_DIP && !c->is_delete && dip_info_has_via(&c->dip);
	if (g != NULL && g->n_dips > 0 && has_via && !grant_has_dip(g, &c->dip.via))
		return deny_addr(a, "via", &c->dip.via, err);
	if (g == NULL || g->n_tenants == 0)
		return 0;
	const struct change of_dip = { .key = c->key, .is_delete = true }; // it names no tenant itself
	return check_tenants_of_policy(a, c->key.kind == OBJECT_DIP_POLICY ? c : &of_dip, err);
}

// ---- tenants ----

static int check_verb(const struct author *a, enum grant_verb verb, struct error *err)
{
	if (a->grant != NULL && (a->grant->verbs & verb) != 0)
		return 0;
	return error_set(err, ERR_DENIED, "the grant of %s does not have the verb \"%s\"", a->text,
	                 field_word_of(grant_verbs, verb)->text);
}

static int check_dip_of_vip(const struct author *a, const struct vip_config *old, const struct ip_addr *dip,
                            struct error *err)
{
	const bool is_known = old != NULL && vip_config_has_dip(old, dip);
	return rights_has_dip(a->store, a->grant, dip) || is_known ? 0 : deny_addr(a, "dips", dip, err);
}

// These fields decide what a VIP gets of the muxes that all tenants share. NULL is a VIP without them.
static bool has_same_share(const struct vip_config *a, const struct vip_config *b)
{
	static const struct vip_config plain;
	a = a != NULL ? a : &plain;
	b = b != NULL ? b : &plain;
	return a->weight == b->weight && a->on_overload == b->on_overload &&
	       fields_equal(&vip_limits_record, &a->limits, &b->limits);
}

// A prefix must be granted as a whole. What passes no mux escapes limits and fair shares, so only operators say "direct".
static int check_vm(const struct author *a, const struct vip_config *old, const struct vip_config *vip,
                    struct error *err)
{
	const struct ip_prefix prefix = vip_config_prefix(vip);
	bool is_granted = vip->vm.prefix_bits == 0 || (old != NULL && vip_config_prefix(old).bits <= prefix.bits);
	for (uint32_t i = 0; !is_granted && i < a->grant->n_vips; i++)
		is_granted = a->grant->vips[i].bits <= prefix.bits && ip_prefix_contains(&a->grant->vips[i], &vip->vip);
	if (!is_granted)
		return deny_addr(a, "vm.prefix_length", &vip->vip, err);
	if (vip->vm.is_direct && (old == NULL || !old->vm.is_direct))
		return error_set(err, ERR_DENIED, "vm.direct: only an operator may set it");
	return check_dip_of_vip(a, old, &vip->vm.dip, err);
}

static int check_vip(const struct author *a, const struct change *c, struct error *err)
{
	const struct vip_config *old = store_lookup_vip(a->store, &c->key.addr);
	const struct vip_config *vip = c->is_delete ? NULL : c->vip;
	int code = check_verb(a, vip != NULL ? GRANT_APPLY : GRANT_DELETE, err);
	if (code != 0)
		return code;
	if (old != NULL ? !grant_has_tenant(a->grant, old->tenant) : !grant_has_vip(a->grant, &c->key.addr))
		return deny_addr(a, "vip", &c->key.addr, err);
	if (!has_same_share(old, vip))
		return error_set(
			err, ERR_DENIED,
			"weight, limits, on_overload: only an operator may change them, or delete a VIP that has them");
	if (vip == NULL)
		return 0;
	code = check_tenant(a, vip->tenant, err);
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		for (uint32_t k = 0; code == 0 && k < vip->endpoints[i].n_dips; k++)
			code = check_dip_of_vip(a, old, &vip->endpoints[i].dips[k].dip, err);
	for (uint32_t i = 0; code == 0 && i < vip->n_snat_dips; i++)
		code = check_dip_of_vip(a, old, &vip->snat_dips[i], err);
	return code == 0 && vip_config_has_vm(vip) ? check_vm(a, old, vip, err) : code;
}

static int check_drain(const struct author *a, const struct object_key *key, struct error *err)
{
	struct ip_addr addr;
	const int code = check_verb(a, GRANT_DRAIN, err);
	if (code != 0)
		return code;
	if (ip_addr_parse(key->name, &addr, NULL) != 0)
		return rights_has_dip(a->store, a->grant, &key->addr) ? 0 : deny_addr(a, "dip", &key->addr, err);
	const struct vip_config *vip = store_lookup_vip(a->store, &addr);
	return vip != NULL && grant_has_tenant(a->grant, vip->tenant) ? 0 : deny_addr(a, "vip", &addr, err);
}

static int check_group(const struct author *a, const struct change *c, struct error *err)
{
	const struct security_group *old = store_lookup_group(a->store, &c->key.addr);
	const int code = check_verb(a, GRANT_GROUPS, err);
	if (code != 0)
		return code;
	if (!c->is_delete)
		return check_tenant(a, c->group->tenant, err);
	if (old != NULL && grant_has_tenant(a->grant, old->tenant))
		return 0;
	return error_set(err, ERR_DENIED, "group: %s has no such group", a->text);
}

static int check_members(const struct author *a, const struct change *c, struct error *err)
{
	static const struct dip_policy none;
	const struct dip_policy *old = store_lookup_policy(a->store, &c->key.addr);
	const int code = check_verb(a, GRANT_GROUPS, err);
	if (code != 0)
		return code;
	if (!rights_has_dip(a->store, a->grant, &c->key.addr))
		return deny_addr(a, "dip", &c->key.addr, err);
	old = old != NULL ? old : &none;
	if (c->is_delete || c->policy->egress_pps != old->egress_pps || c->policy->egress_bps != old->egress_bps)
		return error_set(err, ERR_DENIED, "only an operator may change a DIP's limits or take its tenant away");
	return check_tenant(a, c->policy->tenant, err);
}

static int check_of_tenant(const struct author *a, const struct change *c, struct error *err)
{
	if (c->key.kind == OBJECT_VIP)
		return check_vip(a, c, err);
	if (c->key.kind == OBJECT_DRAIN)
		return check_drain(a, &c->key, err);
	if (c->key.kind == OBJECT_GROUP)
		return check_group(a, c, err);
	return c->key.kind == OBJECT_DIP_POLICY ? check_members(a, c, err) : deny_kind(a, c, err);
}

int rights_check_change(const struct store *s, const struct identity *who, const struct change *c, struct error *err)
{
	if (who->role == IDENTITY_OPERATOR)
		return 0;
	struct author a = { .store = s, .who = who, .grant = store_lookup_grant(s, who) };
	identity_format(who, a.text);
	switch (who->role) {
	case IDENTITY_AGENT: return check_agent(&a, c, err);
	case IDENTITY_MUX: return c->key.kind == OBJECT_MUX ? check_own_node(&a, c, err) : deny_kind(&a, c, err);
	case IDENTITY_PLACER: return check_placer(&a, c, err);
	case IDENTITY_TENANT: return check_of_tenant(&a, c, err);
	case IDENTITY_NONE:
	case IDENTITY_MANAGER:
	case IDENTITY_OPERATOR:
	case IDENTITY_VIEWER: break;
	}
	return deny_kind(&a, c, err);
}
