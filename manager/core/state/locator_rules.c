#include "manager/core/state/locator_rules.h"

#include <string.h>

#include "common/base/hash.h"
#include "common/base/scope.h"
#include "common/model/objects/covered.h"
#include "common/model/schema.h"
#include "common/model/value_text.h"
#include "manager/core/state/guarantee.h"
#include "manager/core/state/sharing_rules.h"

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

uint32_t locator_rules_count_candidates(const struct store *store, const char *name, const struct ip_addr *family)
{
	const struct node_info *host = store_lookup_host(store, name);
	const struct ip_prefix *prefix;
	uint32_t n = 0;
	for (uint32_t i = 0; (prefix = prefix_at(host, i)) != nullptr; i++)
		if (is_usable(store, host, prefix, family))
			n += count_candidates(prefix);
	return n;
}

const struct locator_rest *locator_rules_next_rest(const struct store *store, const char *name,
                                                   struct locator_cursor *cursor)
{
	const struct node_info *host = store_lookup_host(store, name);
	for (const struct ip_prefix *prefix; (prefix = prefix_at(host, cursor->outer)) != nullptr;) {
		const struct ip_addr lowest = addr_range_of_prefix(prefix).first;
		const struct object_key first = object_key_of_addr(OBJECT_LOCATOR_REST, &lowest);
		const uint32_t i = store_seek(&store->locator_rests, &first) + cursor->inner++;
		const struct locator_rest *rest = i < store->locator_rests.n ? store_at(&store->locator_rests, i) : nullptr;
		if (rest != nullptr && ip_prefix_contains(prefix, &rest->locator))
			return rest;
		*cursor = (struct locator_cursor){ .outer = cursor->outer + 1 };
	}
	return nullptr;
}

// ---- the choice of a locator ----

uint64_t locator_rules_hash_network(const struct state_index *index, const struct ip_addr *dip)
{
	const struct network *network = block_index_lookup(&index->blocks, dip);
	return network != nullptr ? hash_bytes(&network->id, sizeof network->id, 0) : 0;
}

static uint64_t network_bit(const struct state_index *index, const struct ip_addr *dip)
{
	const uint64_t hash = locator_rules_hash_network(index, dip);
	return hash != 0 ? UINT64_C(1) << hash % 64 : 0;
}

uint64_t locator_rules_hash_rest(const struct state_index *index, const struct locator_rest *rest)
{
	const uint64_t hash = locator_rules_hash_network(index, &rest->dip);
	return rest->networks == UINT64_C(1) << hash % 64 ? hash : 0;
}

// Returns true if the rest is that of another network, which only has the same bit as the member's.
static bool is_of_other_network(const struct store *store, const struct state_index *index,
                                const struct locator_rest *rest, const struct ip_addr *dip)
{
	const uint64_t hash = store->schema >= SCHEMA_GUARANTEES ? locator_rules_hash_rest(index, rest) : 0;
	return hash != 0 && hash != locator_rules_hash_network(index, dip);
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
		else if ((rest->networks & bit) != 0 && !is_of_other_network(store, index, rest, dip))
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

// Returns the locator that still rests for this DIP on the host, or an unspecified address.
static struct ip_addr find_own_rest(const struct store *store, const struct state_index *index,
                                    const struct ip_addr *dip, const char *host)
{
	struct locator_cursor cursor = {};
	for (const struct locator_rest *rest; (rest = locator_rules_next_rest(store, host, &cursor)) != nullptr;)
		if (ip_addr_equal(&rest->dip, dip) && is_in_usable_prefix(store, host, &rest->locator) &&
		    !is_in_use(store, index, &rest->locator))
			return rest->locator;
	return (struct ip_addr){};
}

// Finds a locator for the member on a host. It stays unspecified if the host has no usable prefix of that family, and
// the member then keeps its own route. So does a shared address on a full host, because a failover must not be refused.
// A shared address prefers its last locator, or its failovers would use up those that are promised to others.
static int find_locator(const struct store *store, const struct state_index *index, const struct dip_info *dip,
                        const char *name, struct ip_addr *ret_locator, struct error *err)
{
	const struct node_info *host = store_lookup_host(store, name);
	struct locator_search s = {};
	const bool is_shared = dip_info_is_shared(dip);
	const bool is_promised = is_shared && store->schema >= SCHEMA_GUARANTEES;
	if (is_promised)
		s.unused = find_own_rest(store, index, &dip->dip, name);
	const struct ip_prefix *prefix;
	for (uint32_t i = 0; (prefix = prefix_at(host, i)) != nullptr; i++)
		if (is_usable(store, host, prefix, &dip->dip))
			search_prefix(store, index, prefix, &dip->dip, &s);
	if (is_shared && !is_promised &&
	    count_shared_locators(store, index, name, &dip->dip) >= s.n_candidates / SHARED_FRACTION)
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

// ---- promises ----

// A host and a family, as which the DIP `family` serves.
struct supply {
	const struct store *store;
	const struct state_index *index;
	const char *host;
	const struct ip_addr *family;
};

// Returns true if the DIP runs on the host, has stopped there, or is expected there. `dip` may be NULL.
static bool is_placed_on(const struct dip_info *dip, const char *host)
{
	return dip != nullptr &&
	       (strcmp(dip->host, host) == 0 || (dip->move.is_incoming && strcmp(dip->move.other_host, host) == 0));
}

// Returns the first sharer of the address that is placed on the host, or NULL if there is none. `dip` may be NULL.
static const struct dip_info *find_sharer_on(const struct supply *s, const struct dip_info *dip)
{
	for (uint32_t i = 0; dip != nullptr && i < dip->sharing.n_sharers; i++) {
		const struct dip_info *sharer = store_lookup_address(s->store, &dip->sharing.sharers[i]);
		if (is_placed_on(sharer, s->host))
			return sharer;
	}
	return nullptr;
}

// Returns the next shared address that may fail over to the host, or NULL after the last one.
static const struct dip_info *next_promise(const struct supply *s, struct locator_cursor *cursor)
{
	const uint64_t key = addr_index_key_of_name(s->host);
	for (const struct ip_addr *addr; (addr = addr_index_at(&s->index->attached, key, cursor->outer)) != nullptr;) {
		const struct dip_info *dip = sharing_next_address(s->store, s->index, addr, &cursor->inner);
		const struct dip_info *sharer = find_sharer_on(s, dip);
		if (dip == nullptr)
			*cursor = (struct locator_cursor){ .outer = cursor->outer + 1 };
		else if (sharer != nullptr && ip_addr_equal(&sharer->dip, addr) && ip_addr_is_same_family(addr, s->family) &&
		         network_prefixes_contain(&s->store->settings, addr))
			return dip;
	}
	return nullptr;
}

static bool has_locator_on(const struct dip_info *dip, const char *host)
{
	const struct ip_addr locator = dip_info_locator_on(dip, host);
	return !ip_addr_is_unspecified(&locator);
}

// Returns true if a failover could take the address. `networks` has the bits of all addresses that may yet fail over.
static bool serves_promise(const struct supply *s, const struct ip_addr *addr, uint64_t networks)
{
	if (is_in_use(s->store, s->index, addr))
		return false;
	const struct locator_rest *rest = lookup_rest(s->store, addr);
	if (rest == nullptr || (rest->networks & networks) == 0)
		return true;
	const struct dip_info *last = store_lookup_address(s->store, &rest->dip);
	return find_sharer_on(s, last) != nullptr && !has_locator_on(last, s->host);
}

// Checks that the host has a free locator for each shared address that may yet fail over to it.
static int check_room(const struct supply *s, struct error *err)
{
	struct locator_cursor cursor = {};
	uint32_t n_missing = 0;
	uint64_t networks = 0;
	for (const struct dip_info *dip; (dip = next_promise(s, &cursor)) != nullptr;) {
		if (has_locator_on(dip, s->host))
			continue;
		n_missing++;
		networks |= network_bit(s->index, &dip->dip);
	}
	const struct node_info *host = store_lookup_host(s->store, s->host);
	const struct ip_prefix *prefix;
	for (uint32_t i = 0; (prefix = prefix_at(host, i)) != nullptr; i++) {
		const uint32_t n = is_usable(s->store, host, prefix, s->family) ? count_candidates(prefix) : 0;
		for (uint32_t k = 0; k < n && n_missing > 0; k++) {
			const struct ip_addr addr = candidate_at(prefix, k);
			n_missing -= serves_promise(s, &addr, networks);
		}
	}
	if (n_missing == 0 || locator_rules_count_candidates(s->store, s->host, s->family) == 0)
		return 0;
	return error_set(err, ERR_LIMIT,
	                 "host: \"%s\" would lack IPv%d locators for the failover of shared addresses; add a prefix with "
	                 "`anantactl host prefix add`",
	                 s->host, ip_addr_is_v4(s->family) ? 4 : 6);
}

// Checks the tenant's share of the locators that shared addresses may have on the host.
static int check_share(const struct supply *s, const char *tenant, struct error *err)
{
	const uint32_t n_candidates = locator_rules_count_candidates(s->store, s->host, s->family);
	SCOPED(guarantee_fini)
	struct guarantee g = { .capacity = n_candidates / SHARED_FRACTION, .n_tenants = s->index->named_tenants.n };
	if (n_candidates == 0 || g.n_tenants < 2)
		return 0;
	struct locator_cursor cursor = {};
	uint32_t n = 0;
	for (const struct dip_info *dip; (dip = next_promise(s, &cursor)) != nullptr; n++)
		TRY(guarantee_add(&g, store_owner(s->store, &dip->dip), 1, err));
	g.n_free = (int64_t)g.capacity - n;
	if (guarantee_admits(&g, tenant))
		return 0;
	return error_set(err, ERR_LIMIT,
	                 "between: the other locators of host \"%s\" are kept for VMs and other tenants than \"%s\"; an "
	                 "operator adds some with `anantactl host prefix add`",
	                 s->host, tenant);
}

// Checks the host of a new sharer of `dip`, unless an earlier sharer is there.
static int check_new_sharer(const struct supply *s, const struct dip_info *old, const struct dip_info *dip,
                            struct error *err)
{
	if (find_sharer_on(s, dip) == nullptr || find_sharer_on(s, old) != nullptr)
		return 0;
	TRY(check_share(s, store_owner(s->store, &dip->dip), err));
	return check_room(s, err);
}

// Checks the host of a VM that comes to it, or takes one of its addresses.
static int check_arrival(const struct supply *s, const struct dip_info *old, const struct dip_info *dip,
                         struct error *err)
{
	const bool was_there = is_placed_on(old, s->host) && !old->is_stopped;
	return is_placed_on(dip, s->host) && !dip->is_stopped && !was_there ? check_room(s, err) : 0;
}

int locator_rules_check_promises(const struct store *store, const struct state_index *index, const struct dip_info *old,
                                 const struct dip_info *dip, struct error *err)
{
	if (dip == nullptr || !store->settings.has_locators || addr_index_size(&index->shared) == 0)
		return 0;
	const bool is_member = network_prefixes_contain(&store->settings, &dip->dip);
	if (!dip_info_is_shared(dip) &&
	    (is_member || (old == nullptr && is_in_usable_prefix(store, dip->host, &dip->dip)))) {
		TRY(check_arrival(&(struct supply){ store, index, dip->host, &dip->dip }, old, dip, err));
		return check_arrival(&(struct supply){ store, index, dip->move.other_host, &dip->dip }, old, dip, err);
	}
	for (uint32_t i = 0; is_member && i < dip->sharing.n_sharers; i++) {
		const struct dip_info *sharer = store_lookup_address(store, &dip->sharing.sharers[i]);
		if (sharer == nullptr)
			continue;
		TRY(check_new_sharer(&(struct supply){ store, index, sharer->host, &dip->dip }, old, dip, err));
		TRY(check_new_sharer(&(struct supply){ store, index, sharer->move.other_host, &dip->dip }, old, dip, err));
	}
	return 0;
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
