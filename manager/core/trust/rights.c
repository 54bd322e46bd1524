#include "manager/core/trust/rights.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/base/sorted.h"
#include "common/model/objects/machine.h"
#include "common/model/objects/covered.h"
#include "common/model/replay/old_schemas.h"
#include "common/model/value_text.h"
#include "manager/core/access/access_rules.h"

struct author {
	const struct store *store;
	const struct identity *who;
	const struct grant *grant; // NULL: it has none
	char text[IDENTITY_TEXT_BYTES];
};

// Returns true if `hosts.tenants` lets this host run any VM. A grant that lists tenants still confines its host, and a
// tenant's own machine gets no rights over other tenants.
static bool runs_any_vm(const struct store *s, const struct identity *who)
{
	if (who->role != IDENTITY_AGENT || s->settings.host_tenants != HOST_TENANTS_ALL)
		return false;
	const struct grant *g = store_lookup_grant(s, who);
	const struct object_key key = object_key_of_name(OBJECT_JOIN, who->name);
	const struct join *j = store_lookup(s, &key);
	return (g == nullptr || g->n_tenants == 0) && (j == nullptr || j->tenant[0] == '\0');
}

static bool has_tenant(const struct author *a, const char *tenant)
{
	return grant_has_tenant(a->grant, tenant) || runs_any_vm(a->store, a->who);
}

bool rights_has_dip(const struct store *s, const struct grant *g, const struct ip_addr *dip)
{
	const struct dip_policy *p = store_lookup_policy(s, dip);
	if (p != nullptr && p->tenant[0] != '\0')
		return grant_has_tenant(g, p->tenant);
	return grant_has_dip(g, dip) && store_lookup_machine(s, dip) == nullptr &&
	       !network_prefixes_contain(&s->settings, dip);
}

bool rights_grant_has_network(enum identity_role role, const struct grant *g, const char *tenant)
{
	if (role == IDENTITY_PLACER && (g == nullptr || g->n_tenants + g->n_dips == 0))
		return true;
	if (role == IDENTITY_PLACER || role == IDENTITY_AGENT || role == IDENTITY_TENANT)
		return grant_has_tenant(g, tenant);
	return role != IDENTITY_MUX && role != IDENTITY_GATEWAY;
}

bool rights_has_network(const struct store *s, const struct identity *who, const char *tenant)
{
	return rights_grant_has_network(who->role, store_lookup_grant(s, who), tenant) || runs_any_vm(s, who);
}

int rights_deny_network(const struct identity *who, struct error *err)
{
	return error_set(err, ERR_DENIED, "network: no tenant that is granted to %s has this network; see %s",
	                 IDENTITY_TEXT(who),
	                 who->role == IDENTITY_AGENT ? "`anantactl host set --tenants`, or the setting hosts.tenants"
	                                             : "`anantactl grant set`");
}

// A host may complete, stop, restart and detach a DIP that an operator has attached there.
int rights_check_member(const struct store *s, const struct identity *who, const struct change *c,
                        const struct network *network, struct error *err)
{
	if (c->key.kind != OBJECT_DIP && c->key.kind != OBJECT_DIP_POLICY)
		return 0;
	if (who->role == IDENTITY_AGENT && c->key.kind == OBJECT_DIP) {
		const struct dip_info *old = store_lookup_address(s, &c->key.addr);
		if (c->is_delete || c->dip.move.step == MOVE_STOP || store_concerns_sharing(s, c))
			return 0;
		if (old != nullptr && strcmp(old->host, who->name) == 0 && strcmp(old->vm, c->dip.vm) == 0)
			return 0;
	}
	return rights_has_network(s, who, network->tenant) ? 0 : rights_deny_network(who, err);
}

// The prefixes of a grant do not apply to members, whose tenant decides instead (rights_check_member).
static bool may_attach(const struct store *s, const struct grant *g, const struct ip_addr *dip)
{
	return grant_has_dip(g, dip) || network_prefixes_contain(&s->settings, dip);
}

bool rights_is_confined(const struct store *s, const struct identity *who)
{
	return who->role == IDENTITY_TENANT || (who->role == IDENTITY_PLACER && store_lookup_grant(s, who) != nullptr);
}

static int deny_kind(const struct author *a, const struct change *c, struct error *err)
{
	return error_set(err, ERR_DENIED, "%s may not change objects of the kind \"%s\"; that needs the role operator",
	                 a->text, object_type_of(c->key.kind)->name);
}

static int deny_addr(const struct author *a, const char *field, const struct ip_addr *addr, struct error *err)
{
	return error_set(err, ERR_DENIED, "%s: %s is not granted to %s", field, IP_ADDR_TEXT(addr), a->text);
}

static int check_tenant(const struct author *a, const char *tenant, struct error *err)
{
	if (has_tenant(a, tenant))
		return 0;
	return error_set(err, ERR_DENIED, "tenant: \"%s\" is not granted to %s", tenant, a->text);
}

// ---- muxes, hosts and placers ----

static int check_own_node(const struct author *a, const struct change *c, struct error *err)
{
	const bool is_mux = c->key.kind == OBJECT_MUX;
	if (c->is_delete || strcmp(c->key.name, a->who->name) != 0)
		return deny_kind(a, c, err);
	const struct node_info *old = (is_mux ? store_lookup_mux : store_lookup_host)(a->store, c->key.name);
	if (old == nullptr || !store_enforces_ownership(a->store))
		return 0;
	const bool is_first = !ip_addr_equal(&old->addr, &c->node.addr);
	if (!is_first && ip_addr_equal(&old->addr6, &c->node.addr6))
		return 0;
	return error_set(err, ERR_DENIED, "address: %s has %s, not %s; `anantactl %s set %s --address` changes it", a->text,
	                 IP_ADDR_TEXT(is_first ? &old->addr : &old->addr6),
	                 IP_ADDR_TEXT(is_first ? &c->node.addr : &c->node.addr6), is_mux ? "mux" : "host", c->key.name);
}

// Checks that the author is granted the old and the new tenant of a policy. A member of a tenant's security groups
// passes the firewalls of the tenant's other VMs.
static int check_tenants_of_policy(const struct author *a, const struct change *c, struct error *err)
{
	const struct dip_policy *old = store_lookup_policy(a->store, &c->key.addr);
	if (old != nullptr && !c->is_delete && fields_equal(&dip_policy_record, old, c->policy))
		return 0;
	if (old != nullptr && old->tenant[0] != '\0' && !has_tenant(a, old->tenant))
		return deny_addr(a, "dip", &c->key.addr, err);
	return c->is_delete || c->policy->tenant[0] == '\0' ? 0 : check_tenant(a, c->policy->tenant, err);
}

static int deny_prefix(const struct author *a, const char *field, const struct ip_addr *addr, struct error *err)
{
	return error_set(
		err, ERR_DENIED,
		"%s: %s is not in the prefixes of host \"%s\"; an operator attaches it, or runs `anantactl host set "
		"%s --prefixes`",
		field, IP_ADDR_TEXT(addr), a->who->name, a->who->name);
}

int rights_check_takeover(const struct store *s, const struct identity *agent, const struct dip_info *dip,
                          struct error *err)
{
	if (runs_any_vm(s, agent) && !dip_info_is_machine(dip))
		return 0;
	const struct grant *g = store_lookup_grant(s, agent);
	const char *owner = store_owner(s, &dip->dip);
	const bool has_dip = may_attach(s, g, &dip->dip);
	if (!has_dip || (!replays_before(s, SCHEMA_OWNERS) && dip_info_has_via(dip) && !grant_has_dip(g, &dip->via)))
		return error_set(err, ERR_DENIED,
		                 "%s: %s is not in the prefixes of host \"%s\"; an operator or a placer prepares the move, or "
		                 "runs `anantactl host set %s --prefixes`",
		                 has_dip ? "via" : "dip", IP_ADDR_TEXT(has_dip ? &dip->via : &dip->dip), agent->name,
		                 agent->name);
	if (owner[0] != '\0' && !grant_has_tenant(g, owner))
		return error_set(
			err, ERR_DENIED,
			"tenant: the tenant of %s is not granted to host \"%s\"; see `anantactl host set %s --tenants`",
			IP_ADDR_TEXT(&dip->dip), agent->name, agent->name);
	return 0;
}

// A host may complete a DIP that an operator has attached there with its MAC address, and may detach it.
static int check_agent(const struct author *a, const struct change *c, struct error *err)
{
	if (c->key.kind == OBJECT_HOST)
		return check_own_node(a, c, err);
	if (c->key.kind != OBJECT_DIP && c->key.kind != OBJECT_DIP_POLICY)
		return deny_kind(a, c, err);
	const struct dip_info *old = store_lookup_address(a->store, &c->key.addr);
	const bool is_own = old != nullptr && strcmp(old->host, a->who->name) == 0;
	const bool attaches = c->key.kind == OBJECT_DIP && !c->is_delete;
	if (attaches ? strcmp(c->dip.host, a->who->name) != 0 : old != nullptr && !is_own)
		return error_set(err, ERR_DENIED, "the agent of %s may change the DIPs of its own host only", a->who->name);
	if (!store_enforces_ownership(a->store) || (attaches && c->dip.move.step == MOVE_STOP))
		return 0;
	if (c->key.kind == OBJECT_DIP_POLICY)
		return check_tenants_of_policy(a, c, err);
	const bool takes_over = old != nullptr && runs_any_vm(a->store, a->who);
	if (attaches && !is_own && !takes_over && !may_attach(a->store, a->grant, &c->dip.dip))
		return deny_prefix(a, "dip", &c->dip.dip, err);
	if (attaches && !is_own && old != nullptr && !replays_before(a->store, SCHEMA_OWNERS) &&
	    rights_check_takeover(a->store, a->who, old, err) != 0)
		return ERR_DENIED;
	const bool has_new_via =
		attaches && dip_info_has_via(&c->dip) && !((is_own || takes_over) && ip_addr_equal(&old->via, &c->dip.via));
	return has_new_via && !grant_has_dip(a->grant, &c->dip.via) ? deny_prefix(a, "via", &c->dip.via, err) : 0;
}

static int check_placer(const struct author *a, const struct change *c, struct error *err)
{
	const struct grant *g = a->grant;
	if (c->key.kind != OBJECT_DIP && c->key.kind != OBJECT_DIP_POLICY)
		return deny_kind(a, c, err);
	if (g != nullptr && g->n_dips > 0 && !may_attach(a->store, g, &c->key.addr))
		return deny_addr(a, "dip", &c->key.addr, err);
	const bool has_via = c->key.kind == OBJECT_DIP && !c->is_delete && dip_info_has_via(&c->dip);
	if (g != nullptr && g->n_dips > 0 && has_via && !grant_has_dip(g, &c->dip.via))
		return deny_addr(a, "via", &c->dip.via, err);
	if (g == nullptr || g->n_tenants == 0)
		return 0;
	const struct change of_dip = { .key = c->key, .is_delete = true }; // it names no tenant itself
	return check_tenants_of_policy(a, c->key.kind == OBJECT_DIP_POLICY ? c : &of_dip, err);
}

// ---- tenants ----

static int check_verb(const struct author *a, enum grant_verb verb, struct error *err)
{
	if (a->grant != nullptr && (a->grant->verbs & verb) != 0)
		return 0;
	return error_set(err, ERR_DENIED, "the grant of %s does not have the verb \"%s\"", a->text,
	                 field_word_of(grant_verbs, verb)->text);
}

// Returns true if the DIP belonged to a deleted VM of the VIP's tenant. Such an address can come back into use only as
// the author's own.
static bool is_deleted_own(const struct author *a, const struct vip_config *old, const struct ip_addr *dip)
{
	const struct object_key key = object_key_of_binding(&old->vip, dip);
	const struct store_mark *binding = store_lookup_mark(a->store, &key);
	return binding != nullptr && store_lookup_address(a->store, dip) == nullptr &&
	       strcmp(binding->info.tenant, old->tenant) == 0;
}

// A document may keep a DIP that is not the author's, but must not reach more of that DIP. `is_kept` says that the old
// VIP used the DIP in the same way.
static int check_dip_of_vip(const struct author *a, const struct vip_config *old, const struct vip_config *vip,
                            const struct ip_addr *dip, bool is_kept, struct error *err)
{
	if (vip->network[0] != '\0') // the rules allow only addresses of that network, which is its tenant's
		return 0;
	if (!is_kept && old != nullptr && (replays_before(a->store, SCHEMA_OWNERS) || is_deleted_own(a, old, dip)))
		is_kept = vip_config_has_dip(old, dip);
	return is_kept || rights_has_dip(a->store, a->grant, dip) ? 0 : deny_addr(a, "dips", dip, err);
}

// Returns true if the endpoint reaches no more of the DIP than the old one did. Probes pass a VM's security groups, so
// they count too.
static bool keeps_use(const struct endpoint *old, const struct endpoint *e, const struct endpoint_dip *dip)
{
	const struct endpoint_dip *was = old != nullptr ? endpoint_lookup_backend(old, &dip->dip, dip->port) : nullptr;
	return was != nullptr && endpoint_last_port(e) <= endpoint_last_port(old) &&
	       (!endpoint_is_probed(e, dip) ||
	        fields_equal(&probe_record, endpoint_probe_of(old, was), endpoint_probe_of(e, dip)));
}

static bool keeps_snat(const struct vip_config *old, const struct ip_addr *dip)
{
	return old != nullptr &&
	       sorted_lookup(dip, old->snat_dips, old->n_snat_dips, sizeof *dip, ip_addr_compare_items) != nullptr;
}

// If all DIPs of an endpoint are drained, they still get new connections. In that case, returns one that an operator
// has drained. Otherwise returns NULL.
static const struct ip_addr *find_voided_drain(const struct store *s, const struct ip_addr *vip,
                                               const struct endpoint *e)
{
	const struct ip_addr *found = nullptr;
	for (uint32_t i = 0; e != nullptr && s->drains.n > 0 && i < e->n_dips; i++) {
		const struct ip_addr *dip = &e->dips[i].dip;
		struct object_key of_vip = object_key_of_addr(OBJECT_DRAIN, dip);
		ip_addr_format(vip, of_vip.name);
		const struct store_mark *drains[] = { store_lookup_drain(s, dip, vip), store_lookup_mark(s, &of_vip) };
		if (store_lookup_member(s, vip, dip) == nullptr || store_lookup_closed_port(s, dip) != nullptr)
			continue;
		if (drains[0] == nullptr)
			return nullptr;
		if (drains[0]->info.is_of_operator || (drains[1] != nullptr && drains[1]->info.is_of_operator))
			found = dip;
	}
	return found;
}

static int check_endpoint(const struct author *a, const struct vip_config *old, const struct vip_config *vip,
                          const struct endpoint *e, struct error *err)
{
	const struct endpoint *was = old != nullptr ? vip_config_lookup_endpoint(old, e->protocol, e->port) : nullptr;
	for (uint32_t i = 0; i < e->n_dips; i++)
		TRY(check_dip_of_vip(a, old, vip, &e->dips[i].dip, keeps_use(was, e, &e->dips[i]), err));
	const struct ip_addr *drained = find_voided_drain(a->store, &vip->vip, e);
	if (drained == nullptr || find_voided_drain(a->store, &vip->vip, was) != nullptr)
		return 0;
	return error_set(err, ERR_DENIED,
	                 "dips: an operator has drained %s, so endpoint \"%s\" needs another backend that runs",
	                 IP_ADDR_TEXT(drained), e->name);
}

// Returns true if the change would let a VIP escape a black hole or a diversion. Such a mark ends with its VIP, and
// covers only the VIP's prefix.
static bool sheds_mark(const struct store *s, const struct vip_config *old, const struct vip_config *vip)
{
	if (replays_before(s, SCHEMA_OWNERS) || old == nullptr ||
	    (vip != nullptr && vip->vm.prefix_bits == old->vm.prefix_bits))
		return false;
	return store_lookup_vip_mark(s, OBJECT_VIP_BLACKHOLE, &old->vip) != nullptr ||
	       store_lookup_vip_mark(s, OBJECT_VIP_DIVERT, &old->vip) != nullptr;
}

// Compares the fields that decide a VIP's share of the muxes, which serve all tenants. NULL stands for a VIP without
// those fields.
static bool has_same_share(const struct vip_config *a, const struct vip_config *b, bool ignores_limits)
{
	static const struct vip_config plain;
	a = a != nullptr ? a : &plain;
	b = b != nullptr ? b : &plain;
	return a->weight == b->weight && a->on_overload == b->on_overload &&
	       (ignores_limits || fields_equal(&vip_limits_record, &a->limits, &b->limits));
}

// Checks a floating IP, whose prefix must be granted as a whole. Traffic that passes no mux escapes limits and fair
// shares, so only operators may set "direct".
static int check_vm(const struct author *a, const struct vip_config *old, const struct vip_config *vip,
                    struct error *err)
{
	const struct ip_prefix prefix = vip_config_prefix(vip);
	bool is_granted = vip->vm.prefix_bits == 0 || (old != nullptr && vip_config_prefix(old).bits <= prefix.bits);
	for (uint32_t i = 0; !is_granted && i < a->grant->n_vips; i++)
		is_granted = a->grant->vips[i].bits <= prefix.bits && ip_prefix_contains(&a->grant->vips[i], &vip->vip);
	if (!is_granted)
		return deny_addr(a, "vm.prefix_length", &vip->vip, err);
	if (vip->vm.is_direct && (old == nullptr || !old->vm.is_direct))
		return error_set(err, ERR_DENIED, "vm.direct: only an operator may set it");
	return check_dip_of_vip(a, old, vip, &vip->vm.dip, old != nullptr && ip_addr_equal(&old->vm.dip, &vip->vm.dip),
	                        err);
}

// Returns true if the address is in the grant's prefixes or in a pool of the tenant. Outside both, a free address gets
// the same refusal as another tenant's address.
static bool may_create(const struct author *a, const struct ip_addr *addr, const struct vip_config *vip)
{
	if (vip != nullptr && vip->is_private) // the rules keep it in its tenant's network
		return grant_has_tenant(a->grant, vip->tenant);
	const struct pool *pool = vip != nullptr ? store_lookup_pool(a->store, vip->pool) : nullptr;
	return grant_has_vip(a->grant, addr) || (pool != nullptr && grant_has_tenant(a->grant, vip->tenant) &&
	                                         pool_lists_tenant(pool, vip->tenant) && pool_has_addr(pool, addr));
}

static int check_vip(const struct author *a, const struct change *c, struct error *err)
{
	const struct vip_config *old = store_lookup_vip(a->store, &c->key.addr);
	const struct vip_config *vip = c->is_delete ? nullptr : c->vip;
	TRY(check_verb(a, vip != nullptr ? GRANT_APPLY : GRANT_DELETE, err));
	// An unplaced VIP comes here again with its address.
	if (vip != nullptr && vip_is_unplaced(vip) && !replays_before(a->store, SCHEMA_SITES))
		return check_tenant(a, vip->tenant, err);
	if (old != nullptr ? !grant_has_tenant(a->grant, old->tenant) : !may_create(a, &c->key.addr, vip))
		return deny_addr(a, "vip", &c->key.addr, err);
	const bool may_limit = !replays_before(a->store, SCHEMA_CLUSTERS) && (a->grant->verbs & GRANT_LIMITS) != 0;
	if (!has_same_share(old, vip, may_limit))
		return error_set(
			err, ERR_DENIED,
			"weight, limits, on_overload: only an operator may change them, or delete a VIP that has them%s",
			has_same_share(old, vip, true) ? "; a grant with the verb \"limits\" allows limits" : "");
	if (sheds_mark(a->store, old, vip))
		return error_set(err, ERR_DENIED,
		                 "vip: it is withdrawn or diverted, so only an operator may delete it or change its prefix");
	if (vip == nullptr)
		return 0;
	TRY(check_tenant(a, vip->tenant, err));
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		TRY(check_endpoint(a, old, vip, &vip->endpoints[i], err));
	for (uint32_t i = 0; i < vip->n_snat_dips; i++)
		TRY(check_dip_of_vip(a, old, vip, &vip->snat_dips[i], keeps_snat(old, &vip->snat_dips[i]), err));
	return vip_config_has_vm(vip) ? check_vm(a, old, vip, err) : 0;
}

static int check_drain(const struct author *a, const struct object_key *key, struct error *err)
{
	struct ip_addr addr;
	TRY(check_verb(a, GRANT_DRAIN, err));
	if (ip_addr_parse(key->name, &addr, nullptr) != 0)
		return rights_has_dip(a->store, a->grant, &key->addr) ? 0 : deny_addr(a, "dip", &key->addr, err);
	const struct vip_config *vip = store_lookup_vip(a->store, &addr);
	return vip != nullptr && grant_has_tenant(a->grant, vip->tenant) ? 0 : deny_addr(a, "vip", &addr, err);
}

static int check_undrain(const struct author *a, const struct object_key *key, struct error *err)
{
	const struct store_mark *drain = store_lookup_mark(a->store, key);
	TRY(check_drain(a, key, err));
	if (drain == nullptr || !drain->info.is_of_operator)
		return 0;
	return error_set(err, ERR_DENIED, "drain: an operator has drained the DIP, so only an operator may undrain it");
}

static int check_group(const struct author *a, const struct change *c, struct error *err)
{
	const struct security_group *old = store_lookup_group(a->store, &c->key.addr);
	TRY(check_verb(a, GRANT_GROUPS, err));
	if (!c->is_delete)
		return check_tenant(a, c->group->tenant, err);
	if (old != nullptr && grant_has_tenant(a->grant, old->tenant))
		return 0;
	return error_set(err, ERR_DENIED, "group: %s has no such security group", a->text);
}

static int check_network(const struct author *a, const struct change *c, struct error *err)
{
	const struct network *old = store_lookup_network(a->store, &c->key.addr);
	TRY(check_verb(a, GRANT_NETWORKS, err));
	if (!c->is_delete)
		return check_tenant(a, c->network->tenant, err);
	return old != nullptr && grant_has_tenant(a->grant, old->tenant) ? 0 : rights_deny_network(a->who, err);
}

static int check_members(const struct author *a, const struct change *c, struct error *err)
{
	static const struct dip_policy none;
	const struct dip_policy *old = store_lookup_policy(a->store, &c->key.addr);
	TRY(check_verb(a, GRANT_GROUPS, err));
	if (!rights_has_dip(a->store, a->grant, &c->key.addr))
		return deny_addr(a, "dip", &c->key.addr, err);
	old = old != nullptr ? old : &none;
	if (c->is_delete || c->policy->egress_pps != old->egress_pps || c->policy->egress_bps != old->egress_bps)
		return error_set(err, ERR_DENIED, "only an operator may change a DIP's limits or take its tenant away");
	return check_tenant(a, c->policy->tenant, err);
}

static int check_of_tenant(const struct author *a, const struct change *c, struct error *err)
{
	if (c->key.kind == OBJECT_VIP)
		return check_vip(a, c, err);
	if (c->key.kind == OBJECT_DRAIN)
		return (c->is_delete ? check_undrain : check_drain)(a, &c->key, err);
	if (c->key.kind == OBJECT_GROUP)
		return check_group(a, c, err);
	if (c->key.kind == OBJECT_NETWORK)
		return check_network(a, c, err);
	return c->key.kind == OBJECT_DIP_POLICY ? check_members(a, c, err) : deny_kind(a, c, err);
}

// ---- shared addresses ----

// If a tenant shares an address, each sharer must have a tenant in its policy. The prefixes of a grant are not enough,
// because they can change and leave the sharers with different tenants.
static int check_shared_dip(const struct author *a, const char *field, const struct ip_addr *dip, struct error *err)
{
	if (a->who->role == IDENTITY_PLACER)
		return check_placer(a, &(struct change){ .key = object_key_of_addr(OBJECT_DIP, dip), .is_delete = true }, err);
	const char *owner = store_owner(a->store, dip);
	if (owner[0] == '\0' && rights_has_dip(a->store, a->grant, dip))
		return error_set(err, ERR_DENIED,
		                 "%s: a VM needs a tenant to share an address; run `anantactl dip set --tenant`", field);
	return rights_has_dip(a->store, a->grant, dip) ? 0 : deny_addr(a, field, dip, err);
}

// The rules keep a new address of a private network within the network of its sharers.
static int check_shared_address(const struct author *a, const struct ip_addr *addr, struct error *err)
{
	const struct dip_info *old = store_lookup_address(a->store, addr);
	if (old != nullptr && dip_info_is_shared(old))
		return check_shared_dip(a, "dip", addr, err);
	const bool has_all = a->who->role == IDENTITY_PLACER && (a->grant == nullptr || a->grant->n_dips == 0);
	return has_all || may_attach(a->store, a->grant, addr) ? 0 : deny_addr(a, "dip", addr, err);
}

// A host needs no prefix for a claim: the sharing is its permission, and the rules ignore a claim without one.
static int check_sharing(const struct author *a, const struct change *c, struct error *err)
{
	const enum sharing_step step = c->is_delete ? SHARING_SET : c->dip.sharing.step;
	const enum identity_role role = a->who->role;
	if (role == IDENTITY_AGENT && step != SHARING_SET && strcmp(c->dip.host, a->who->name) == 0)
		return 0;
	if (step > SHARING_SET || (role != IDENTITY_TENANT && role != IDENTITY_PLACER))
		return error_set(err, ERR_DENIED, "%s may not change a shared address in this way", a->text);
	if (role == IDENTITY_TENANT)
		TRY(check_verb(a, GRANT_NETWORKS, err));
	TRY(check_shared_address(a, &c->key.addr, err));
	for (uint32_t i = 0; !c->is_delete && i < c->dip.sharing.n_sharers; i++)
		TRY(check_shared_dip(a, "between", &c->dip.sharing.sharers[i], err));
	return 0;
}

int rights_check_change(const struct store *s, const struct identity *who, const struct change *c, struct error *err)
{
	if (who->role == IDENTITY_OPERATOR)
		return 0;
	if (c->key.kind == OBJECT_ACCESS)
		return access_rules_check_right(s, who, c, err);
	struct author a = { .store = s, .who = who, .grant = store_lookup_grant(s, who) };
	identity_format(who, a.text);
	if (store_concerns_sharing(s, c))
		return check_sharing(&a, c, err);
	// Only an operator gives a machine to a tenant.
	if (c->key.kind == OBJECT_DIP_POLICY && who->role != IDENTITY_TENANT &&
	    store_lookup_machine(s, &c->key.addr) != nullptr)
		return deny_addr(&a, "dip", &c->key.addr, err);
	switch (who->role) {
	case IDENTITY_AGENT: return check_agent(&a, c, err);
	case IDENTITY_MUX: return c->key.kind == OBJECT_MUX ? check_own_node(&a, c, err) : deny_kind(&a, c, err);
	case IDENTITY_PLACER: return check_placer(&a, c, err);
	case IDENTITY_TENANT: return check_of_tenant(&a, c, err);
	case IDENTITY_GATEWAY:
	case IDENTITY_NONE:
	case IDENTITY_MANAGER:
	case IDENTITY_OPERATOR:
	case IDENTITY_VIEWER: break;
	}
	return deny_kind(&a, c, err);
}
