#include "manager/core/machines/machine_rules.h"

#include "common/model/replay/old_schemas.h"
#include "common/model/value_text.h"

bool machine_rules_may_share(const struct store *s, const struct change *c, const struct node_info *other,
                             const struct ip_addr *addr)
{
	return !replays_before(s, SCHEMA_SITES) && node_info_shares(&c->node, addr) && node_info_shares(other, addr) &&
	       strcmp(c->node.name, other->name) == 0;
}

static int check_dip(const struct store *s, const struct change *c, struct error *err)
{
	const struct node_info *host = store_lookup_machine(s, &c->key.addr);
	if (host != nullptr)
		return error_set(
			err, ERR_CONFLICT,
			"dip: %s is the own address of host \"%s\" and stays with it; use `anantactl host drain` or `host remove`",
			IP_ADDR_TEXT(&c->key.addr), host->name);
	if (!c->is_delete && strncmp(c->dip.interface, SHARED_MACHINE_PORT, strlen(SHARED_MACHINE_PORT)) == 0)
		return error_set(err, ERR_CONFLICT, "interface: \"%s\" is reserved for the host's own addresses",
		                 c->dip.interface);
	return 0;
}

static int check_is_vm(const struct store *s, const struct ip_addr *dip, const char *field, struct error *err)
{
	if (!dip_info_is_machine(store_lookup_dip(s, dip))) // a plan has the DIP without its host
		return 0;
	return error_set(err, ERR_CONFLICT,
	                 "%s: %s is a server's own address, and its outgoing connections do not pass the agent; list it in "
	                 "endpoints only, or under snat with \"as_is\"",
	                 field, IP_ADDR_TEXT(dip));
}

static int check_vip(const struct store *s, const struct vip_config *vip, struct error *err)
{
	for (uint32_t i = 0; !vip->snat.as_is && i < vip->n_snat_dips; i++)
		if (check_is_vm(s, &vip->snat_dips[i], "snat.dips", err) != 0)
			return ERR_CONFLICT;
	return vip_config_has_vm(vip) ? check_is_vm(s, &vip->vm.dip, "vm.dip", err) : 0;
}

int machine_rules_check(const struct store *s, const struct change *c, struct error *err)
{
	if (replays_before(s, SCHEMA_SITES))
		return 0;
	if (c->key.kind == OBJECT_DIP)
		return check_dip(s, c, err);
	return c->key.kind == OBJECT_VIP && !c->is_delete ? check_vip(s, c->vip, err) : 0;
}

static struct change attachment_of(const struct node_info *host, const struct ip_addr *addr)
{
	struct change put = { .key = object_key_of_addr(OBJECT_DIP, addr),
		                  .dip = { .dip = *addr, .interface = SHARED_MACHINE_PORT } };
	memcpy(put.dip.host, host->name, sizeof put.dip.host);
	memcpy(put.dip.vm, host->name, sizeof put.dip.vm);
	return put;
}

uint32_t machine_rules_derive(const struct store *s, const struct change *c,
                              struct change ret_dips[MACHINE_CHANGES_MAX])
{
	if (replays_before(s, SCHEMA_SITES))
		return 0;
	const struct node_info *old = store_lookup_host(s, c->key.name);
	const struct node_info *next = c->is_delete ? nullptr : &c->node;
	uint32_t n = 0;
	for (uint32_t i = 0; old != nullptr && i < 2; i++) {
		const struct ip_addr *addr = i == 0 ? &old->addr : &old->addr6;
		if (store_lookup_machine(s, addr) == old && !node_info_shares(next, addr))
			ret_dips[n++] = (struct change){ .key = object_key_of_addr(OBJECT_DIP, addr), .is_delete = true };
	}
	for (uint32_t i = 0; next != nullptr && i < 2; i++) {
		const struct ip_addr *addr = i == 0 ? &next->addr : &next->addr6;
		if (node_info_shares(next, addr) && store_lookup_address(s, addr) == nullptr)
			ret_dips[n++] = attachment_of(next, addr);
	}
	return n;
}

int machine_rules_check_listed(const struct store *s, const struct identity *agent, const struct ip_addr *dip,
                               struct error *err)
{
	if (!store_enforces_ownership(s) || grant_has_dip(store_lookup_grant(s, agent), dip))
		return 0;
	for (uint32_t i = 0; i < s->grants.n; i++) {
		const struct grant *g = store_at(&s->grants, i);
		if (g->who.role == IDENTITY_AGENT && grant_has_dip(g, dip))
			return error_set(err, ERR_DENIED,
			                 "address: %s is a VIP's DIP in the prefixes of another host; `anantactl host set %s "
			                 "--prefixes` allows it",
			                 IP_ADDR_TEXT(dip), agent->name);
	}
	return 0;
}
