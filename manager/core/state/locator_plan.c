#include "manager/core/state/locator_plan.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/model/schema.h"
#include "manager/core/state/locator_rules.h"

bool locator_plan_is_needed(const struct store *store, const struct state_index *index)
{
	return store->settings.has_locators || index->n_located > 0 || store->locator_rests.n > 0;
}

static bool do_hosts_know(const struct locator_acks *acks, const struct dip_info *dip)
{
	if (acks->of_host(dip->host, acks->user) < dip->stage_version)
		return false;
	return dip->move.other_interface[0] == '\0' ||
	       acks->of_host(dip->move.other_host, acks->user) >= dip->stage_version;
}

// Returns true if the nodes that must know a member's present stage have acknowledged it. A host or mux that is away
// needs no locator to reach the member, since the muxes relay its packets. But it may still use one that it knows.
static bool may_take_stage(const struct locator_acks *acks, const struct dip_info *dip, enum locator_stage next)
{
	switch ((enum locator_stage)dip->locator_stage) {
	case LOCATOR_ACCEPTED:
		if (next == LOCATOR_PUBLISHED)
			return do_hosts_know(acks, dip);
		return !held_versions_may_be_between(acks->nodes, acks->n_nodes, dip->located_version, dip->stage_version);
	case LOCATOR_PUBLISHED:
		if (next == LOCATOR_ALONE)
			return acks->of_muxes >= dip->stage_version;
		return do_hosts_know(acks, dip);
	case LOCATOR_NONE:
	case LOCATOR_ALONE: break;
	}
	return true;
}

static int plan_step(const struct locator_plan *plan, const struct store *store, const struct state_index *index,
                     const struct locator_acks *acks, const struct dip_info *dip, struct change_list *changes)
{
	struct dip_info next = *dip;
	if (dip->stage_version > plan->versions[0] || !locator_rules_advance(store, index, &next))
		return 0;
	if (!may_take_stage(acks, dip, next.locator_stage))
		return 0;
	struct change step = { .key = object_key_of(OBJECT_DIP, dip),
		                   .dip = { .dip = dip->dip,
		                            .locator_stage = next.locator_stage,
		                            .stage_version = dip->stage_version,
		                            .move.step = MOVE_LOCATE } };
	return change_list_append(changes, &step);
}

// Plans the next stages for a slice of the DIPs. Only members without a locator cost a search, so they count toward the
// limit on steps even if their host is full and they get no step.
static int plan_steps(struct locator_plan *plan, const struct store *store, const struct state_index *index,
                      const struct locator_acks *acks, struct change_list *changes)
{
	uint32_t n_costly = 0;
	for (uint32_t n = 0; n < LOCATOR_PLAN_SLICE && plan->next_dip < store->dips.n; n++) {
		const struct dip_info *dip = store_dip(store, plan->next_dip++);
		const uint32_t n_before = changes->n;
		if (!network_prefixes_contain(&store->settings, &dip->dip))
			continue;
		plan->n_routed_so_far += dip_info_needs_route(dip);
		TRY(plan_step(plan, store, index, acks, dip, changes));
		n_costly += changes->n > n_before || dip->locator_stage == LOCATOR_NONE;
		if (n_costly == LOCATOR_STEPS_PER_COMMAND)
			break;
	}
	if (plan->next_dip >= store->dips.n) {
		plan->n_routed = plan->n_routed_so_far;
		plan->n_routed_so_far = 0;
		plan->next_dip = 0;
	}
	return 0;
}

// ---- rests ----

constexpr uint32_t NETWORK_SLOTS = 16384;
constexpr uint32_t AWAY_HOSTS_MAX = 256; // each further one counts as having members of all networks

// The versions that the nodes may hold, by the networks within which they may send. A member reaches only its own
// network, so a host that is away holds up only the networks that had members there. All 0 stands for no node.
struct holders {
	struct held_versions of_slot[NETWORK_SLOTS]; // by the hash of the network
	struct held_versions of_bit[64]; // the same by its bit
	struct held_versions of_bit_alone[64]; // of the networks of which only the bit is known
	uint32_t n_others[2];
	struct held_versions *others[2]; // by family, with IPv4 last: the nodes that may send within any network
};

static void widen(struct held_versions *all, const struct held_versions *node)
{
	if (all->latest == 0 || node->acknowledged < all->acknowledged)
		all->acknowledged = node->acknowledged;
	if (node->latest > all->latest)
		all->latest = node->latest;
}

// Adds a host for the network with this hash. If that is 0, it adds the host for the networks with these bits.
static void add_network(struct holders *h, uint64_t hash, uint64_t bits, const struct held_versions *host)
{
	if (hash != 0) {
		widen(&h->of_slot[hash % NETWORK_SLOTS], host);
		widen(&h->of_bit[hash % 64], host);
	}
	for (uint32_t i = 0; hash == 0 && i < 64; i++)
		if ((bits >> i & 1) != 0)
			widen(&h->of_bit_alone[i], host);
}

// The members that have left the host may still run there. Their locators rest, and so tell their networks.
static void add_host(struct holders *h, const struct store *store, const struct state_index *index, const char *name,
                     const struct held_versions *host)
{
	const struct ip_addr *dip;
	for (uint32_t i = 0; (dip = addr_index_at(&index->attached, addr_index_key_of_name(name), i)) != nullptr; i++)
		add_network(h, locator_rules_hash_network(index, dip), 0, host);
	struct locator_cursor cursor = {};
	for (const struct locator_rest *rest; (rest = locator_rules_next_rest(store, name, &cursor)) != nullptr;)
		add_network(h, locator_rules_hash_rest(index, rest), rest->networks, host);
}

static void add_nodes(struct holders *h, const struct store *store, const struct state_index *index,
                      const struct locator_acks *acks)
{
	const struct ip_addr families[2] = { {}, ip_addr_from_v4(0) };
	uint32_t n_hosts = 0;
	for (uint32_t i = 0; i < acks->n_nodes; i++) {
		const char *host = acks->hosts != nullptr && acks->nodes[i].latest != UINT64_MAX ? acks->hosts[i] : nullptr;
		const bool is_known = host != nullptr && n_hosts++ < AWAY_HOSTS_MAX;
		if (is_known)
			add_host(h, store, index, host, &acks->nodes[i]);
		for (int k = 0; k < 2; k++)
			if (!is_known || locator_rules_count_candidates(store, host, &families[k]) == 0)
				h->others[k][h->n_others[k]++] = acks->nodes[i];
	}
}

static bool may_know(const struct held_versions *held, uint32_t n, const struct locator_rest *rest)
{
	return held_versions_may_be_between(held, n, rest->granted_version, rest->version);
}

// Returns the bits of the networks for which the locator must go on resting.
static uint64_t find_held_networks(const struct holders *h, const struct state_index *index,
                                   const struct locator_rest *rest)
{
	const bool is_v4 = ip_addr_is_v4(&rest->locator);
	if (may_know(h->others[is_v4], h->n_others[is_v4], rest))
		return UINT64_MAX;
	const uint64_t hash = locator_rules_hash_rest(index, rest);
	uint64_t bits = 0;
	for (uint32_t i = 0; i < 64; i++) {
		if ((rest->networks >> i & 1) == 0)
			continue;
		const struct held_versions *hosts = hash != 0 ? &h->of_slot[hash % NETWORK_SLOTS] : &h->of_bit[i];
		bits |= (uint64_t)(may_know(hosts, 1, rest) || may_know(&h->of_bit_alone[i], 1, rest)) << i;
	}
	return bits;
}

static int plan_rests(struct locator_plan *plan, const struct store *store, const struct state_index *index,
                      const struct locator_acks *acks, struct change_list *changes)
{
	if (store->locator_rests.n == 0)
		return 0;
	SCOPED_MEMORY struct holders *holders = memory_array(1, sizeof *holders);
	SCOPED_MEMORY struct held_versions *others = memory_array(2 * (size_t)acks->n_nodes, sizeof *others);
	if (holders == nullptr || others == nullptr)
		return ERR_NO_MEMORY;
	holders->others[0] = others;
	holders->others[1] = others + acks->n_nodes;
	add_nodes(holders, store, index, acks);
	const uint32_t most = changes->n + LOCATOR_STEPS_PER_COMMAND;
	const uint32_t n_rests = store->locator_rests.n;
	for (uint32_t n = 0; n < LOCATOR_PLAN_SLICE && n < n_rests && changes->n < most; n++) {
		const struct locator_rest *rest = store_at(&store->locator_rests, plan->next_rest++ % n_rests);
		if (rest->version > plan->versions[0])
			continue;
		const uint64_t held = find_held_networks(holders, index, rest);
		if (held != 0 && ((rest->networks & ~held) == 0 || store->schema < SCHEMA_GUARANTEES))
			continue;
		struct change end = { .key = object_key_of(OBJECT_LOCATOR_REST, rest), .locator_rest = *rest };
		end.locator_rest.networks = held;
		TRY(change_list_append(changes, &end));
	}
	return 0;
}

int locator_plan_next(struct locator_plan *plan, const struct store *store, const struct state_index *index,
                      const struct locator_acks *acks, struct change_list *changes)
{
	int code = plan_steps(plan, store, index, acks, changes);
	if (code == 0)
		code = plan_rests(plan, store, index, acks, changes);
	memmove(plan->versions, plan->versions + 1, sizeof plan->versions - sizeof *plan->versions);
	plan->versions[LOCATOR_PAUSE_CALLS - 1] = store->version;
	return code;
}
