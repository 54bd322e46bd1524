// Builds the tables of a snapshot (config.h) that hold the members' locators (path/network/locators.h).
#include "common/model/objects/covered.h"
#include "hostagent/core/config/config_build.h"

static void forget_locator(struct agent_config *c, struct addr_ref dip)
{
	const struct addr_ref locator = addr_pair_lookup(&c->locators, dip);
	if (addr_ref_is_none(locator))
		return;
	config_remove_pair(&c->locators, dip);
	if (addr_ref_equal(addr_pair_lookup(&c->located, locator), dip)) // another member may have it by now
		config_remove_pair(&c->located, locator);
}

// Prefers this host's record of the DIP to the DIP's policy. The record is never older than the policy, and shows a
// switch before the managers know of it.
static struct ip_addr find_locator(const struct store *store, const struct ip_addr *addr)
{
	const struct dip_info *dip = store_lookup_dip(store, addr);
	if (dip != nullptr)
		return dip_info_published_locator(dip);
	const struct dip_policy *policy = store_lookup_policy(store, addr);
	return policy != nullptr ? policy->locator : (struct ip_addr){ { 0 } };
}

static void update_locator(struct config_build *b, const struct ip_addr *addr)
{
	struct agent_config *c = b->config;
	const struct ip_addr found = find_locator(b->store, addr);
	if (!network_prefixes_contain(&b->store->settings, addr) || (c->locators.n == 0 && ip_addr_is_unspecified(&found)))
		return;
	const struct addr_ref dip = config_handle(b, addr);
	forget_locator(c, dip);
	const struct addr_ref locator = config_handle(b, &found);
	if (addr_ref_is_none(locator) || !ip_addr_is_same_family(addr, &found))
		return;
	config_add_pair(b, &c->locators, dip, locator);
	config_remove_pair(&c->located, locator);
	config_add_pair(b, &c->located, locator, dip);
}

void config_add_locators(struct config_build *b)
{
	const struct store *store = b->store;
	config_note(b, map_init(MAP_OF(&config_pairs, &b->config->locators)));
	config_note(b, map_init(MAP_OF(&config_pairs, &b->config->located)));
	for (uint32_t i = 0; b->code == 0 && i < store->policies.n; i++) {
		const struct dip_policy *policy = store_at(&store->policies, i);
		if (!ip_addr_is_unspecified(&policy->locator))
			update_locator(b, &policy->dip);
	}
	for (uint32_t i = 0; b->code == 0 && i < store->dips.n; i++)
		update_locator(b, &store_dip(store, i)->dip);
}

void config_change_locators(struct config_build *b, const struct config_change *change)
{
	for (uint32_t i = 0; i < change->n_policies; i++)
		update_locator(b, &change->policies[i]);
	for (uint32_t i = 0; i < change->n_dips; i++)
		update_locator(b, &change->dips[i].before.dip);
}

void config_add_local_locators(struct config_build *b)
{
	struct agent_config *c = b->config;
	for (uint32_t i = 0; i < c->own.n; i++) {
		const struct dip_info *info = config_own_dip(b, i);
		const struct ip_addr locator = dip_info_locator_on(info, b->host);
		if (!ip_addr_is_unspecified(&locator) && ip_addr_is_same_family(&locator, &info->dip))
			config_add_pair(b, &c->local_locators, config_handle(b, &locator), config_handle(b, &info->dip));
	}
}
