#include "manager/core/state/nic_rules.h"

#include <string.h>

#include "common/model/objects/machine.h"
#include "manager/core/networks/leftovers.h"

static bool is_same(const char *a, const char *b)
{
	return strcmp(a, b) == 0;
}

// ---- the addresses of a NIC ----

size_t nic_name_length(const char *interface)
{
	const char *dot = interface[0] != '/' ? strrchr(interface, '.') : nullptr;
	const bool is_vlan = dot != nullptr && dot[1 + strspn(dot + 1, "0123456789")] == '\0';
	return is_vlan ? (size_t)(dot - interface) : strlen(interface);
}

static bool belongs_to_nic(const struct dip_info *dip)
{
	return !dip_info_is_shared(dip) && !dip_info_is_machine(dip);
}

// Returns 0 if the MAC is not known, or if it does not identify the interface, as that of a VLAN does not.
static uint64_t identifying_mac(const struct dip_info *dip)
{
	return nic_name_length(dip->interface) == strlen(dip->interface) ? leftovers_last_mac(dip) : 0;
}

// A VM's addresses stop, start and move one after the other, and a stopped one has no interface. The MAC decides then.
static bool is_same_nic(const struct cluster_state *s, const struct dip_info *a, const struct dip_info *b)
{
	if (!is_same(a->vm, b->vm) || ip_addr_equal(&a->dip, &b->dip) || !belongs_to_nic(a) || !belongs_to_nic(b))
		return false;
	if (block_index_lookup(&s->index.blocks, &a->dip) != block_index_lookup(&s->index.blocks, &b->dip))
		return false;
	const bool is_one_host = is_same(a->host, b->host);
	if (is_one_host && !a->is_stopped && !b->is_stopped)
		return is_same(a->interface, b->interface) && dip_info_is_same_card(a, b);
	if (identifying_mac(a) == 0 || identifying_mac(a) != identifying_mac(b))
		return false;
	const char *tenant = store_owner(&s->store, &a->dip);
	return is_one_host || (tenant[0] != '\0' && is_same(tenant, store_owner(&s->store, &b->dip)));
}

// The cursor walks the addresses of the DIP's host, and then those of the host that the VM has come from.
const struct dip_info *nic_rules_next_address(const struct cluster_state *s, const struct dip_info *dip,
                                              uint32_t *cursor)
{
	const uint64_t here = addr_index_key_of_name(dip->host);
	const uint64_t before = addr_index_key_of_name(dip->move.first_host);
	const uint32_t n_here = addr_index_count(&s->index.attached, here);
	for (;;) {
		const uint32_t i = (*cursor)++;
		const struct ip_addr *addr = i < n_here ? addr_index_at(&s->index.attached, here, i)
		                                        : addr_index_at(&s->index.attached, before, i - n_here);
		if (addr == nullptr)
			return nullptr;
		const struct dip_info *other = store_lookup_address(&s->store, addr);
		if (is_same_nic(s, dip, other))
			return other;
	}
}

// ---- the default firewall ----

void nic_rules_settle_firewall(const struct store *store, struct dip_policy *policy)
{
	if (!nic_rules_apply(store))
		return;
	const struct dip_policy *old = store_lookup_policy(store, &policy->dip);
	const bool was_open = dip_policy_is_open(old) && is_same(old->tenant, policy->tenant);
	if (policy->tenant[0] == '\0' || policy->n_groups > 0 || store_lookup_machine(store, &policy->dip) != nullptr)
		policy->firewall = FIREWALL_UNNAMED;
	else if (was_open && policy->firewall != FIREWALL_CLOSED)
		policy->firewall = old->firewall;
	else if (policy->firewall != FIREWALL_OPEN)
		policy->firewall = FIREWALL_CLOSED;
}

void nic_rules_name_firewall(const struct store *store, struct dip_policy *policy)
{
	if (nic_rules_apply(store) && dip_policy_is_open(policy))
		policy->firewall = FIREWALL_OPEN;
}

bool nic_rules_is_open(const struct store *store, const struct ip_addr *addr)
{
	if (!dip_policy_is_open(store_lookup_policy(store, addr)))
		return false;
	const struct dip_info *dip = store_lookup_address(store, addr);
	return dip != nullptr && !dip_info_is_machine(dip);
}

// `protections` has a bit for the enum policy_protection of each address of a running NIC. Returns true if an address
// lacks the NIC's tenant, and no open address makes the VM count anyway.
static bool has_forgotten_address(uint32_t protections)
{
	const uint32_t no_tenant = 1u << PROTECTION_NO_TENANT;
	return (protections & no_tenant) != 0 && protections != no_tenant && (protections & 1u << PROTECTION_OPEN) == 0;
}

static uint32_t protection_bit(const struct store *store, const struct dip_info *dip)
{
	const bool counts = belongs_to_nic(dip) && !dip->is_stopped;
	return counts ? 1u << dip_policy_protection(store_lookup_policy(store, &dip->dip)) : 0;
}

// The walk takes the shorter list: that of the addresses with the VM's name, or that of its host.
int nic_rules_count_open(const struct cluster_state *s, const struct ip_addr *addr)
{
	const struct store *store = &s->store;
	const struct dip_info *dip = store->policies.n > 0 ? store_lookup_address(store, addr) : nullptr;
	if (dip == nullptr)
		return 0;
	const uint64_t of_vm = addr_index_key_of_name(dip->vm);
	const uint64_t of_host = addr_index_key_of_name(dip->host);
	const bool is_by_vm = addr_index_count(&s->index.vms, of_vm) <= addr_index_count(&s->index.attached, of_host);
	const struct addr_index *index = is_by_vm ? &s->index.vms : &s->index.attached;
	bool is_only_open = nic_rules_is_open(store, addr);
	uint32_t others = 0;
	const struct ip_addr *at;
	for (uint32_t i = 0; (at = addr_index_at(index, is_by_vm ? of_vm : of_host, i)) != nullptr; i++) {
		const struct dip_info *other = store_lookup_address(store, at);
		if (other == dip || !is_same(other->vm, dip->vm) || !is_same(other->host, dip->host))
			continue;
		if (is_only_open && nic_rules_is_open(store, at) && is_same(store_owner(store, at), store_owner(store, addr)))
			is_only_open = false;
		if (is_same(other->interface, dip->interface))
			others |= protection_bit(store, other);
	}
	return is_only_open + has_forgotten_address(others | protection_bit(store, dip)) - has_forgotten_address(others);
}

bool nic_rules_may_close(const struct store *store, const struct change_list *changes)
{
	for (uint32_t i = 0; nic_rules_apply(store) && i < changes->n; i++) {
		const struct change *c = &changes->items[i];
		const bool has_policy = i + 1 < changes->n && change_is_policy_of_attachment(changes, i + 1);
		if (change_names_network(c) && !dip_info_asks_for_plain(&c->dip) && c->dip.move.step != MOVE_STOP &&
		    !has_policy)
			return true;
		if (c->key.kind != OBJECT_DIP_POLICY || c->is_delete)
			continue;
		struct dip_policy settled = *c->policy;
		nic_rules_settle_firewall(store, &settled);
		if (dip_policy_is_closed(&settled))
			return true;
	}
	return false;
}

// ---- the parts of a policy ----

static bool has_same_groups(const struct dip_policy *a, const struct dip_policy *b)
{
	if (a->n_groups != b->n_groups)
		return false;
	return a->n_groups == 0 || memcmp(a->groups, b->groups, a->n_groups * sizeof *a->groups) == 0;
}

uint8_t nic_rules_compare(const struct dip_policy *before, const struct dip_policy *after)
{
	uint8_t parts = 0;
	parts |= !is_same(before->tenant, after->tenant) ? POLICY_TENANT : 0;
	parts |= !has_same_groups(before, after) ? POLICY_GROUPS : 0;
	parts |= dip_policy_protection(before) != dip_policy_protection(after) ? POLICY_FIREWALL : 0;
	parts |= before->egress_pps != after->egress_pps ? POLICY_PPS : 0;
	parts |= before->egress_bps != after->egress_bps ? POLICY_BPS : 0;
	return parts;
}

int nic_rules_copy_parts(const struct store *store, const struct dip_policy *model, uint8_t parts,
                         const struct ip_addr *dip, struct change *ret_change)
{
	const struct dip_policy none = { .dip = *dip };
	const struct dip_policy *old = store_lookup_policy(store, dip);
	struct dip_policy p = old != nullptr ? *old : none;
	if ((parts & POLICY_TENANT) != 0 && !is_same(p.tenant, model->tenant)) {
		memcpy(p.tenant, model->tenant, sizeof p.tenant);
		parts |= POLICY_GROUPS | POLICY_FIREWALL;
	}
	if ((parts & POLICY_GROUPS) != 0 && is_same(p.tenant, model->tenant)) {
		p.n_groups = model->n_groups;
		p.groups = model->groups;
	}
	if ((parts & POLICY_FIREWALL) != 0 && is_same(p.tenant, model->tenant))
		p.firewall = model->firewall;
	if ((parts & POLICY_PPS) != 0)
		p.egress_pps = model->egress_pps;
	if ((parts & POLICY_BPS) != 0)
		p.egress_bps = model->egress_bps;
	p.named_parts = 0;
	nic_rules_settle_firewall(store, &p);
	struct change borrowed = { .key = object_key_of_addr(OBJECT_DIP_POLICY, dip) };
	borrowed.is_delete = fields_equal(&dip_policy_record, &p, &none);
	borrowed.policy = borrowed.is_delete ? nullptr : &p;
	return change_copy(&borrowed, ret_change);
}
