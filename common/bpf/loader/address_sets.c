#include "common/bpf/loader/address_sets.h"

#include <stdcountof.h>

#include "common/model/routes/overlap.h"

// ---- VIPs ----

static uint32_t bits_for_agent(const struct ip_addr *addr, const void *store)
{
	const struct vip_config *vip = store_lookup_vip(store, addr);
	return vip == nullptr ? 0 : vip->vm.prefix_bits != 0 ? vip->vm.prefix_bits : 128;
}

// A direct VIP belongs to its VM's agent, which may run on this machine.
static uint32_t bits_for_mux(const struct ip_addr *addr, const void *store)
{
	const struct vip_config *vip = store_lookup_vip(store, addr);
	return vip != nullptr && vip->vm.is_direct ? 0 : bits_for_agent(addr, store);
}

static filter_set_wanted_fn bits_for(enum node_role role)
{
	return role == ROLE_MUX ? bits_for_mux : bits_for_agent;
}

// The machine may still answer for other VIPs: that attracts them without BGP, or shows that the address is in use.
static uint32_t bits_to_hide(const struct ip_addr *addr, const void *store)
{
	const struct vip_config *vip = store_lookup_vip(store, addr);
	return vip != nullptr && vip_config_is_as_is(vip) && store_is_on_segment(store, vip) ? 128 : 0;
}

// The VIP need not list the machine: the agent then drops its packets, which would use the ports of other DIPs.
static uint32_t bits_of_source(const struct ip_addr *addr, const void *store)
{
	const struct vip_config *vip = store_lookup_vip(store, addr);
	return vip != nullptr && vip->snat.as_is ? 128 : 0;
}

bool address_sets_want_vip(enum node_role role, const struct store *store, const struct ip_addr *vip)
{
	return bits_for(role)(vip, store) != 0;
}

bool address_sets_follow_vip(struct filter_set *s, enum node_role role, const struct store *store,
                             const struct ip_addr *vip)
{
	if (!filter_set_put(s, ADDRESS_SET_VIPS, vip, bits_for(role)(vip, store)))
		return false;
	if (!filter_set_put(s, ADDRESS_SET_HIDDEN, vip, bits_to_hide(vip, store)))
		return false;
	return filter_set_put(s, ADDRESS_SET_SOURCES, vip, bits_of_source(vip, store));
}

bool address_sets_prune_vips(struct filter_set *s, enum node_role role, const struct store *store)
{
	if (!filter_set_prune(s, ADDRESS_SET_VIPS, bits_for(role), store))
		return false;
	if (!filter_set_prune(s, ADDRESS_SET_HIDDEN, bits_to_hide, store))
		return false;
	return filter_set_prune(s, ADDRESS_SET_SOURCES, bits_of_source, store);
}

// ---- Muxes ----

// Returns the length of the prefix of encap_sources that begins at this address, among the muxes that have or lack
// `sends_max_ttl`, or 0 if there is none.
static uint32_t bits_of_encap_sources(const struct ip_addr *addr, const struct store *store, bool sends_max_ttl)
{
	for (uint32_t i = 0; i < store->muxes.n; i++) {
		const struct node_info *mux = store_mux(store, i);
		if (mux->is_revoked || mux->sends_max_ttl != sends_max_ttl)
			continue;
		for (uint32_t k = 0; k < mux->n_encap_sources; k++)
			if (ip_addr_equal(addr, &mux->encap_sources[k].addr))
				return 128 - (uint32_t)__builtin_ctz(encap_sources_count(&mux->encap_sources[k]));
	}
	return 0;
}

static uint32_t bits_of_mux(const struct ip_addr *addr, const void *user)
{
	const struct store *store = user;
	for (uint32_t i = 0; i < store->muxes.n && !ip_addr_is_unspecified(addr); i++) {
		const struct node_info *mux = store_mux(store, i);
		if (!mux->is_revoked && (ip_addr_equal(addr, &mux->addr) || ip_addr_equal(addr, &mux->addr6)))
			return 128;
	}
	return bits_of_encap_sources(addr, store, false);
}

static uint32_t bits_of_adjacent_mux(const struct ip_addr *addr, const void *store)
{
	return bits_of_encap_sources(addr, store, true);
}

// Fills one set with those addresses and encap_sources of the muxes for which `bits_of` returns a length.
static bool follow_muxes(struct filter_set *s, enum address_set_id set, const struct store *store,
                         uint32_t (*bits_of)(const struct ip_addr *addr, const void *store))
{
	if (!filter_set_prune(s, set, bits_of, store))
		return false;
	for (uint32_t i = 0; i < store->muxes.n; i++) {
		const struct node_info *mux = store_mux(store, i);
		const struct ip_addr addrs[] = { mux->addr, mux->addr6, mux->encap_sources[0].addr,
			                             mux->encap_sources[1].addr };
		for (size_t k = 0; k < countof(addrs); k++)
			if (!filter_set_put(s, set, &addrs[k], bits_of(&addrs[k], store)))
				return false;
	}
	return true;
}

bool address_sets_follow_muxes(struct filter_set *s, const struct store *store)
{
	if (!follow_muxes(s, ADDRESS_SET_ADJACENT_MUXES, store, bits_of_adjacent_mux))
		return false;
	return follow_muxes(s, ADDRESS_SET_MUXES, store, bits_of_mux);
}
