#include "manager/core/networks/leftovers.h"

#include <string.h>

#include "common/model/pools/addr_range.h"
#include "common/model/replay/old_schemas.h"

bool vip_is_served_by(const struct vip_config *vip, const struct ip_addr *addr)
{
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		if (endpoint_lookup_dip(&vip->endpoints[i], addr) != nullptr)
			return true;
	return ip_addr_equal(&vip->vm.dip, addr);
}

uint64_t leftovers_last_mac(const struct dip_info *dip)
{
	uint64_t mac = 0;
	for (size_t i = 0; i < sizeof dip->mac; i++)
		mac = mac << 8 | dip->mac[i];
	return dip->is_stopped ? dip->last_mac : mac;
}

bool request_is_of_nic(const char *vm, uint64_t mac, const struct dip_info *request)
{
	const uint64_t wanted = leftovers_last_mac(request);
	return strcmp(vm, request->vm) == 0 && (mac == 0 || wanted == 0 || mac == wanted);
}

// The DIP's last VM since the network has had its block; NULL: none is on record.
static const struct former_dip *find_last_vm(const struct network_facts *f, const struct network *network,
                                             const struct ip_addr *dip)
{
	const uint64_t key = addr_index_key_of_addr(dip);
	const uint64_t granted = network->grants[network_find_block(network, dip)].version;
	for (uint32_t i = addr_index_count(f->former_dips, key); i > 0; i--) {
		const struct object_key id = object_key_of_addr(OBJECT_FORMER_DIP, addr_index_at(f->former_dips, key, i - 1));
		const struct former_dip *last = store_lookup(f->store, &id);
		if (ip_addr_equal(&last->dip, dip))
			return last->version >= granted ? last : nullptr;
	}
	return nullptr;
}

// A SNAT list that has the whole subnet is meant for later VMs, too.
static bool is_singled_out(const struct vip_config *vip, const struct ip_prefix *block, const struct ip_addr *dip)
{
	enum { N_RESERVED = 3 }; // the subnet's own address, its gateway and its broadcast address
	const struct addr_range range = addr_range_of_prefix(block);
	uint64_t n = N_RESERVED;
	if (vip_is_served_by(vip, dip))
		return true;
	for (uint32_t i = 0; i < vip->n_snat_dips; i++)
		n += ip_prefix_contains(block, &vip->snat_dips[i]);
	return n < addr_range_size(&range);
}

// A VIP that listed a DIP at its deletion has a binding, even if that was before SCHEMA_SEAMS.
static bool is_left_in_vip(const struct network_facts *f, const struct network *network, const struct ip_addr *dip)
{
	const uint64_t key = addr_index_key_of_addr(dip);
	const struct ip_prefix *block = &network->blocks[network_find_block(network, dip)];
	const struct ip_addr *holder;
	for (uint32_t i = 0; (holder = addr_index_at(f->holders, key, i)) != nullptr; i++) {
		const struct object_key binding = object_key_of_binding(holder, dip);
		if (store_lookup_mark(f->store, &binding) != nullptr &&
		    is_singled_out(store_lookup_vip(f->store, holder), block, dip))
			return true;
	}
	return false;
}

static bool is_named_by_network(const struct network *network, const struct ip_addr *address)
{
	for (uint32_t i = 0; i < network->n_routes; i++)
		if (ip_addr_equal(&network->routes[i].via, address))
			return true;
	for (uint32_t i = 0; i < network->n_dns; i++)
		if (ip_addr_equal(&network->dns[i], address))
			return true;
	return false;
}

static bool is_named_by_rule(const struct network_facts *f, const char *tenant, const struct ip_addr *address)
{
	const struct ip_prefix single = { *address, ip_addr_is_v4(address) ? 32 : 128 };
	const uint64_t key = addr_index_key_of_name(tenant);
	const struct ip_addr *id;
	for (uint32_t i = 0; (id = addr_index_at(f->groups, key, i)) != nullptr; i++) {
		const struct security_group *group = store_lookup_group(f->store, id);
		for (uint32_t k = 0; k < group->n_rules; k++)
			if (ip_prefix_compare(&group->rules[k].traffic.peers.prefix, &single) == 0)
				return true;
	}
	return false;
}

bool leftovers_exist(const struct network_facts *f, const struct network *network, const struct dip_info *request,
                     const struct ip_addr *dip)
{
	if (replays_before(f->store, SCHEMA_SEAMS))
		return false;
	const struct former_dip *last = find_last_vm(f, network, dip);
	if (request != nullptr && last != nullptr && request_is_of_nic(last->vm, last->mac, request))
		return false;
	if (is_left_in_vip(f, network, dip))
		return true;
	return last != nullptr &&
	       (is_named_by_network(network, &last->address) || is_named_by_rule(f, network->tenant, &last->address));
}

// ---- a VM's own former addresses ----

struct vm_identity leftovers_vm_of(const struct former_dip *record)
{
	return (struct vm_identity){ network_id(record->tenant, record->network), record->vm };
}

// The record's DIP must lie in the network.
static struct former_address assess_record(const struct network_facts *f, const struct network *network,
                                           const struct former_dip *record)
{
	struct former_address a = { .record = record };
	if (store_lookup_address(f->store, &record->dip) != nullptr || store_lookup_vip(f->store, &record->dip) != nullptr)
		return a;
	const struct former_dip *last = find_last_vm(f, network, &record->dip);
	a.is_vacant = last != nullptr && vm_identity_equal(leftovers_vm_of(last), leftovers_vm_of(record));
	a.is_awaited = a.is_vacant && leftovers_exist(f, network, nullptr, &record->dip);
	return a;
}

// The same MAC counts most, then the same interface, then a document that names the address.
static uint32_t rate_former(const struct former_address *a, const struct dip_info *request)
{
	const char *interface = a->record->interface;
	const bool is_same_mac = a->record->mac != 0 && a->record->mac == leftovers_last_mac(request);
	const bool may_be_same_interface = interface[0] == '\0' || strcmp(interface, request->interface) == 0;
	return 4u * is_same_mac + 2u * (a->is_vacant && may_be_same_interface) + a->is_awaited;
}

// NICs that start in their old order get their old addresses if the lowest one goes first.
static bool is_better_match(const struct former_address *a, const struct former_address *than,
                            const struct dip_info *request)
{
	if (than->record == nullptr)
		return true;
	if (rate_former(a, request) != rate_former(than, request))
		return rate_former(a, request) > rate_former(than, request);
	return a->is_awaited && ip_addr_compare(&a->record->dip, &than->record->dip) < 0;
}

struct former_address leftovers_find_own(const struct network_facts *f, const struct network *network,
                                         const struct dip_info *request, bool is_v4)
{
	const struct vm_identity vm = vm_identity_of(network, request->vm);
	const uint64_t key = vm_identity_hash(vm);
	const uint32_t n = addr_index_count(f->former_vms, key);
	struct former_address best = {};
	for (uint32_t i = 0; i < n && i < LEFTOVERS_OWN_RECORDS; i++) {
		const struct object_key id =
			object_key_of_addr(OBJECT_FORMER_DIP, addr_index_at(f->former_vms, key, n - 1 - i));
		const struct former_dip *record = store_lookup(f->store, &id);
		const int block = network_find_block(network, &record->dip);
		if (ip_addr_is_v4(&record->dip) != is_v4 || !vm_identity_equal(leftovers_vm_of(record), vm))
			continue;
		if (block < 0 || record->version < network->grants[block].version)
			continue;
		const struct former_address a = assess_record(f, network, record);
		if (is_better_match(&a, &best, request))
			best = a;
	}
	return best;
}

bool leftovers_were_own(const struct network_facts *f, const struct network *network, const struct dip_info *member)
{
	const struct former_dip *last = find_last_vm(f, network, &member->dip);
	return last != nullptr && vm_identity_equal(leftovers_vm_of(last), vm_identity_of(network, member->vm));
}
