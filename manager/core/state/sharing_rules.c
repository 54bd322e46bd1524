#include "manager/core/state/sharing_rules.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/model/conditions/conditions.h"
#include "common/model/objects/machine.h"
#include "common/model/value_text.h"
#include "manager/core/networks/member_rules.h"

const struct dip_info *sharing_next_address(const struct store *store, const struct state_index *index,
                                            const struct ip_addr *sharer, uint32_t *i)
{
	const uint64_t key = addr_index_key_of_addr(sharer);
	for (const struct ip_addr *addr; (addr = addr_index_at(&index->shared, key, (*i)++)) != nullptr;) {
		const struct dip_info *dip = store_lookup_address(store, addr);
		if (dip_sharing_has(&dip->sharing, sharer))
			return dip;
	}
	return nullptr;
}

bool sharing_involves(const struct store *store, const struct dip_info *dip, const char *host)
{
	for (uint32_t i = 0; i < dip->sharing.n_sharers; i++) {
		const struct dip_info *sharer = store_lookup_dip(store, &dip->sharing.sharers[i]);
		if (sharer != nullptr && dip_info_involves(sharer, host))
			return true;
	}
	return false;
}

// ---- the attachment ----

static bool do_routes_follow(const struct store *store, const char *host, const struct dip_info *dip)
{
	const struct node_info *node = store_lookup_host(store, host);
	return node == nullptr || settings_route_follows(&store->settings, node, &dip->dip);
}

// The address joins a move of its holder only before the switch, since it has no flows to bring along afterwards.
// Where the network keeps sending its packets to an earlier host, that host forwards them.
static struct dip_move choose_move(const struct store *store, const struct dip_info *dip, const struct dip_info *holder)
{
	const bool is_in_move = ip_addr_equal(&dip->sharing.holder, &holder->dip) &&
	                        move_is_same_preparation(dip->move.number, holder->move.number);
	const char *routed_to = dip->move.first_host[0] != '\0' ? dip->move.first_host : dip->host;
	struct dip_move move = {};
	if (is_in_move || holder->move.is_incoming) {
		move.number = holder->move.number;
		move.is_incoming = holder->move.is_incoming;
		memcpy(move.other_host, holder->move.other_host, sizeof move.other_host);
		memcpy(move.other_interface, holder->move.other_interface, sizeof move.other_interface);
	}
	const bool has_switched = is_in_move && strcmp(routed_to, move.other_host) == 0;
	if (strcmp(routed_to, holder->host) != 0 && (has_switched || !do_routes_follow(store, routed_to, dip)))
		memcpy(move.first_host, routed_to, sizeof move.first_host);
	return move;
}

static void attach_at(const struct store *store, struct dip_info *dip, const struct dip_info *holder)
{
	dip->move = choose_move(store, dip, holder);
	memcpy(dip->host, holder->host, sizeof dip->host);
	memcpy(dip->vm, holder->vm, sizeof dip->vm);
	memcpy(dip->interface, holder->interface, sizeof dip->interface);
	memcpy(dip->mac, holder->mac, sizeof dip->mac);
	dip->is_stopped = holder->is_stopped;
	dip->rank = holder->rank + 1; // so that DHCP never offers it
	dip->sharing.is_claimed &= !holder->is_stopped && ip_addr_equal(&dip->sharing.holder, &holder->dip);
	dip->sharing.holder = holder->dip;
}

// Returns the present holder, unless it has left the list of sharers, or has stopped while another sharer runs.
static const struct dip_info *choose_holder(const struct store *store, const struct dip_sharing *sharing)
{
	const struct ip_addr *present = dip_sharing_has(sharing, &sharing->holder) ? &sharing->holder : sharing->sharers;
	const struct dip_info *holder = store_lookup_dip(store, present);
	for (uint32_t i = 0; holder == nullptr && i < sharing->n_sharers; i++)
		holder = store_lookup_dip(store, &sharing->sharers[i]);
	return holder != nullptr ? holder : store_lookup_address(store, present);
}

int sharing_follow_sharers(const struct store *store, struct dip_info *dip, struct error *err)
{
	struct dip_sharing *sharing = &dip->sharing;
	uint32_t n = 0;
	for (uint32_t i = 0; i < sharing->n_sharers; i++) {
		const struct dip_info *sharer = store_lookup_address(store, &sharing->sharers[i]);
		if (sharer == nullptr)
			continue;
		const bool has_via = dip_info_has_via(sharer);
		if (has_via || strcmp(store_owner(store, &sharer->dip), store_owner(store, &dip->dip)) != 0)
			return error_set(err, ERR_CONFLICT, "%s: VM \"%s\" shares %s, so %s; run `anantactl dip unshare` first",
			                 has_via ? "via" : "tenant", sharer->vm, IP_ADDR_TEXT(&dip->dip),
			                 has_via ? "it cannot have one" : "both must keep their tenant");
		sharing->sharers[n++] = sharer->dip;
	}
	sharing->n_sharers = n;
	if (n > 0)
		attach_at(store, dip, choose_holder(store, sharing));
	return 0;
}

// ---- sharing ----

static uint32_t count_others(const struct store *store, const struct state_index *index, const struct ip_addr *sharer,
                             const struct ip_addr *except)
{
	uint32_t n = 0;
	uint32_t i = 0;
	for (const struct dip_info *dip; (dip = sharing_next_address(store, index, sharer, &i)) != nullptr;)
		n += !ip_addr_equal(&dip->dip, except);
	return n;
}

// Checks that the VM at `addr` may share the address. All sharers must have the tenant of `model`.
static int check_sharer(const struct store *store, const struct state_index *index, const struct dip_info *dip,
                        const struct ip_addr *addr, const struct ip_addr *model, struct error *err)
{
	const char *text = IP_ADDR_TEXT(addr);
	const struct dip_info *sharer = store_lookup_address(store, addr);
	if (sharer == nullptr)
		return error_set(err, ERR_NOT_FOUND, "between: no VM has the address %s", text);
	if (!ip_addr_is_same_family(addr, &dip->dip))
		return error_set(err, ERR_INVALID, "between: %s is not of the shared address's family", text);
	if (block_index_lookup(&index->blocks, addr) != block_index_lookup(&index->blocks, &dip->dip))
		return error_set(err, ERR_CONFLICT, "between: %s and %s must be in the same network, or both in none", text,
		                 IP_ADDR_TEXT(&dip->dip));
	if (dip_info_is_shared(sharer))
		return error_set(err, ERR_INVALID, "between: %s is a shared address; name the VM's own address", text);
	if (dip_info_is_machine(sharer))
		return error_set(err, ERR_INVALID, "between: %s is a server, and only VMs can share an address", text);
	if (dip_info_has_via(sharer))
		return error_set(err, ERR_INVALID, "between: %s has a via, which a shared address cannot have", text);
	if (strcmp(store_owner(store, addr), store_owner(store, model)) != 0)
		return error_set(err, ERR_CONFLICT, "between: %s and %s belong to different tenants", text,
		                 IP_ADDR_TEXT(model));
	if (count_others(store, index, addr, &dip->dip) >= LIMIT_SHARED_PER_DIP)
		return error_set(err, ERR_LIMIT, "between: %s shares %d addresses already, which is the limit", text,
		                 LIMIT_SHARED_PER_DIP);
	return 0;
}

static int check_pair(const struct store *store, const struct dip_info *a, const struct dip_info *b, struct error *err)
{
	const bool is_same_host = strcmp(a->host, b->host) == 0;
	if (a == b || (is_same_host && !a->is_stopped && strcmp(a->interface, b->interface) == 0))
		return error_set(err, ERR_INVALID, "between: VM \"%s\" is listed twice", a->vm);
	const char *fixed = do_routes_follow(store, a->host, a) ? b->host : a->host;
	if (is_same_host || do_routes_follow(store, fixed, a))
		return 0;
	return error_set(err, ERR_CONFLICT,
	                 "between: \"%s\" and \"%s\" are on different hosts, and routes do not follow an address that "
	                 "leaves %s; its agent needs \"bgp\" or \"proxy_arp\"",
	                 a->vm, b->vm, fixed);
}

static int check_sharers(const struct store *store, const struct state_index *index, const struct dip_info *dip,
                         bool is_new, struct error *err)
{
	const struct ip_addr *sharers = dip->sharing.sharers;
	if (dip->sharing.n_sharers == 0)
		return error_set(err, ERR_INVALID, "between: must name at least one VM");
	for (uint32_t i = 0; i < dip->sharing.n_sharers; i++) {
		TRY(check_sharer(store, index, dip, &sharers[i], is_new ? sharers : &dip->dip, err));
		const struct dip_info *sharer = store_lookup_address(store, &sharers[i]);
		for (uint32_t k = 0; k < i; k++)
			TRY(check_pair(store, store_lookup_address(store, &sharers[k]), sharer, err));
	}
	return 0;
}

int sharing_resolve_set(const struct store *store, const struct state_index *index, struct dip_info *dip,
                        struct error *err)
{
	const struct dip_info *old = store_lookup_address(store, &dip->dip);
	const bool is_new = old == nullptr || !dip_info_is_shared(old);
	const struct network_facts networks = state_index_network_facts(index, store);
	TRY(check_sharers(store, index, dip, is_new, err));
	if (is_new)
		TRY(member_rules_check_address(&networks, dip, err));
	const struct dip_sharing asked = dip->sharing;
	*dip = is_new ? (struct dip_info){ .dip = dip->dip } : *old;
	dip->sharing.n_sharers = asked.n_sharers;
	memcpy(dip->sharing.sharers, asked.sharers, sizeof asked.sharers);
	attach_at(store, dip, choose_holder(store, &dip->sharing));
	return 0;
}

// ---- claims ----

bool sharing_resolve_claim(const struct store *store, uint64_t now_ms, bool is_stale, struct dip_info *dip)
{
	const struct dip_sharing asked = dip->sharing;
	const struct dip_info *old = store_lookup_dip(store, &dip->dip);
	const struct dip_info *sharer = store_lookup_dip(store, &asked.holder);
	if (old == nullptr || sharer == nullptr || !dip_sharing_has(&old->sharing, &sharer->dip) ||
	    dip_info_interface_on(sharer, dip->host)[0] == '\0')
		return false;
	const bool is_holder = ip_addr_equal(&old->sharing.holder, &sharer->dip);
	*dip = *old;
	if (asked.step == SHARING_ABSENT) {
		dip->sharing.is_claimed = false;
		return is_holder;
	}
	const uint64_t announced_ms = asked.claimed_ms < now_ms ? now_ms - asked.claimed_ms : 0;
	const bool is_latest = asked.step == SHARING_ANNOUNCED && announced_ms >= old->sharing.claimed_ms;
	const bool is_vacant = !old->sharing.is_claimed || is_stale;
	if (!is_latest && !is_vacant)
		return false;
	attach_at(store, dip, sharer);
	dip->sharing.is_claimed = true;
	if (is_latest)
		dip->sharing.claimed_ms = announced_ms;
	return true;
}

// ---- events ----

static bool has_same_sharers(const struct dip_sharing *a, const struct dip_sharing *b)
{
	return a->n_sharers == b->n_sharers && memcmp(a->sharers, b->sharers, a->n_sharers * sizeof *a->sharers) == 0;
}

bool sharing_make_event(const struct dip_info *old, const struct dip_info *dip, struct cluster_event *ret_event)
{
	const char *text = IP_ADDR_TEXT(&dip->dip);
	const struct dip_sharing *now = &dip->sharing;
	if (old == nullptr || !has_same_sharers(&old->sharing, now))
		*ret_event = event_make(EVENT_DIP_SHARED, text, "%u VM%s may claim it, and it is at VM %s", now->n_sharers,
		                        now->n_sharers > 1 ? "s" : "", dip->vm);
	else if (now->is_claimed && !(old->sharing.is_claimed && ip_addr_equal(&old->sharing.holder, &now->holder)))
		*ret_event = event_make(EVENT_DIP_CLAIMED, text, "VM %s on host %s has it", dip->vm, dip->host);
	else if (!now->is_claimed && old->sharing.is_claimed)
		*ret_event =
			event_make(EVENT_DIP_UNCLAIMED, text, "VM %s no longer has it, and it waits at VM %s", old->vm, dip->vm);
	else
		return false;
	return true;
}
