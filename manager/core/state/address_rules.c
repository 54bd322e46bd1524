#include "manager/core/state/address_rules.h"

#include <stdcountof.h>
#include <string.h>

#include "common/model/objects/machine.h"
#include "common/model/value_text.h"
#include "manager/core/index/owned_array.h"

static int refuse_inside(const struct cluster_state *s, const struct ip_prefix *prefix, const char *what,
                         const struct ip_addr *addr, struct error *err)
{
	if (s->hides_names)
		return error_set(err, ERR_CONFLICT, "vip: %s contains an address that is in use; choose another prefix",
		                 IP_PREFIX_TEXT(prefix));
	return error_set(err, ERR_CONFLICT, "vip: %s contains %s, which is %s; choose another prefix",
	                 IP_PREFIX_TEXT(prefix), IP_ADDR_TEXT(addr), what);
}

// The first of these VIPs or DIPs inside the prefix, after skipping some.
static const void *find_inside(const struct paged_array *objects, const struct ip_prefix *prefix, uint32_t n_skipped)
{
	const struct ip_addr *addr =
		owned_array_at(objects, owned_array_seek(objects, &prefix->addr, ip_addr_compare_pointed) + n_skipped);
	return addr != nullptr && ip_prefix_contains(prefix, addr) ? addr : nullptr;
}

// The first DIP in the order of store_address whose address or `via` is inside.
static const struct dip_info *find_dip_inside(const struct cluster_state *s, const struct ip_prefix *prefix)
{
	const struct dip_info *first = find_inside(&s->store.dips, prefix, 0);
	if (first == nullptr)
		first = find_inside(&s->store.stopped, prefix, 0);
	struct object_walk walk = object_index_within(&s->index.vias, prefix);
	for (const struct dip_info *dip; (dip = object_walk_next(&walk)) != nullptr;) {
		const bool is_earlier =
			first == nullptr ||
			(dip->is_stopped != first->is_stopped ? first->is_stopped : ip_addr_compare(&dip->dip, &first->dip) < 0);
		if (is_earlier && ip_prefix_contains(prefix, &dip->via))
			first = dip;
	}
	return first;
}

// Of the first node by name that has an address inside.
static const struct ip_addr *find_node_inside(const struct object_index *nodes, const struct ip_prefix *prefix)
{
	const struct ip_addr *found = nullptr;
	const char *name = nullptr;
	struct object_walk walk = object_index_within(nodes, prefix);
	for (const struct node_info *node; (node = object_walk_next(&walk)) != nullptr;) {
		const struct ip_addr *addrs[] = { &node->addr, &node->addr6, &node->outside.addrs[1] };
		for (size_t k = 0; k < countof(addrs); k++) {
			if (ip_prefix_contains(prefix, addrs[k]) && (name == nullptr || strcmp(node->name, name) < 0)) {
				found = addrs[k];
				name = node->name;
			}
		}
	}
	return found;
}

int address_rules_check_prefix(const struct cluster_state *s, const struct vip_config *vip, struct error *err)
{
	const struct store *store = &s->store;
	const struct ip_prefix prefix = vip_config_prefix(vip);
	const struct vip_config *old = store_lookup_vip(store, &vip->vip);
	if (vip->vm.prefix_bits == 0 || (old != nullptr && vip_config_prefix(old).bits <= prefix.bits))
		return 0;
	const struct vip_config *other = find_inside(&store->vips, &prefix, old != nullptr);
	if (other != nullptr)
		return refuse_inside(s, &prefix, "a VIP", &other->vip, err);
	const struct dip_info *dip = find_dip_inside(s, &prefix);
	if (dip != nullptr && ip_prefix_contains(&prefix, &dip->dip))
		return refuse_inside(s, &prefix, "a DIP", &dip->dip, err);
	if (dip != nullptr)
		return refuse_inside(s, &prefix, "the via of a DIP", &dip->via, err);
	struct object_walk walk = object_index_within(&s->index.vias, &prefix);
	for (const struct dip_info *member; (member = object_walk_next(&walk)) != nullptr;)
		if (!dip_info_has_via(member) && ip_addr_is_same_family(&member->dip, &prefix.addr))
			return refuse_inside(s, &prefix, "a locator", &member->locator, err);
	const struct ip_addr *node = find_node_inside(&s->index.muxes, &prefix);
	if (node == nullptr)
		node = find_node_inside(&s->index.hosts, &prefix);
	return node != nullptr ? refuse_inside(s, &prefix, "the address of a mux or host", node, err) : 0;
}

// By translation or by DHCP.
static bool replaces_dip(const struct vip_config *vip, const struct ip_addr *dip)
{
	return vip_config_has_vm(vip) && (!vip->vm.as_is || vip->vm.by_dhcp) && ip_addr_equal(&vip->vm.dip, dip);
}

const struct vip_config *address_rules_find_rival(const struct cluster_state *s, const struct vip_config *vip,
                                                  const struct ip_addr *dip)
{
	uint32_t i = 0;
	if (!replaces_dip(vip, dip))
		return nullptr;
	for (const struct vip_config *other; (other = cluster_state_next_holder(s, dip, &i)) != nullptr;)
		if (other != vip && replaces_dip(other, dip) && !store_is_disowned(&s->store, &other->vip, dip))
			return other;
	return nullptr;
}

int address_rules_check_translated(const struct cluster_state *s, const struct ip_addr *vip, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	const struct vip_config *config = store_lookup_vip(&s->store, vip);
	const struct vip_config *other = config != nullptr ? address_rules_find_rival(s, config, &config->vm.dip) : nullptr;
	if (other == nullptr || store_is_disowned(&s->store, vip, &config->vm.dip))
		return 0;
	const bool is_hidden = s->hides_names && strcmp(other->tenant, config->tenant) != 0;
	const char *rival = is_hidden ? "another VIP" : ip_addr_format(&other->vip, text);
	if (config->vm.by_dhcp || other->vm.by_dhcp)
		return error_set(err, ERR_CONFLICT, "vm.dip: %s has %s already; a further VIP needs \"as_is\" without \"dhcp\"",
		                 IP_ADDR_TEXT(&config->vm.dip), rival);
	return error_set(err, ERR_CONFLICT,
	                 "vm.dip: %s is translated to %s already; use \"as_is\", or attach a second DIP to the VM",
	                 IP_ADDR_TEXT(&config->vm.dip), rival);
}

int address_rules_check_outside(struct outside *o, struct error *err)
{
	if (ip_addr_is_unspecified(&o->addrs[0]) && ip_addr_is_unspecified(&o->addrs[1])) {
		o->n_ports = 0;
		return 0;
	}
	if ((!ip_addr_is_unspecified(&o->addrs[0]) && !ip_addr_is_v4(&o->addrs[0])) || ip_addr_is_v4(&o->addrs[1]))
		return error_set(err, ERR_INVALID, "outside: takes one address of each family");
	if (o->n_ports == 0)
		o->n_ports = OUTSIDE_PORTS_MAX;
	if (o->n_ports < OUTSIDE_PORTS_MIN || (o->n_ports & (o->n_ports - 1)) != 0)
		return error_set(err, ERR_INVALID, "outside: the ports of a DIP must be a power of two from %u to %u, got %u",
		                 OUTSIDE_PORTS_MIN, OUTSIDE_PORTS_MAX, o->n_ports);
	return 0;
}

uint16_t address_rules_free_slot(const struct cluster_state *s, const struct dip_info *dip)
{
	const struct node_info *host = store_lookup_host(&s->store, dip->host);
	if (host == nullptr || outside_addr_for(&host->outside, &dip->dip) == nullptr || node_info_shares(host, &dip->dip))
		return 0;
	if (dip_info_is_shared(dip)) // tenants create these, and could use up the host's slots
		return 0;
	const uint64_t taken = UINT64_MAX;
	// For each slot, `taken` or the number of the latest move that has left it behind; 0: it is free.
	uint64_t used_until[OUTSIDE_SLOTS_MAX + 1] = { taken };
	uint16_t own = 0;
	uint32_t i = 0;
	for (const struct dip_info *other; (other = cluster_state_next_involved(s, dip->host, &i)) != nullptr;) {
		const bool is_here = strcmp(other->host, dip->host) == 0;
		const uint16_t slot = is_here ? other->outside_slot : dip_info_slot_left_on(other, dip->host);
		const uint64_t until = is_here ? taken : other->move.number;
		if (ip_addr_equal(&other->dip, &dip->dip))
			own = is_here ? 0 : slot;
		else if (ip_addr_is_same_family(&other->dip, &dip->dip) && until > used_until[slot])
			used_until[slot] = until;
	}
	const uint32_t n_slots = outside_n_slots(&host->outside);
	if (own <= n_slots && used_until[own] != taken)
		return own;
	uint32_t best = 0;
	for (uint32_t slot = 1; slot <= n_slots; slot++)
		if (used_until[slot] < used_until[best])
			best = slot;
	return (uint16_t)best;
}
