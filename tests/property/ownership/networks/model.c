#include "tests/property/ownership/networks/model.h"

#include <stddef.h>

const struct model_rule model_rules[N_RULES] = {
	{ true, OPEN_PEER }, { true, FIRST_LOW },  { true, FIRST_HOST },
	{ true, 0 },         { true, FRIEND },     { true, ROUTED },
	{ false, ANY_PEER }, { false, OPEN_PEER }, { false, FIRST_LOW + 1 },
};

void model_init(struct model *m)
{
	*m = (struct model){ 0 };
	for (int i = 0; i < N_ALL_VIPS; i++)
		m->vips[i].network = NONE;
}

void model_put_vip(struct model *m, int vip, const struct model_vip *next)
{
	if (m->vips[vip].network != NONE)
		m->networks[m->vips[vip].network].n_changes++;
	const unsigned left = m->vips[vip].left & (next->backends | next->sources);
	m->vips[vip] = *next;
	m->vips[vip].left = left;
	if (next->network == NONE)
		return;
	struct model_network *n = &m->networks[next->network];
	n->n_changes++;
	if (vip < N_VIPS)
		n->public_users[vip] |= next->backends | next->sources;
	else
		n->private_users[next->address] |= next->backends;
}

// ---- Addresses ----

unsigned model_addresses(const struct model *m, int network)
{
	if (network == NONE)
		return SECOND_SUBNET;
	return FIRST_SUBNET | (m->networks[network].has_second_subnet ? SECOND_SUBNET : 0);
}

unsigned model_taken(const struct model *m, int network)
{
	unsigned taken = 0;
	for (int address = 0; address < N_ADDRESSES; address++)
		if (model_vm_with(m, network, address) != NULL || model_vip_with(m, network, address) != NULL)
			taken |= 1u << address;
	return taken;
}

unsigned model_listed(const struct model *m, int network)
{
	unsigned listed = 0;
	for (const struct model_vip *v = m->vips; v < m->vips + N_ALL_VIPS; v++)
		if (v->network == network)
			listed |= v->backends | v->sources;
	return listed;
}

unsigned model_inheritances(const struct model *m, int network)
{
	const struct model_network *n = &m->networks[network];
	unsigned named = n->via != NONE ? 1u << n->via : 0;
	for (int i = 0; i < N_RULES; i++)
		if (has_bit(m->rules[model_tenant_of(network)], i) && model_rules[i].peer >= 0)
			named |= 1u << model_rules[i].peer;
	for (const struct model_vip *v = m->vips; v < m->vips + N_ALL_VIPS; v++)
		if (v->network == network)
			named |= v->left;
	return named & n->former;
}

bool model_is_in_subnets(const struct model *m, int network, int address)
{
	if (is_dip(address) || address == NEIGHBOR)
		return m->networks[network].has_second_subnet;
	return address >= FIRST_HOST && address < ROUTED;
}

const struct model_vm *model_vm_with(const struct model *m, int network, int address)
{
	for (const struct model_vm *vm = m->vms; vm < m->vms + N_VMS; vm++)
		if ((vm->state == VM_RUNNING || vm->state == VM_STOPPED) && vm->network == network && vm->address == address)
			return vm;
	return NULL;
}

const struct model_vip *model_vip_with(const struct model *m, int network, int address)
{
	for (const struct model_vip *v = m->vips; v < m->vips + N_ALL_VIPS; v++)
		if (v->network != NONE && v->address == address && network == (is_vip(address) ? NONE : v->network))
			return v;
	return NULL;
}

// ---- Places ----

static bool has_interface(const struct model_vm *vm, int host)
{
	return (vm->state == VM_RUNNING || vm->state == VM_FORGOTTEN) && vm->place.host == host;
}

const struct model_vm *model_vm_at(const struct model *m, struct place place, int address)
{
	const struct model_vm *own = NULL;
	const struct model_vm *router = NULL;
	for (const struct model_vm *vm = m->vms; vm < m->vms + N_VMS; vm++) {
		if (!has_interface(vm, place.host) || vm->place.interface != place.interface)
			continue;
		if (vm->address == address)
			return vm;
		if (vm->sharers == 0)
			own = vm;
		else if (m->networks[vm->network].via == vm->address && model_is_routed(m, vm->network, address))
			router = vm;
	}
	return router != NULL ? router : own;
}

unsigned model_interfaces(const struct model *m, int host)
{
	unsigned interfaces = 0;
	for (const struct model_vm *vm = m->vms; vm < m->vms + N_VMS; vm++)
		if (has_interface(vm, host))
			interfaces |= 1u << vm->place.interface;
	return interfaces;
}

bool model_is_current(const struct model *m, const struct model_vm *vm)
{
	return vm != NULL && vm->state == VM_RUNNING && !m->is_cut_off[vm->place.host];
}

bool model_has_cut_off_host(const struct model *m)
{
	for (int i = 0; i < N_HOSTS; i++)
		if (m->is_cut_off[i])
			return true;
	return false;
}

bool model_is_contested(const struct model *m, int network, int address)
{
	const unsigned number = network == NONE ? 0 : m->networks[network].number;
	for (const struct model_vm *vm = m->vms; vm < m->vms + N_VMS; vm++)
		if (vm->state != VM_DELETED && vm->network_number == number &&
		    ((vm->state == VM_FORGOTTEN && vm->address == address) || has_bit(vm->stale_addresses, address)))
			return true;
	return false;
}

// ---- Rules ----

bool model_has_way_out(const struct model *m, const struct model_vm *vm)
{
	for (const struct model_vip *v = m->vips; v < m->vips + N_VIPS; v++)
		if (v->network == vm->network && has_bit(v->sources, vm->address))
			return true;
	return false;
}

bool model_is_routed(const struct model *m, int network, int address)
{
	const struct model_network *n = &m->networks[network];
	if (n->via == NONE || address == HIDDEN || model_is_in_subnets(m, network, address))
		return false;
	return n->is_default || address == ROUTED;
}

static bool rule_matches(const struct model *m, const struct model_vm *vm, const struct model_rule *r, int remote)
{
	if (r->peer != OPEN_PEER)
		return r->peer == ANY_PEER || r->peer == remote;
	const struct model_vm *peer = model_vm_with(m, vm->network, remote);
	return peer != NULL && peer->group == GROUP_OPEN;
}

bool model_allows(const struct model *m, const struct model_vm *vm, int remote, bool is_in)
{
	if (vm->group != GROUP_STRICT)
		return true;
	for (int i = 0; i < N_RULES; i++)
		if (has_bit(m->rules[model_tenant_of(vm->network)], i) && model_rules[i].is_in == is_in &&
		    rule_matches(m, vm, &model_rules[i], remote))
			return true;
	return false;
}
