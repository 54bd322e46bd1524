#include "manager/core/state/run_rules.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/model/fields.h"
#include "common/model/objects/behaviours.h"
#include "common/model/schema.h"
#include "common/model/stored_causes.h"
#include "common/model/replay/old_schemas.h"
#include "common/model/walls/declared_policy.h"
#include "manager/core/networks/leftovers.h"
#include "manager/core/networks/member_rules.h"
#include "manager/core/state/move_rules.h"
#include "manager/core/state/nic_rules.h"
#include "manager/core/state/rules.h"

// The bits of dip_info.declared_options, which is stored.
enum {
	DECLARED_GROUPS = 1,
	DECLARED_PPS = 2,
	DECLARED_BPS = 4,
	DECLARED_VIA = 8,
	DECLARED_DNS = 16,
	DECLARED_GATEWAY = 32,
	DECLARED_OPEN = 64,
};

static bool is_same(const char *a, const char *b)
{
	return strcmp(a, b) == 0;
}

static bool is_lost(const struct store *store, const char *host)
{
	const struct object_key key = object_key_of_name(OBJECT_HOST_GONE, host);
	const struct store_mark *gone = store_lookup_mark(store, &key);
	return store_host_is_revoked(store, host) ||
	       (gone != nullptr && gone->info.silence >= HOST_SILENT && gone->info.family == 0);
}

// A port is also closed while its VM boots, or has another MAC.
static bool has_no_vm(const struct store *store, const struct dip_info *dip)
{
	const struct store_mark *closed = store_lookup_closed_port(store, &dip->dip);
	return closed != nullptr && cause_read_mark(closed->info.cause) == MARK_CAUSE_NO_VM;
}

bool run_rules_is_stale(const struct store *store, const struct dip_info *dip)
{
	return has_no_vm(store, dip) || is_lost(store, dip->host);
}

// A list tells only its own host which NICs a VM still has, so a NIC on another host may be about to follow.
bool run_rules_may_replace_nic(const struct store *store, const struct dip_info *dip, const struct dip_info *request)
{
	if (store->schema < SCHEMA_VM_LISTS || !vm_origin_is_set(&request->origin) || request->move.adopts)
		return true;
	return is_same(dip->host, request->host);
}

// ---- starts ----

static uint32_t next_rank(const struct cluster_state *s, const struct dip_info *dip)
{
	uint32_t rank = 0;
	uint32_t i = 0;
	for (const struct dip_info *other; (other = cluster_state_next_address(s, dip->host, &i)) != nullptr;)
		if (is_same(other->vm, dip->vm) && ip_addr_is_same_family(&other->dip, &dip->dip) && other->rank >= rank)
			rank = other->rank + 1;
	return rank;
}

static int check_holder(const struct store *store, const struct dip_info *old, const struct dip_info *dip,
                        struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	const bool is_start = dip->move.step == MOVE_START;
	const bool is_same_vm = is_same(old->vm, dip->vm);
	const bool is_here = is_same(old->host, dip->host);
	ip_addr_format(&dip->dip, text);
	if (old->is_stopped && !is_same_vm)
		return error_set(err, ERR_CONFLICT,
		                 "dip: %s belongs to VM \"%s\", which is stopped; `anantactl host detach %s --dip %s` frees it",
		                 text, old->vm, old->host, text);
	if (old->is_stopped || (is_same_vm && is_here))
		return 0;
	if (is_start ? is_same_vm && run_rules_is_stale(store, old)
	             : is_here && (is_same(old->interface, dip->interface) || run_rules_is_stale(store, old)))
		return 0;
	return rules_refuse_attached(old, err);
}

static void keep_options(const struct dip_info *old, struct dip_info *dip)
{
	const uint32_t cleared = old->declared_options & ~dip->declared_options;
	if (!dip_info_has_via(dip) && (cleared & DECLARED_VIA) == 0)
		dip->via = old->via;
	if (ip_addr_is_unspecified(&dip->dns[0]) && (cleared & DECLARED_DNS) == 0)
		memcpy(dip->dns, old->dns, sizeof dip->dns);
	if (ip_addr_is_unspecified(&dip->gateway) && (cleared & DECLARED_GATEWAY) == 0) {
		dip->gateway = old->gateway;
		dip->subnet_bits = old->subnet_bits;
	}
}

// On another host it counts as a move that has switched, so that the agents make the route follow, or forward.
static struct dip_move route_to(const struct store *store, const struct dip_info *old, const char *host)
{
	const char *route = old->move.first_host[0] != '\0' ? old->move.first_host : old->host;
	if (!old->is_stopped && is_same(old->host, host))
		return old->move;
	struct dip_move move = { .number = old->move.number };
	if (!is_same(old->host, host))
		move.number = ((store->version + 1) << MOVE_SWITCH_BITS) + 1;
	if (!is_same(route, host) && store_lookup_host(store, route) != nullptr)
		memcpy(move.first_host, route, sizeof move.first_host);
	return move;
}

int run_rules_resolve_put(const struct cluster_state *s, struct dip_info *dip, struct error *err)
{
	const struct dip_info *old = store_lookup_address(&s->store, &dip->dip);
	if (old != nullptr && check_holder(&s->store, old, dip, err) != 0)
		return ERR_CONFLICT;
	if (dip->move.step != MOVE_START) {
		dip->declared = old != nullptr ? old->declared : 0;
		dip->declared_options = old != nullptr ? old->declared_options : 0;
	} else if (old != nullptr) {
		keep_options(old, dip);
	}
	if (s->store.schema >= SCHEMA_VM_LISTS && (dip->move.step != MOVE_START || !vm_origin_is_set(&dip->origin)))
		dip->origin = old != nullptr && is_same(old->vm, dip->vm) ? old->origin : (struct vm_origin){};
	dip->is_stopped = false;
	dip->last_mac = 0;
	dip->rank = old != nullptr ? old->rank : next_rank(s, dip);
	dip->move = old != nullptr ? route_to(&s->store, old, dip->host) : (struct dip_move){};
	return rules_check_attachment(s, dip, err);
}

bool run_rules_find_stale(const struct cluster_state *s, const struct dip_info *start, struct change *ret_stop)
{
	const struct network_facts facts = state_index_network_facts(&s->index, &s->store);
	uint32_t i = 0;
	for (const struct dip_info *other; (other = cluster_state_next_involved(s, start->host, &i)) != nullptr;) {
		const char *interface = dip_info_interface_on(other, start->host);
		if (interface[0] == '\0' || !is_same(interface, start->interface) || ip_addr_equal(&other->dip, &start->dip) ||
		    dip_info_is_shared(other))
			continue;
		if (member_rules_is_same_vm(&facts, other, start) && dip_info_is_same_card(other, start))
			continue;
		if (start->move.takes_interface || (is_same(other->host, start->host) && has_no_vm(&s->store, other))) {
			*ret_stop = change_of_step(other, start->host, MOVE_STOP);
			return true;
		}
	}
	return false;
}

// ---- stops ----

// After a switch, the old host keeps its interface until the VM has ended there. If the VM leaves the new host first,
// its migration may have failed, and the address goes back. The old host's own list then decides whether the VM runs.
static bool returns_to_old_host(const struct store *store, const struct dip_info *old, const struct dip_info *stop)
{
	if (!is_same(old->host, stop->host) || old->move.other_interface[0] == '\0')
		return false;
	return store->schema < SCHEMA_VM_LISTS || (stop->move.may_return && !is_lost(store, old->move.other_host));
}

bool run_rules_resolve_stop(const struct cluster_state *s, struct dip_info *dip)
{
	const struct dip_info asked = *dip;
	const struct dip_info *old = store_lookup_dip(&s->store, &asked.dip);
	if (old == nullptr || !is_same(old->vm, asked.vm) || dip_info_interface_on(old, asked.host)[0] == '\0')
		return false;
	*dip = *old;
	if (returns_to_old_host(&s->store, old, &asked))
		dip->move.is_incoming = true;
	if (move_rules_leave(s, asked.host, dip))
		return true;
	const bool is_vlan = nic_name_length(dip->interface) != strlen(dip->interface);
	if (network_prefixes_contain(&s->store.settings, &dip->dip) || (nic_rules_apply(&s->store) && !is_vlan))
		dip->last_mac = leftovers_last_mac(dip);
	dip_info_stop(dip);
	dip->declared = dip->declared != 0 ? dip->declared : DECLARED_NOTHING;
	return true;
}

// In a move, a stop only takes its host out of the move.
bool run_rules_stop_frees(const struct store *store, const struct identity *author, const struct change *c)
{
	if (c->key.kind != OBJECT_DIP || c->is_delete || c->dip.move.step != MOVE_STOP || change_names_network(c))
		return false;
	const struct dip_info *old = store_lookup_address(store, &c->key.addr);
	if (old == nullptr || !is_same(old->vm, c->dip.vm) || !is_same(old->host, c->dip.host))
		return false;
	if (old->move.other_interface[0] != '\0')
		return false;
	if (network_prefixes_contain(&store->settings, &old->dip)) // the older behaviours never applied to members
		return c->dip.move.frees_address;
	if (author->role != IDENTITY_AGENT)
		return c->dip.move.frees_address;
	if (!replay_has(store, BEHAVIOUR_STOP_KEEPS_ADDRESS))
		return true;
	return c->dip.move.frees_address && replay_has(store, BEHAVIOUR_UNDEFINE_FREES_ADDRESS);
}

bool run_rules_replicas_free(const struct store *store)
{
	return !replays_before(store, SCHEMA_SEAMS);
}

// ---- the policy of a start ----

static int keep_unnamed(const struct dip_policy *old, struct dip_policy *p)
{
	p->egress_pps = p->egress_pps != 0 ? p->egress_pps : old->egress_pps;
	p->egress_bps = p->egress_bps != 0 ? p->egress_bps : old->egress_bps;
	if (p->tenant[0] == '\0')
		memcpy(p->tenant, old->tenant, sizeof p->tenant);
	if (p->n_groups > 0 || old->n_groups == 0 || !is_same(p->tenant, old->tenant))
		return 0;
	memory_free(p->groups);
	p->groups = memory_copy(old->groups, old->n_groups * sizeof *old->groups);
	p->n_groups = p->groups != nullptr ? old->n_groups : 0;
	return p->groups != nullptr ? 0 : ERR_NO_MEMORY;
}

int run_rules_keep_unnamed(const struct store *store, struct change *policy)
{
	const struct object_key key = policy->key;
	if (policy->is_delete)
		return store_get_change(store, &key, policy);
	return keep_unnamed(store_lookup_policy(store, &key.addr), policy->policy);
}

// Managers of the previous release keep the field `firewall` without knowing it, so their hashes lack it.
static uint64_t hash_named(const struct store *store, struct dip_policy policy)
{
	if (!nic_rules_apply(store))
		policy.firewall = FIREWALL_UNNAMED;
	return declared_policy_hash(&policy);
}

bool run_rules_is_declared(const struct store *store, const struct dip_info *dip, const struct dip_policy *policy)
{
	struct dip_policy named = *policy;
	nic_rules_name_firewall(store, &named);
	if (dip_policy_is_closed(&named))
		named.firewall = FIREWALL_UNNAMED;
	return dip->declared == hash_named(store, named);
}

int run_rules_declare(const struct store *store, const struct dip_info *old, struct dip_info *start,
                      struct change *policy)
{
	const struct dip_policy *present = store_lookup_policy(store, &start->dip);
	const bool names_any = policy != nullptr && !policy->is_delete;
	start->declared = names_any ? hash_named(store, *policy->policy) : DECLARED_NOTHING;
	if (policy == nullptr || old == nullptr)
		return 0;
	if (names_any && start->declared != old->declared)
		return present != nullptr ? keep_unnamed(present, policy->policy) : 0;
	const struct object_key key = policy->key;
	change_fini(policy);
	return store_get_change(store, &key, policy);
}

static uint8_t list_options(const struct store *store, const struct dip_info *start, const struct change *policy)
{
	uint8_t options = 0;
	options |= dip_info_has_via(start) ? DECLARED_VIA : 0;
	options |= !ip_addr_is_unspecified(&start->dns[0]) ? DECLARED_DNS : 0;
	options |= !ip_addr_is_unspecified(&start->gateway) ? DECLARED_GATEWAY : 0;
	if (policy == nullptr || policy->is_delete)
		return options;
	options |= policy->policy->n_groups > 0 ? DECLARED_GROUPS : 0;
	options |= policy->policy->egress_pps != 0 ? DECLARED_PPS : 0;
	options |= policy->policy->egress_bps != 0 ? DECLARED_BPS : 0;
	options |= nic_rules_apply(store) && policy->policy->firewall == FIREWALL_OPEN ? DECLARED_OPEN : 0;
	return options;
}

uint8_t run_rules_note_options(const struct store *store, const struct dip_info *old, struct dip_info *start,
                               const struct change *policy)
{
	const uint8_t before = old != nullptr ? old->declared_options : 0;
	const bool clears = start->move.clears_omitted && !replays_before(store, SCHEMA_STAYS);
	start->declared_options = clears ? list_options(store, start, policy) : before;
	return (uint8_t)(before & ~start->declared_options);
}

uint8_t run_rules_options_of_nic(const struct cluster_state *s, const struct dip_info *dip)
{
	uint8_t options = 0;
	uint32_t cursor = 0;
	for (const struct dip_info *other;
	     nic_rules_apply(&s->store) && (other = nic_rules_next_address(s, dip, &cursor)) != nullptr;)
		options |= other->declared_options;
	return options;
}

void run_rules_clear_policy(uint8_t options, struct change *policy)
{
	struct dip_policy *p = policy->policy;
	if (policy->is_delete || options == 0)
		return;
	if ((options & DECLARED_GROUPS) != 0)
		p->n_groups = 0;
	if ((options & DECLARED_PPS) != 0)
		p->egress_pps = 0;
	if ((options & DECLARED_BPS) != 0)
		p->egress_bps = 0;
	if ((options & DECLARED_OPEN) != 0 && p->tenant[0] != '\0')
		p->firewall = FIREWALL_CLOSED;
	if (!fields_equal(&dip_policy_record, p, &(struct dip_policy){ .dip = p->dip }))
		return;
	const struct object_key key = policy->key;
	change_fini(policy);
	*policy = (struct change){ .key = key, .is_delete = true };
}
