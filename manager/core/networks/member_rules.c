#include "manager/core/networks/member_rules.h"

#include "common/base/scope.h"
#include "common/model/objects/behaviours.h"
#include "common/model/pools/addr_range.h"
#include "common/model/replay/old_schemas.h"
#include "common/model/schema.h"
#include "common/model/value_text.h"
#include "manager/core/index/owned_array.h"
#include "manager/core/networks/leftovers.h"
#include "manager/core/networks/prefix_rules.h"

// Returns ERR_INVALID if no VM or VIP can have this address, which lies in one of the network's blocks.
static int check_usable(const struct network *network, const struct ip_addr *dip, const char *field, struct error *err)
{
	const char *problem = subnet_address_problem(&network->blocks[network_find_block(network, dip)], dip);
	if (problem == nullptr)
		return 0;
	return error_set(err, ERR_INVALID, "%s: %s cannot be used: %s", field, IP_ADDR_TEXT(dip), problem);
}

// ---- members ----

int member_rules_check_address(const struct network_facts *f, const struct dip_info *dip, struct error *err)
{
	const struct network *network = block_index_lookup(f->blocks, &dip->dip);
	if (network == nullptr) {
		TRY(prefix_rules_check_addr(&f->store->settings, &dip->dip, "dip", err));
		return prefix_rules_check_addr(&f->store->settings, &dip->via, "via", err);
	}
	if (dip_info_has_via(dip))
		return error_set(err, ERR_INVALID, "via: a member of a network cannot have one; leave it out");
	if (!ip_addr_is_unspecified(&dip->dns[0]) || !ip_addr_is_unspecified(&dip->dns[1]))
		return error_set(err, ERR_INVALID, "dns: a member gets the resolvers of its network; leave it out");
	if (!ip_addr_is_unspecified(&dip->gateway))
		return error_set(err, ERR_INVALID, "gateway: a member gets the gateway of its subnet; leave it out");
	return check_usable(network, &dip->dip, "address", err);
}

static int check_interface(const struct network_facts *f, const struct network *network, const struct dip_info *dip,
                           struct error *err)
{
	const uint64_t key = addr_index_key_of_name(dip->host);
	const struct ip_addr *addr;
	for (uint32_t i = 0; (addr = addr_index_at(f->attached, key, i)) != nullptr; i++) {
		const struct dip_info *other = store_lookup_address(f->store, addr);
		if (strcmp(dip_info_interface_on(other, dip->host), dip->interface) == 0 && !dip_info_is_shared(other) &&
		    block_index_lookup(f->blocks, addr) != network)
			return error_set(
				err, ERR_CONFLICT,
				"interface: \"%s\" of host \"%s\" has %s, and all addresses of an interface must be in one "
				"network, or in none; detach that first",
				dip->interface, dip->host, IP_ADDR_TEXT(addr));
	}
	return 0;
}

int member_rules_check_place(const struct network_facts *f, const struct dip_info *dip, struct error *err)
{
	if (f->store->networks.n == 0)
		return 0;
	const struct network *network = block_index_lookup(f->blocks, &dip->dip);
	const struct dip_info *old = store_lookup_dip(f->store, &dip->dip);
	const struct node_info *host = store_lookup_host(f->store, dip->host);
	const bool is_here = old != nullptr && strcmp(old->host, dip->host) == 0;
	if (network != nullptr && !is_here && !settings_route_follows(&f->store->settings, host, &dip->dip))
		return error_set(err, ERR_CONFLICT, "host: \"%s\" cannot run members of networks, because %s", dip->host,
		                 host->awaits_agent ? "its agent has not connected yet"
		                                    : "routes do not follow its VMs; give its agent \"bgp\" or \"proxy_arp\"");
	return check_interface(f, network, dip, err);
}

int member_rules_complete_policy(const struct network_facts *f, struct change *c, struct error *err)
{
	const struct network *network = block_index_lookup(f->blocks, &c->key.addr);
	if (network == nullptr || store_lookup_address(f->store, &c->key.addr) == nullptr)
		return 0;
	if (c->is_delete) {
		c->policy = memory_copy(&(struct dip_policy){ .dip = c->key.addr }, sizeof *c->policy);
		if (c->policy == nullptr)
			return error_set(err, ERR_NO_MEMORY, "out of memory");
		c->is_delete = false;
	}
	if (c->policy->tenant[0] == '\0')
		memcpy(c->policy->tenant, network->tenant, sizeof network->tenant);
	if (strcmp(c->policy->tenant, network->tenant) == 0)
		return 0;
	return error_set(err, ERR_CONFLICT, "tenant: %s is a member of a network, so it belongs to tenant \"%s\"",
	                 IP_ADDR_TEXT(&c->key.addr), network->tenant);
}

// ---- free addresses ----

enum { FIRST_OFFSET = 2 }; // behind the subnet's own address and its gateway

// Counts the DIPs and VIPs that lie below the address.
static uint64_t count_below(const struct store *store, const struct ip_addr *addr)
{
	return (uint64_t)owned_array_seek(&store->dips, addr, ip_addr_compare_pointed) +
	       owned_array_seek(&store->stopped, addr, ip_addr_compare_pointed) +
	       owned_array_seek(&store->vips, addr, ip_addr_compare_pointed);
}

// Moves *offset to the next address of the block that no DIP or VIP has. No address is both a DIP and a VIP, so a run
// of addresses is full exactly if it holds as many of them as it is long. Returns false if the block has no further
// free address.
static bool seek_free(const struct store *store, const struct ip_prefix *block, uint64_t *offset,
                      struct ip_addr *ret_dip)
{
	const struct addr_range range = addr_range_of_prefix(block);
	const uint64_t end = addr_range_size(&range) - ip_addr_is_v4(&block->addr); // without the broadcast address
	const uint64_t first = *offset;
	*ret_dip = addr_range_at(&range, first);
	const uint64_t n_before = count_below(store, ret_dip);
	for (uint64_t high = end; *offset < high;) {
		const uint64_t middle = *offset + (high - *offset) / 2;
		const struct ip_addr after = addr_range_at(&range, middle + 1);
		if (count_below(store, &after) - n_before >= middle + 1 - first)
			*offset = middle + 1;
		else
			high = middle;
	}
	*ret_dip = addr_range_at(&range, *offset);
	return *offset < end;
}

const struct vip_config *member_rules_find_holder(const struct network_facts *f, const struct ip_addr *addr)
{
	const uint64_t key = addr_index_key_of_addr(addr);
	const struct ip_addr *holder;
	for (uint32_t i = 0; (holder = addr_index_at(f->holders, key, i)) != nullptr; i++)
		if (vip_is_served_by(store_lookup_vip(f->store, holder), addr))
			return store_lookup_vip(f->store, holder);
	return nullptr;
}

// Returns true if a route or a VIP expects a VM at this address.
static bool is_awaited(const struct network_facts *f, const struct network *network, const struct vip_config *vip,
                       const struct ip_addr *dip)
{
	struct ip_addr via;
	for (uint32_t i = 0; i < network->n_routes; i++)
		if (network_to_dip(network, &network->routes[i].via, &via) && ip_addr_equal(&via, dip))
			return true;
	return vip_is_served_by(vip, dip) || member_rules_find_holder(f, dip) != nullptr;
}

// Chooses a free address for `vip`, or for the VM of `request` if `vip` is NULL.
static int allocate_free_address(const struct network_facts *f, const struct network *network, bool is_v4,
                                 const struct vip_config *vip, const struct dip_info *request, struct ip_addr *ret_dip,
                                 struct error *err)
{
	const char *field = vip != nullptr ? "private" : "network";
	bool has_family = false;
	uint32_t n_skipped = 0;
	for (uint32_t i = 0; i < network->n_blocks; i++) {
		struct ip_addr dip;
		if (ip_addr_is_v4(&network->blocks[i].addr) != is_v4)
			continue;
		has_family = true;
		for (uint64_t offset = FIRST_OFFSET; seek_free(f->store, &network->blocks[i], &offset, &dip); offset++) {
			if (vip != nullptr ? !is_awaited(f, network, vip, &dip) : !leftovers_exist(f, network, request, &dip)) {
				*ret_dip = dip;
				return 0;
			}
			n_skipped++;
		}
	}
	if (vip == nullptr && n_skipped > 0)
		return error_set(
			err, ERR_LIMIT,
			"network: each free IPv%d address of \"%s\" was a deleted VM's, and a VIP, route or rule still "
			"names it; remove it there, or ask for that address",
			is_v4 ? 4 : 6, network->name);
	if (!has_family)
		return error_set(err, ERR_NOT_FOUND, "%s: network \"%s\" has no IPv%d subnet", field, network->name,
		                 is_v4 ? 4 : 6);
	return error_set(err, ERR_LIMIT,
	                 "%s: network \"%s\" has no free IPv%d address; add a subnet, or free the address of a stopped VM "
	                 "with `anantactl host detach`",
	                 field, network->name, is_v4 ? 4 : 6);
}

bool member_rules_follow_rebuilds(const struct store *store)
{
	return !replays_before(store, SCHEMA_NAMES) && replay_has(store, BEHAVIOUR_REBUILT_VM_KEEPS_ADDRESS);
}

int member_rules_allocate(const struct network_facts *f, const struct network *network, const struct dip_info *request,
                          bool is_v4, struct ip_addr *ret_dip, struct error *err)
{
	if (member_rules_follow_rebuilds(f->store)) {
		const struct former_address own = leftovers_find_own(f, network, request, is_v4);
		if (own.is_awaited) {
			*ret_dip = own.record->dip;
			return 0;
		}
	}
	return allocate_free_address(f, network, is_v4, nullptr, request, ret_dip, err);
}

// ---- VIPs ----

// Returns the VIP's network. If there is none, it sets *err and returns NULL.
static const struct network *find_network_of(const struct store *store, const struct vip_config *vip, struct error *err)
{
	const struct ip_addr id = network_id(vip->tenant, vip->network);
	const struct network *network = store_lookup_network(store, &id);
	if (network != nullptr && strcmp(network->tenant, vip->tenant) == 0 && strcmp(network->name, vip->network) == 0)
		return network;
	error_set(err, ERR_NOT_FOUND, "in: tenant \"%s\" has no network \"%s\"; see `anantactl network list`", vip->tenant,
	          vip->network);
	return nullptr;
}

int member_rules_place_vip(const struct network_facts *f, struct vip_config *vip, struct error *err)
{
	const struct network *network = find_network_of(f->store, vip, err);
	return network != nullptr
	           ? allocate_free_address(f, network, ip_addr_is_v4(&vip->vip), vip, nullptr, &vip->vip, err)
	           : ERR_NOT_FOUND;
}

// Checks an address that a VIP lists. `network` is the VIP's network, or NULL. `may_be_any` is for the list under
// `snat`, which may hold a whole subnet.
static int check_listed(const struct network_facts *f, const struct network *network, const struct ip_addr *addr,
                        const char *field, bool may_be_any, struct error *err)
{
	if (network == nullptr && network_prefixes_contain(&f->store->settings, addr))
		return error_set(err, ERR_CONFLICT, "%s: %s is an address of private networks; name its network with \"in\"",
		                 field, IP_ADDR_TEXT(addr));
	if (network != nullptr && network_find_block(network, addr) < 0)
		return error_set(err, ERR_CONFLICT, "%s: %s is not an address of network \"%s\"", field, IP_ADDR_TEXT(addr),
		                 network->name);
	return network == nullptr || may_be_any ? 0 : check_usable(network, addr, field, err);
}

int member_rules_check_vip(const struct network_facts *f, const struct vip_config *vip, struct error *err)
{
	const struct ip_prefix own = vip_config_prefix(vip);
	const struct network *network = nullptr;
	if (vip->network[0] != '\0' && (network = find_network_of(f->store, vip, err)) == nullptr)
		return ERR_NOT_FOUND;
	const struct vip_config *old = store_lookup_vip(f->store, &vip->vip);
	if (network != nullptr && vip->is_private && network_find_block(network, &vip->vip) < 0 && old != nullptr &&
	    old->name[0] != '\0' && vip_name_compare(old, vip) == 0) // the name has brought its address along
		return error_set(err, ERR_CONFLICT,
		                 "name: tenant %s has a VIP \"%s\" outside network %s already, and its VIPs' names are unique "
		                 "across networks; choose another name, or delete that VIP",
		                 vip->tenant, vip->name, network->name);
	if (vip->is_private)
		TRY(check_listed(f, network, &vip->vip, "private", false, err));
	else
		TRY(prefix_rules_check_outside(&f->store->settings, &own, "vip", err));
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		const struct endpoint *e = &vip->endpoints[i];
		for (uint32_t k = 0; k < e->n_dips; k++)
			if (check_listed(f, network, &e->dips[k].dip, "dips", false, err) != 0)
				return error_prefix(err, "endpoint \"%s\": ", e->name);
	}
	for (uint32_t i = 0; i < vip->n_snat_dips; i++)
		TRY(check_listed(f, network, &vip->snat_dips[i], "snat.dips", true, err));
	return vip_config_has_vm(vip) ? check_listed(f, network, &vip->vm.dip, "vm.dip", false, err) : 0;
}

// ---- the members of a VM ----

static bool is_of_vm(const struct store *store, const struct dip_info *member, const struct dip_info *request)
{
	if (store->schema >= SCHEMA_VM_LISTS && !vm_origin_may_use(&request->origin, &member->origin, request->move.adopts))
		return false;
	return !dip_info_is_shared(member) && request_is_of_nic(member->vm, leftovers_last_mac(member), request);
}

// Many tenants have VMs of one name, so each block is searched by itself.
const struct dip_info *member_rules_next_of_vm(const struct network_facts *f, const struct network *network,
                                               const struct dip_info *request, struct ip_addr *after)
{
	const uint64_t key = addr_index_key_of_name(request->vm);
	const int first = network_find_block(network, after);
	for (uint32_t i = first < 0 ? 0 : (uint32_t)first; i < network->n_blocks; i++) {
		const struct ip_prefix *block = &network->blocks[i];
		uint32_t at = addr_index_rank(f->vms, key, (int)i == first ? after : &block->addr);
		for (const struct ip_addr *addr; (addr = addr_index_at(f->vms, key, at)) != nullptr; at++) {
			const struct dip_info *member = store_lookup_address(f->store, addr);
			if (!ip_prefix_contains(block, addr))
				break;
			if (!ip_addr_equal(addr, after) && is_of_vm(f->store, member, request)) {
				*after = *addr;
				return member;
			}
		}
	}
	return nullptr;
}

// Rates how well a member matches the request. An equal MAC counts most, then an equal interface, and then age.
static uint64_t rate_match(const struct dip_info *member, const struct dip_info *request)
{
	const bool is_same_mac = dip_info_has_mac(request) && leftovers_last_mac(member) != 0;
	const bool is_same_interface = !member->is_stopped && strcmp(member->host, request->host) == 0 &&
	                               strcmp(member->interface, request->interface) == 0;
	return (uint64_t)is_same_mac << 33 | (uint64_t)is_same_interface << 32 | (UINT32_MAX - member->rank);
}

const struct dip_info *member_rules_find(const struct network_facts *f, const struct network *network,
                                         const struct dip_info *request, bool is_v4)
{
	const struct dip_info *best = nullptr;
	struct ip_addr addr = { { 0 } };
	if (!ip_addr_is_unspecified(&request->dip)) {
		const bool is_meant = ip_addr_is_v4(&request->dip) == is_v4 && network_to_dip(network, &request->dip, &addr);
		return is_meant ? store_lookup_address(f->store, &addr) : nullptr;
	}
	for (const struct dip_info *member; (member = member_rules_next_of_vm(f, network, request, &addr)) != nullptr;)
		if (ip_addr_is_v4(&addr) == is_v4 &&
		    (best == nullptr || rate_match(member, request) > rate_match(best, request)))
			best = member;
	return best;
}

struct dip_info member_rules_any_nic(const struct dip_info *request)
{
	struct dip_info any = *request;
	memset(any.mac, 0, sizeof any.mac);
	return any;
}

// An orchestrator gives a name to one VM at a time. So its stopped VM on another host was renamed or deleted, and that
// host may never report it.
static bool has_lost_name(const struct dip_info *namesake, const struct dip_info *request)
{
	return namesake->is_stopped && strcmp(namesake->host, request->host) != 0 &&
	       strcmp(namesake->origin.orchestrator, request->origin.orchestrator) == 0;
}

int member_rules_check_name(const struct network_facts *f, const struct network *network,
                            const struct dip_info *request, struct error *err)
{
	struct dip_info any = member_rules_any_nic(request);
	if (request->move.step != MOVE_START || member_rules_next_of_vm(f, network, &any, &(struct ip_addr){}) != nullptr)
		return 0;
	any.origin = (struct vm_origin){};
	struct ip_addr dip = {};
	const struct dip_info *namesake;
	do
		namesake = member_rules_next_of_vm(f, network, &any, &dip);
	while (namesake != nullptr && has_lost_name(namesake, request));
	if (namesake == nullptr)
		return 0;
	return error_set(
		err, ERR_CONFLICT,
		"name: network \"%s\" has another VM \"%s\", on host \"%s\"; rename one, or run `anantactl vm delete`",
		network->name, request->vm, namesake->host);
}

bool member_rules_is_same_vm(const struct network_facts *f, const struct dip_info *a, const struct dip_info *b)
{
	if (replays_before(f->store, SCHEMA_NAMES))
		return strcmp(a->vm, b->vm) == 0;
	return vm_identity_equal(vm_identity_of(block_index_lookup(f->blocks, &a->dip), a->vm),
	                         vm_identity_of(block_index_lookup(f->blocks, &b->dip), b->vm));
}

// ---- unexpected addresses ----

// Returns the reason why a rebuilt VM does not get its address back, or NULL if it does.
static const char *explain_no_rebuilds(const struct store *store)
{
	if (!member_rules_follow_rebuilds(store))
		return "a rebuilt VM gets its address back only after `anantactl cluster finalize`";
	return nullptr;
}

// Each of the next three functions looks for an address that the member might have expected. It stores that address in
// *ret_dip and returns the reason why the member did not get it, or returns NULL if there is no such address.

static const char *explain_other_nic(const struct network_facts *f, const struct network *network,
                                     const struct dip_info *member, struct ip_addr *ret_dip)
{
	const struct dip_info any = member_rules_any_nic(member);
	struct ip_addr dip = { { 0 } };
	for (const struct dip_info *other; (other = member_rules_next_of_vm(f, network, &any, &dip)) != nullptr;) {
		if (other == member || !ip_addr_is_same_family(&dip, &member->dip))
			continue;
		*ret_dip = dip;
		if (other->is_stopped && !member_rules_follow_rebuilds(f->store))
			return explain_no_rebuilds(f->store);
		return "it is still attached there with another MAC, so this is a further NIC. Stop a VM before you rebuild it";
	}
	return nullptr;
}

static const char *explain_former(const struct network_facts *f, const struct network *network,
                                  const struct dip_info *member, struct ip_addr *ret_dip)
{
	const struct former_address own = leftovers_find_own(f, network, member, ip_addr_is_v4(&member->dip));
	if (own.record == nullptr || ip_addr_equal(&own.record->dip, &member->dip))
		return nullptr;
	*ret_dip = own.record->dip;
	if (!own.is_vacant)
		return "that address has gone to another VM or VIP since this VM was deleted";
	if (!own.is_awaited)
		return "no VIP, route or rule names that former address of the VM, so it got the lowest free one";
	return explain_no_rebuilds(f->store);
}

static const char *explain_skipped(const struct network_facts *f, const struct network *network,
                                   const struct dip_info *member, struct ip_addr *ret_dip)
{
	const int last = network_find_block(network, &member->dip);
	for (int i = 0; i <= last; i++) {
		const struct ip_prefix *block = &network->blocks[i];
		uint64_t offset = FIRST_OFFSET;
		if (!ip_addr_is_same_family(&block->addr, &member->dip) || !seek_free(f->store, block, &offset, ret_dip))
			continue;
		const bool is_lower = i < last || ip_addr_compare(ret_dip, &member->dip) < 0;
		if (is_lower && leftovers_exist(f, network, member, ret_dip))
			return "a VIP, route or rule still names that address of a deleted VM. Ask for it to take that VM's place";
	}
	return nullptr;
}

void member_rules_explain(const struct network_facts *f, const struct network *network, const struct dip_info *member,
                          char warning[MEMBER_WARNING_BYTES])
{
	struct ip_addr dip;
	struct ip_addr address;
	if (leftovers_were_own(f, network, member))
		return;
	const char *reason = explain_other_nic(f, network, member, &dip);
	if (reason == nullptr)
		reason = explain_former(f, network, member, &dip);
	if (reason == nullptr)
		reason = explain_skipped(f, network, member, &dip);
	if (reason != nullptr && network_to_address(network, &dip, &address))
		text_format(warning, MEMBER_WARNING_BYTES, "VM \"%s\" did not get %s, because %s", member->vm,
		            IP_ADDR_TEXT(&address), reason);
}
