// Makes the walls of a host (walls.h) from what the managers have said.
#include <stdlib.h>
#include <string.h>

#include "common/base/allowance.h"
#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/sorted.h"
#include "common/model/objects/covered.h"
#include "common/model/objects/machine.h"
#include "hostagent/core/walls/wall_peers.h"

struct numbered_group {
	const struct security_group *group;
	uint16_t number; // among the tenant's
	struct group_tally *tally; // NULL: it has no member here
};

// The first DIP that has some set of groups: others with the same set share its rules.
struct compiled {
	const struct dip_policy *policy;
	const struct dip_wall *wall;
};

struct build {
	struct walls *walls;
	const struct walls *previous;
	const struct store *store;
	const char *host;
	struct addr_handles *handles;
	struct numbered_group *groups; // by id
	uint32_t n_compiled;
	struct compiled *compiled;
	uint32_t n_floating;
	const struct vip_vm **floating; // of the floating IPs of this host's DIPs
	struct ruleset *blocked; // these two are the last DIP's, which the next one shares if it can
	struct ruleset *exempt;
};

static bool is_local(const struct build *b, const struct ip_addr *dip)
{
	const struct dip_info *info = store_lookup_dip(b->store, dip);
	return info != nullptr && strcmp(info->host, b->host) == 0;
}

static void *make_table(uint32_t n, size_t size, uint32_t *ret_mask)
{
	uint32_t n_slots = 1;
	while (n_slots < 2 * n)
		n_slots *= 2;
	*ret_mask = n_slots - 1;
	return memory_array(n_slots, size);
}

// ---- groups and their members ----

static int compare_ids(const void *a, const void *b)
{
	return ip_addr_compare(&((const struct numbered_group *)a)->group->id,
	                       &((const struct numbered_group *)b)->group->id);
}

static int compare_tenants(const void *a, const void *b)
{
	const int order =
		strcmp(((const struct numbered_group *)a)->group->tenant, ((const struct numbered_group *)b)->group->tenant);
	return order != 0 ? order : compare_ids(a, b);
}

static int number_groups(const struct build *b)
{
	const uint32_t n = b->store->groups.n;
	for (uint32_t i = 0; i < n; i++)
		b->groups[i].group = store_group(b->store, i);
	qsort(b->groups, n, sizeof *b->groups, compare_tenants);
	for (uint32_t i = 1; i < n; i++)
		if (strcmp(b->groups[i].group->tenant, b->groups[i - 1].group->tenant) == 0)
			b->groups[i].number = b->groups[i - 1].number + 1;
	for (uint32_t i = 0; i < n; i++)
		if (b->groups[i].number >= LIMIT_GROUPS_PER_TENANT)
			return ERR_LIMIT;
	qsort(b->groups, n, sizeof *b->groups, compare_ids);
	return 0;
}

// NULL: there is none; it then has no members and no rules.
static struct numbered_group *find_group(const struct build *b, const struct ip_addr *id)
{
	return sorted_lookup(id, b->groups, b->store->groups.n, sizeof *b->groups, ip_addr_compare_pointed);
}

static void fill_rows(const struct build *b)
{
	for (uint32_t i = 0; i < b->walls->n_sets; i++) {
		struct group_set *set = b->walls->sets[i];
		memset(set->row, 0, sizeof set->row);
		for (uint32_t k = 0; k < set->n_groups; k++) {
			const struct numbered_group *g = find_group(b, &set->groups[k]);
			if (g != nullptr)
				set->row[g->number / 64] |= 1ull << g->number % 64;
		}
	}
	b->walls->lacks_rows = false;
}

// ---- the DIPs of this host ----

// Appends to `rules`; returns how many.
static uint32_t list_rules(const struct build *b, const struct security_group *g, uint8_t direction, struct rule *rules)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < g->n_rules; i++) {
		const struct group_rule *r = &g->rules[i];
		if (r->direction != direction)
			continue;
		if (r->group[0] == '\0') {
			rules[n++] = (struct rule){ r->traffic, RULE_NO_GROUP };
			continue;
		}
		const struct ip_addr id = security_group_id(g->tenant, r->group);
		const struct numbered_group *peers = find_group(b, &id);
		if (peers != nullptr)
			rules[n++] = (struct rule){ r->traffic, peers->number };
	}
	return n;
}

static struct ruleset *compile(const struct build *b, const struct dip_wall *d, uint8_t direction)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < d->n_tallies; i++)
		n += find_group(b, &d->tallies[i]->refusals.id)->group->n_rules;
	struct rule *rules = memory_array(n, sizeof *rules);
	if (rules == nullptr)
		return nullptr;
	n = 0;
	for (uint32_t i = 0; i < d->n_tallies; i++)
		n += list_rules(b, find_group(b, &d->tallies[i]->refusals.id)->group, direction, rules + n);
	struct ruleset *s = ruleset_create(
		rules, n, b->previous != nullptr ? walls_find_dip(b->previous, d->dip)->rules[direction] : nullptr);
	memory_free(rules);
	return s;
}

static int add_rules(struct build *b, struct dip_wall *d, const struct dip_policy *policy)
{
	const struct dip_wall *same = nullptr;
	for (uint32_t i = 0; same == nullptr && i < b->n_compiled; i++) {
		const struct dip_policy *other = b->compiled[i].policy;
		if (other->n_groups == policy->n_groups &&
		    memcmp(other->groups, policy->groups, policy->n_groups * sizeof *policy->groups) == 0)
			same = b->compiled[i].wall;
	}
	if (same == nullptr)
		b->compiled[b->n_compiled++] = (struct compiled){ policy, d };
	d->rules[RULE_IN] = same != nullptr ? ruleset_ref(same->rules[RULE_IN]) : compile(b, d, RULE_IN);
	d->rules[RULE_OUT] = same != nullptr ? ruleset_ref(same->rules[RULE_OUT]) : compile(b, d, RULE_OUT);
	return d->rules[RULE_IN] != nullptr && d->rules[RULE_OUT] != nullptr ? 0 : ERR_NO_MEMORY;
}

static struct group_tally *take_tally(const struct walls *previous, const struct ip_addr *id)
{
	struct group_tally **known = previous == nullptr ? nullptr
	                                                 : sorted_lookup(id, previous->tallies, previous->n_tallies,
	                                                                 sizeof *known, ip_addr_compare_pointed);
	if (known == nullptr)
		return memory_copy(&(struct group_tally){ .refusals.id = *id, .n_users = 1 }, sizeof(struct group_tally));
	(*known)->n_users++;
	return *known;
}

static int add_groups(struct build *b, struct dip_wall *d, const struct dip_policy *policy)
{
	d->tallies = memory_array(policy->n_groups, sizeof *d->tallies);
	if (d->tallies == nullptr)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < policy->n_groups; i++) {
		struct numbered_group *g = find_group(b, &policy->groups[i]);
		if (g == nullptr)
			continue;
		if (g->tally == nullptr)
			g->tally = take_tally(b->previous, &g->group->id);
		if (g->tally == nullptr)
			return ERR_NO_MEMORY;
		d->tallies[d->n_tallies++] = g->tally;
	}
	return add_rules(b, d, policy);
}

// Lists the open ports of the DIP's floating IPs, unless `rules` is null. Returns their number.
static uint32_t list_open_ports(const struct build *b, const struct ip_addr *dip, struct rule *rules)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < b->n_floating; i++) {
		const struct vip_vm *vm = b->floating[i];
		for (uint32_t k = 0; ip_addr_equal(&vm->dip, dip) && k < vm->n_open; k++, n++)
			if (rules != nullptr)
				rules[n] = (struct rule){ vm->open[k].traffic, RULE_NO_GROUP };
	}
	return n;
}

static bool has_floating_ip(const struct build *b, const struct ip_addr *dip)
{
	for (uint32_t i = 0; i < b->n_floating; i++)
		if (ip_addr_equal(&b->floating[i]->dip, dip))
			return true;
	return false;
}

// The border of a private network already refuses all that the implicit group would, except at a floating IP.
static int add_implicit_group(const struct build *b, struct dip_wall *d, const struct ip_addr *dip)
{
	if (network_prefixes_contain(&b->store->settings, dip) && !has_floating_ip(b, dip))
		return 0;
	SCOPED_MEMORY struct rule *rules = memory_array(list_open_ports(b, dip, nullptr), sizeof *rules);
	if (rules == nullptr)
		return ERR_NO_MEMORY;
	struct ruleset *known = b->previous != nullptr ? walls_find_dip(b->previous, d->dip)->rules[RULE_IN] : nullptr;
	d->is_closed = true;
	d->rules[RULE_IN] = ruleset_create(rules, list_open_ports(b, dip, rules), known);
	return d->rules[RULE_IN] != nullptr ? 0 : ERR_NO_MEMORY;
}

static int add_operator_rules(struct build *b, struct dip_wall *d, const struct dip_policy *policy)
{
	const struct cluster_settings *s = &b->store->settings;
	struct rule blocked[LIMIT_BLOCKED_SERVICES] = {};
	struct rule exempt[2 * LIMIT_EXEMPTIONS] = {};
	uint32_t n_exempt = 0;
	for (uint32_t i = 0; i < s->n_blocked; i++)
		blocked[i] = (struct rule){ s->blocked[i].traffic, RULE_NO_GROUP };
	for (uint32_t i = 0; i < s->n_exempt; i++)
		exempt[n_exempt++] = (struct rule){ s->exempt[i].traffic, RULE_NO_GROUP };
	for (uint32_t i = 0; i < policy->n_exempt && i < LIMIT_EXEMPTIONS; i++)
		exempt[n_exempt++] = (struct rule){ policy->exempt[i].traffic, RULE_NO_GROUP };
	d->blocked = b->blocked = ruleset_create(blocked, s->n_blocked, b->blocked);
	d->exempt = b->exempt = ruleset_create(exempt, n_exempt, b->exempt);
	return d->blocked != nullptr && d->exempt != nullptr ? 0 : ERR_NO_MEMORY;
}

static int add_dip(struct build *b, const struct ip_addr *dip)
{
	static const struct dip_policy none;
	const struct dip_policy *policy = store_lookup_policy(b->store, dip);
	const struct addr_ref ref = addr_handles_give(b->handles, dip->bytes);
	if (addr_ref_is_none(ref))
		return ERR_NO_MEMORY;
	policy = policy != nullptr ? policy : &none;
	const uint64_t pps = policy->egress_pps != 0 ? policy->egress_pps : b->store->settings.egress_pps;
	const uint64_t bps = policy->egress_bps != 0 ? policy->egress_bps : b->store->settings.egress_bps;
	struct dip_wall *d = walls_find_dip(b->walls, ref);
	d->dip = ref;
	d->tenant = wall_peers_tenant(b->walls, policy->tenant);
	d->packet_price = pps != 0 ? allowance_price(pps) : 0;
	d->bits_price = bps != 0 ? allowance_bits_price(bps) : 0;
	b->walls->has_limits = b->walls->has_limits || pps != 0 || bps != 0;
	const bool is_vm = !dip_info_is_machine(store_lookup_dip(b->store, dip));
	d->is_logged = is_vm && policy->logs_connections;
	if (b->store->settings.n_blocked > 0 && is_vm)
		TRY(add_operator_rules(b, d, policy));
	if (policy->n_groups > 0)
		return add_groups(b, d, policy);
	return dip_policy_is_closed(policy) ? add_implicit_group(b, d, dip) : 0;
}

static bool is_logged_floating_ip(const struct build *b, const struct vip_config *vip)
{
	return vip->logs_connections && vip_config_has_vm(vip) && is_local(b, &vip->vm.dip);
}

static bool has_logged_floating_ip(const struct build *b)
{
	for (uint32_t i = 0; i < b->store->vips.n; i++)
		if (is_logged_floating_ip(b, store_vip(b->store, i)))
			return true;
	return false;
}

static int add_dips(struct build *b, const struct walls_source *source)
{
	int code = 0;
	for (uint32_t i = 0; i < b->store->vips.n; i++) {
		const struct vip_config *vip = store_vip(b->store, i);
		if (vip_config_has_vm(vip) && is_local(b, &vip->vm.dip))
			b->floating[b->n_floating++] = &vip->vm;
	}
	for (uint32_t i = 0; code == 0 && i < source->n_dips; i++)
		if (is_local(b, &source->dips[i]))
			code = add_dip(b, &source->dips[i]);
	for (uint32_t i = 0; i < b->store->groups.n; i++)
		if (b->groups[i].tally != nullptr)
			b->walls->tallies[b->walls->n_tallies++] = b->groups[i].tally;
	return code;
}

// ---- access lists ----

static bool closes_dip(const struct build *b, const struct vip_config *vip)
{
	return vip->vm.n_access > 0 && is_local(b, &vip->vm.dip) &&
	       store_wall_is_closed(b->store, b->store->settings.dip_access);
}

static uint32_t count_lists(const struct build *b)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < b->store->vips.n; i++) {
		const struct vip_config *vip = store_vip(b->store, i);
		n += closes_dip(b, vip);
		for (uint32_t k = 0; k < vip->n_endpoints; k++) {
			const struct endpoint *e = &vip->endpoints[k];
			n += e->n_access > 0;
			for (uint32_t d = 0; e->n_access > 0 && d < e->n_dips; d++)
				n += is_local(b, &e->dips[d].dip);
		}
	}
	return n;
}

static void add_list(struct walls *w, struct wall_list list)
{
	uint32_t at = walls_start(list.key);
	while (w->lists[at & w->lists_mask].access != nullptr)
		at++;
	w->lists[at & w->lists_mask] = list;
	w->n_lists++;
}

// Shared with the walls before, if they have the same one under this key. NULL: out of memory.
static struct access_list *take_list(const struct build *b, uint64_t key, const struct access_rule *rules, uint32_t n)
{
	uint32_t at = walls_start(key);
	for (struct access_list *old;
	     b->previous != nullptr && (old = walls_next_list(b->previous, key, &at)->access) != nullptr;)
		if (access_rules_equal(old->rules, old->n_rules, rules, n))
			return access_list_ref(old);
	return access_list_create(rules, n);
}

static int add_endpoint(const struct build *b, const struct vip_config *vip, const struct endpoint *e)
{
	const struct addr_ref ref = addr_handles_give(b->handles, vip->vip.bytes);
	if (addr_ref_is_none(ref))
		return ERR_NO_MEMORY;
	const bool is_range = e->last_port != 0;
	const uint64_t key = walls_list_key(ref, is_range ? 0 : be16_from(e->port), e->protocol);
	const uint64_t tenant = wall_peers_tenant(b->walls, vip->tenant);
	struct access_list *access = take_list(b, key, e->access, e->n_access);
	if (access == nullptr)
		return ERR_NO_MEMORY;
	add_list(b->walls, (struct wall_list){ key, access, tenant, e->port, endpoint_last_port(e) });
	b->walls->has_ranges |= is_range;
	for (uint32_t i = 0; i < e->n_dips; i++) {
		if (!is_local(b, &e->dips[i].dip))
			continue;
		const struct addr_ref dip = addr_handles_give(b->handles, e->dips[i].dip.bytes); // it has one by now
		walls_find_dip(b->walls, dip)->has_lists = true;
		if (store_wall_is_closed(b->store, b->store->settings.dip_access))
			add_list(b->walls,
			         (struct wall_list){ walls_list_key(dip, be16_from(e->dips[i].port), e->protocol),
			                             access_list_ref(access), tenant, is_range ? e->port : e->dips[i].port,
			                             is_range ? e->last_port : e->dips[i].port });
	}
	return 0;
}

// Of a DIP of this host, which has its handle by now.
static struct dip_wall *wall_of_vm(const struct build *b, const struct vip_config *vip)
{
	return walls_find_dip(b->walls, addr_handles_give(b->handles, vip->vm.dip.bytes));
}

static int add_vm(const struct build *b, const struct vip_config *vip)
{
	struct dip_wall *d = wall_of_vm(b, vip);
	if (d->has_open_vip)
		return 0;
	const uint64_t key = walls_vm_key(d->dip);
	struct access_list *access = take_list(b, key, vip->vm.access, vip->vm.n_access);
	if (access == nullptr)
		return ERR_NO_MEMORY;
	add_list(b->walls,
	         (struct wall_list){ .key = key, .access = access, .tenant = wall_peers_tenant(b->walls, vip->tenant) });
	d->has_lists = d->has_vm_lists = true;
	return 0;
}

static int add_lists(const struct build *b)
{
	for (uint32_t i = 0; i < b->store->vips.n; i++) {
		const struct vip_config *vip = store_vip(b->store, i);
		if (vip_config_has_vm(vip) && vip->vm.n_access == 0 && is_local(b, &vip->vm.dip))
			wall_of_vm(b, vip)->has_open_vip = true;
	}
	for (uint32_t i = 0; i < b->store->vips.n; i++) {
		const struct vip_config *vip = store_vip(b->store, i);
		if (closes_dip(b, vip) && add_vm(b, vip) != 0)
			return ERR_NO_MEMORY;
		for (uint32_t k = 0; k < vip->n_endpoints; k++)
			if (vip->endpoints[k].n_access > 0 && add_endpoint(b, vip, &vip->endpoints[k]) != 0)
				return ERR_NO_MEMORY;
	}
	return 0;
}

// ---- all of it ----

// Frees all but the peers.
static void release(struct walls *w)
{
	for (uint32_t i = 0; w->dips != nullptr && i <= w->dips_mask; i++) {
		ruleset_unref(w->dips[i].rules[RULE_IN]);
		ruleset_unref(w->dips[i].rules[RULE_OUT]);
		ruleset_unref(w->dips[i].blocked);
		ruleset_unref(w->dips[i].exempt);
		memory_free(w->dips[i].tallies);
	}
	for (uint32_t i = 0; w->lists != nullptr && i <= w->lists_mask; i++)
		access_list_unref(w->lists[i].access);
	for (uint32_t i = 0; w->tallies != nullptr && i < w->n_tallies; i++)
		if (--w->tallies[i]->n_users == 0)
			memory_free(w->tallies[i]);
	memory_free(w->dips);
	memory_free(w->lists);
	memory_free(w->tallies);
}

static int fill(struct build *b, const struct walls_source *source, uint32_t n_lists)
{
	struct walls *w = b->walls;
	release(w);
	w->n_lists = w->n_tallies = 0;
	w->has_limits = w->has_ranges = false;
	w->dips = make_table(source->n_dips, sizeof *w->dips, &w->dips_mask);
	w->lists = make_table(n_lists, sizeof *w->lists, &w->lists_mask);
	w->tallies = memory_array(b->store->groups.n, sizeof *w->tallies);
	b->groups = memory_array(b->store->groups.n, sizeof *b->groups);
	b->compiled = memory_array(source->n_dips, sizeof *b->compiled);
	b->floating = memory_array(b->store->vips.n, sizeof *b->floating);
	if (w->dips == nullptr || w->lists == nullptr || w->tallies == nullptr || b->groups == nullptr ||
	    b->compiled == nullptr || b->floating == nullptr)
		return ERR_NO_MEMORY;
	if (number_groups(b) != 0)
		return ERR_LIMIT;
	fill_rows(b);
	TRY(add_dips(b, source));
	for (uint32_t i = 0; i < b->store->vips.n; i++)
		if (is_logged_floating_ip(b, store_vip(b->store, i)))
			wall_of_vm(b, store_vip(b->store, i))->is_logged = true;
	return n_lists > 0 ? add_lists(b) : 0;
}

static bool asks_for_walls(const struct store *store)
{
	const struct cluster_settings *s = &store->settings;
	return store_wall_is_closed(store, s->infrastructure) || store_new_wall_is_closed(store, s->link_local) ||
	       store->policies.n > 0 || s->n_blocked > 0 || s->egress_pps != 0 || s->egress_bps != 0;
}

int walls_build(const struct walls_source *source, struct walls **walls)
{
	const struct store *store = source->store;
	struct build b = {
		.walls = *walls, .previous = source->previous, .store = store, .host = source->host, .handles = source->handles
	};
	const uint32_t n_lists = count_lists(&b);
	int code = 0;
	*walls = nullptr;
	if (!source->has_members && n_lists == 0 && !asks_for_walls(store) && !has_logged_floating_ip(&b)) {
		walls_destroy(b.walls);
		return 0;
	}
	if (b.walls != nullptr && b.walls->has_members != source->has_members) {
		walls_destroy(b.walls);
		b.walls = nullptr;
	}
	if (b.walls == nullptr) {
		b.walls = memory_array(1, sizeof *b.walls);
		code = b.walls != nullptr ? wall_peers_init(b.walls, store, source->has_members) : ERR_NO_MEMORY;
	}
	if (code == 0)
		code = fill(&b, source, n_lists);
	memory_free(b.groups);
	memory_free(b.compiled);
	memory_free(b.floating);
	if (code == 0)
		*walls = b.walls;
	else
		walls_destroy(b.walls);
	return code;
}

void walls_destroy(struct walls *w)
{
	if (w == nullptr)
		return;
	release(w);
	wall_peers_fini(w);
	memory_free(w);
}
