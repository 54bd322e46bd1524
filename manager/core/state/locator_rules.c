#include "manager/core/state/locator_rules.h"

#include <string.h>

#include "common/base/hash.h"
#include "common/model/objects/covered.h"
#include "common/model/value_text.h"

#define SHARED_FRACTION 4 // shared addresses take at most a quarter of a host's addresses, since tenants create them

// ---- the addresses of a host ----

static const struct locator_rest *lookup_rest(const struct store *store, const struct ip_addr *addr)
{
	const struct object_key key = object_key_of_addr(OBJECT_LOCATOR_REST, addr);
	return store_lookup(store, &key);
}

// Returns prefix i of a host, or NULL after the last one. Its agent's prefixes come before the added ones.
static const struct ip_prefix *prefix_at(const struct node_info *host, uint32_t i)
{
	if (host == nullptr || i >= host->n_prefixes + host->n_added_prefixes)
		return nullptr;
	return i < host->n_prefixes ? &host->prefixes[i] : &host->added_prefixes[i - host->n_prefixes];
}

// Returns true if locators of this family may come from the prefix. The agent names its prefixes itself, so they count
// only as far as its rights go.
static bool is_usable(const struct store *store, const struct node_info *host, const struct ip_prefix *prefix,
                      const struct ip_addr *family)
{
	if (!ip_addr_is_same_family(&prefix->addr, family) || (ip_addr_is_v4(family) && prefix->bits > 32))
		return false;
	if (!store_enforces_ownership(store))
		return true;
	struct identity agent = { .role = IDENTITY_AGENT };
	memcpy(agent.name, host->name, sizeof agent.name);
	const struct grant *g = store_lookup_grant(store, &agent);
	return g != nullptr && ip_prefixes_cover(g->dips, g->n_dips, prefix);
}

static bool is_in_usable_prefix(const struct store *store, const char *name, const struct ip_addr *addr)
{
	const struct node_info *host = store_lookup_host(store, name);
	const struct ip_prefix *prefix;
	for (uint32_t i = 0; (prefix = prefix_at(host, i)) != nullptr; i++)
		if (ip_prefix_contains(prefix, addr))
			return is_usable(store, host, prefix, addr);
	return false;
}

// Returns how many addresses of the prefix can be locators. The first and the last one cannot.
static uint32_t count_candidates(const struct ip_prefix *prefix)
{
	const struct addr_range range = addr_range_of_prefix(prefix);
	const uint64_t size = addr_range_size(&range);
	if (size <= 2)
		return 0;
	return size - 2 < LOCATOR_SEARCH_MAX ? (uint32_t)size - 2 : LOCATOR_SEARCH_MAX;
}

// Locators are taken from the top of a prefix, since people number their plain VMs from the bottom.
static struct ip_addr candidate_at(const struct ip_prefix *prefix, uint32_t i)
{
	struct ip_addr addr = addr_range_of_prefix(prefix).last;
	uint8_t *low = addr.bytes + sizeof addr.bytes - sizeof(be32);
	store32(low, be32_from(be32_to(load32(low)) - 1 - i));
	return addr;
}

static bool is_in_use(const struct store *store, const struct state_index *index, const struct ip_addr *addr)
{
	if (object_index_lookup(&index->vias, addr) != nullptr || store_lookup_address(store, addr) != nullptr)
		return true;
	if (object_index_lookup(&index->hosts, addr) != nullptr || object_index_lookup(&index->muxes, addr) != nullptr)
		return true;
	if (store_lookup_vip(store, addr) != nullptr || network_prefixes_contain(&store->settings, addr))
		return true;
	const uint64_t key = addr_index_key_of_addr(addr); // a plain VM may yet come to an address that a VIP lists
	return addr_index_count(&index->holders, key) > 0 || addr_index_count(&index->in_history, key) > 0;
}

// ---- the choice of a locator ----

static uint64_t network_bit(const struct state_index *index, const struct ip_addr *dip)
{
	const struct network *network = block_index_lookup(&index->blocks, dip);
	if (network == nullptr)
		return 0;
	return UINT64_C(1) << hash_bytes(&network->id, sizeof network->id, 0) % 64;
}

struct locator_search {
	uint32_t n_candidates;
	uint32_t n_resting; // that the member cannot have
	struct ip_addr unused; // the first one that does not rest
	const struct locator_rest *longest_free; // of those that rest for other networks only
};

// The border of a network drops a stale packet of any other network. So only a member's own network must wait.
static void search_prefix(const struct store *store, const struct state_index *index, const struct ip_prefix *prefix,
                          const struct ip_addr *dip, struct locator_search *s)
{
	const uint32_t n = count_candidates(prefix);
	const uint64_t bit = network_bit(index, dip);
	s->n_candidates += n;
	for (uint32_t i = 0; i < n && ip_addr_is_unspecified(&s->unused); i++) {
		const struct ip_addr addr = candidate_at(prefix, i);
		if (is_in_use(store, index, &addr))
			continue;
		const struct locator_rest *rest = lookup_rest(store, &addr);
		if (rest == nullptr || ip_addr_equal(&rest->dip, dip))
			s->unused = addr;
		else if ((rest->networks & bit) != 0)
			s->n_resting++;
		else if (s->longest_free == nullptr || rest->version < s->longest_free->version)
			s->longest_free = rest;
	}
}

static uint32_t count_shared_locators(const struct store *store, const struct state_index *index, const char *host,
                                      const struct ip_addr *family)
{
	const uint64_t key = addr_index_key_of_name(host);
	const struct ip_addr *addr;
	uint32_t n = 0;
	for (uint32_t i = 0; (addr = addr_index_at(&index->attached, key, i)) != nullptr; i++) {
		const struct dip_info *dip = store_lookup_address(store, addr);
		const struct ip_addr locator = dip_info_locator_on(dip, host);
		if (dip_info_is_shared(dip) && !ip_addr_is_unspecified(&locator))
			n += ip_addr_is_same_family(&locator, family);
	}
	return n;
}

static int refuse_full(const char *host, const struct dip_info *dip, uint32_t n_resting, struct error *err)
{
	const int family = ip_addr_is_v4(&dip->dip) ? 4 : 6;
	if (n_resting == 0)
		return error_set(err, ERR_LIMIT,
		                 "host: \"%s\" has no free IPv%d address for a locator; add a prefix with `anantactl host "
		                 "prefix add`",
		                 host, family);
	return error_set(err, ERR_LIMIT,
	                 "host: \"%s\" has no free IPv%d address for a locator, and %u wait for all hosts and muxes; bring "
	                 "back or remove those that are away, or run `anantactl host prefix add`",
	                 host, family, n_resting);
}

// Finds a locator for the member on a host. It stays unspecified if the host has no usable prefix of that family, and
// the member then keeps its own route. So does a shared address on a full host, because a failover must not be refused.
static int find_locator(const struct store *store, const struct state_index *index, const struct dip_info *dip,
                        const char *name, struct ip_addr *ret_locator, struct error *err)
{
	const struct node_info *host = store_lookup_host(store, name);
	struct locator_search s = {};
	const struct ip_prefix *prefix;
	for (uint32_t i = 0; (prefix = prefix_at(host, i)) != nullptr; i++)
		if (is_usable(store, host, prefix, &dip->dip))
			search_prefix(store, index, prefix, &dip->dip, &s);
	const bool is_shared = dip_info_is_shared(dip);
	if (is_shared && count_shared_locators(store, index, name, &dip->dip) >= s.n_candidates / SHARED_FRACTION)
		return 0;
	if (!ip_addr_is_unspecified(&s.unused))
		*ret_locator = s.unused;
	else if (s.longest_free != nullptr)
		*ret_locator = s.longest_free->locator;
	else if (s.n_candidates > 0 && !is_shared)
		return refuse_full(name, dip, s.n_resting, err);
	return 0;
}

// ---- changes of a member ----

static bool has_any_locator(const struct dip_info *dip)
{
	return !ip_addr_is_unspecified(&dip->locator) || !ip_addr_is_unspecified(&dip->move.other_locator) ||
	       !ip_addr_is_unspecified(&dip->move.first_locator);
}

// Brings the stage and the two versions in line with the locators that the DIP has now.
static void settle(const struct store *store, const struct dip_info *old, struct dip_info *dip)
{
	if (ip_addr_is_unspecified(&dip->locator))
		dip->locator_stage = LOCATOR_NONE;
	else if (dip->locator_stage == LOCATOR_NONE) // the VM has returned to a host that kept its locator
		dip->locator_stage = LOCATOR_ACCEPTED;
	if (!has_any_locator(dip)) {
		dip->located_version = 0;
		dip->stage_version = 0;
		return;
	}
	if (dip->located_version == 0)
		dip->located_version = store->version + 1;
	if (dip->locator_stage != old->locator_stage || !ip_addr_equal(&dip->locator, &old->locator))
		dip->stage_version = store->version + 1;
}

// Returns true if the DIP comes to its host without a move, so that no open connection depends on its old stage.
static bool is_new_on_host(const struct dip_info *old, const struct dip_info *dip)
{
	if (old->is_stopped)
		return true;
	if (strcmp(old->host, dip->host) == 0)
		return false;
	return !move_is_same_preparation(old->move.number, dip->move.number);
}

static bool is_newly_expected(const struct dip_info *old, const struct dip_info *dip)
{
	return dip->move.is_incoming && dip->move.number != old->move.number;
}

static int give_locators(const struct store *store, const struct state_index *index, const struct dip_info *old,
                         struct dip_info *dip, struct error *err)
{
	if (store->settings.has_locators && is_new_on_host(old, dip)) {
		dip->locator_stage = LOCATOR_ALONE;
		if (ip_addr_is_unspecified(&dip->locator) &&
		    find_locator(store, index, dip, dip->host, &dip->locator, err) != 0)
			return ERR_LIMIT;
	}
	if (ip_addr_is_unspecified(&dip->locator) || !ip_addr_is_unspecified(&dip->move.other_locator))
		return 0;
	if (!is_newly_expected(old, dip))
		return 0;
	return find_locator(store, index, dip, dip->move.other_host, &dip->move.other_locator, err);
}

int locator_rules_resolve(const struct store *store, const struct state_index *index, const struct dip_info *old,
                          struct dip_info *dip, struct error *err)
{
	static const struct dip_info none = { .is_stopped = true };
	if (old == nullptr)
		old = &none;
	dip_info_copy_locators(dip, &none);
	if (dip->is_stopped || !network_prefixes_contain(&store->settings, &dip->dip))
		return 0;
	dip_info_copy_locators(dip, old);
	dip->locator = dip_info_locator_on(old, dip->host);
	dip->move.other_locator = dip_info_locator_on(old, dip->move.other_host);
	dip->move.first_locator = dip_info_locator_on(old, dip->move.first_host);
	const int code = give_locators(store, index, old, dip, err);
	settle(store, old, dip);
	return code;
}

// ---- the change-over ----

// A member that may move at any moment needs a locator on the other host, too.
static bool take_first_stage(const struct store *store, const struct state_index *index, struct dip_info *dip)
{
	struct dip_move *move = &dip->move;
	(void)find_locator(store, index, dip, dip->host, &dip->locator, nullptr);
	if (ip_addr_is_unspecified(&dip->locator))
		return false;
	if (move->other_interface[0] != '\0' && ip_addr_is_unspecified(&move->other_locator))
		(void)find_locator(store, index, dip, move->other_host, &move->other_locator, nullptr);
	if (strcmp(move->first_host, move->other_host) == 0)
		move->first_locator = move->other_locator;
	dip->locator_stage = LOCATOR_ACCEPTED;
	return true;
}

static bool take_stage(const struct store *store, const struct state_index *index, struct dip_info *dip)
{
	const bool is_on = store->settings.has_locators;
	if (dip->locator_stage == LOCATOR_NONE)
		return is_on && take_first_stage(store, index, dip);
	const bool is_wanted = is_on && is_in_usable_prefix(store, dip->host, &dip->locator);
	if (is_wanted && dip->locator_stage == LOCATOR_ALONE)
		return false;
	if (is_wanted)
		dip->locator_stage++;
	else
		dip->locator_stage--;
	if (dip->locator_stage == LOCATOR_NONE)
		dip_info_copy_locators(dip, &(struct dip_info){});
	return true;
}

bool locator_rules_advance(const struct store *store, const struct state_index *index, struct dip_info *dip)
{
	if (dip->is_stopped || !network_prefixes_contain(&store->settings, &dip->dip))
		return false;
	const struct dip_info old = *dip;
	if (!take_stage(store, index, dip))
		return false;
	settle(store, &old, dip);
	return true;
}

// ---- rests ----

struct locator_rest locator_rules_make_rest(const struct store *store, const struct state_index *index,
                                            const struct dip_info *holder, const struct ip_addr *locator)
{
	const struct locator_rest *earlier = lookup_rest(store, locator);
	struct locator_rest rest = { .locator = *locator,
		                         .dip = holder->dip,
		                         .networks = network_bit(index, &holder->dip),
		                         .version = store->version + 1,
		                         .granted_version = holder->located_version };
	if (earlier == nullptr)
		return rest;
	rest.networks |= earlier->networks;
	if (earlier->granted_version < rest.granted_version)
		rest.granted_version = earlier->granted_version;
	if (!ip_addr_equal(&earlier->dip, &rest.dip))
		rest.dip = (struct ip_addr){ { 0 } };
	return rest;
}

int locator_rules_check_not_resting(const struct store *store, const struct ip_addr *addr, struct error *err)
{
	if (lookup_rest(store, addr) == nullptr)
		return 0;
	return error_set(err, ERR_CONFLICT,
	                 "dip: %s was a member's locator, and is free once all hosts and muxes know that; choose another "
	                 "address",
	                 IP_ADDR_TEXT(addr));
}
