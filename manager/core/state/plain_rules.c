#include "manager/core/state/plain_rules.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/model/objects/machine.h"
#include "common/model/pools/addr_range.h"
#include "manager/core/index/owned_array.h"
#include "manager/core/joining/join_prefixes.h"
#include "manager/core/networks/leftovers.h"
#include "manager/core/networks/member_rules.h"
#include "manager/core/state/rules.h"
#include "manager/core/state/run_rules.h"

enum {
	FIRST_OFFSET = 2,
	N_RESERVED = FIRST_OFFSET + 1,
	SEARCH_MAX = 65536, // addresses of one prefix
	PREFIXES_MAX = LIMIT_VM_PREFIXES + LIMIT_LOCATOR_PREFIXES,
};

// ---- a host's prefixes ----

struct host_prefixes {
	uint32_t n;
	struct ip_prefix items[PREFIXES_MAX];
	bool is_of_grant; // so a prefix counts only if is_exclusive holds
};

static uint64_t count_usable(const struct ip_prefix *prefix)
{
	const struct addr_range range = addr_range_of_prefix(prefix);
	const uint64_t size = addr_range_size(&range);
	return size > N_RESERVED ? size - N_RESERVED : 0;
}

static void add_prefix(struct host_prefixes *list, const struct ip_prefix *prefix)
{
	if (list->n < PREFIXES_MAX && count_usable(prefix) > 0 && !ip_prefixes_cover(list->items, list->n, prefix))
		list->items[list->n++] = *prefix;
}

static struct host_prefixes list_prefixes(const struct store *store, const struct node_info *host)
{
	struct host_prefixes list = {};
	struct ip_prefix joined[LIMIT_VM_PREFIXES];
	struct identity agent = { .role = IDENTITY_AGENT };
	memcpy(agent.name, host->name, sizeof agent.name);
	const struct grant *g = store_lookup_grant(store, &agent);
	const uint32_t n_joined = join_prefixes_of_host(store, host, joined);
	for (uint32_t i = 0; i < n_joined; i++)
		add_prefix(&list, &joined[i]);
	for (uint32_t i = 0; i < host->n_prefixes; i++) // the agent names these itself
		if (!store_enforces_ownership(store) ||
		    (g != nullptr && ip_prefixes_cover(g->dips, g->n_dips, &host->prefixes[i])))
			add_prefix(&list, &host->prefixes[i]);
	list.is_of_grant = list.n == 0;
	for (uint32_t i = 0; list.is_of_grant && g != nullptr && i < g->n_dips; i++)
		add_prefix(&list, &g->dips[i]);
	return list;
}

// Returns the index of the prefix's first address in an array of objects, and sets *ret_end behind its last one.
static uint32_t seek_prefix(const struct paged_array *objects, const struct ip_prefix *prefix, uint32_t *ret_end)
{
	const struct addr_range range = addr_range_of_prefix(prefix);
	const struct ip_addr first = addr_range_at(&range, FIRST_OFFSET);
	*ret_end = owned_array_seek(objects, &range.last, ip_addr_compare_pointed);
	return owned_array_seek(objects, &first, ip_addr_compare_pointed);
}

// Returns true if the fabric presumably routes this prefix of a grant to the host. A grant is often wider, so that the
// host may take over the VMs of others.
static bool is_exclusive(const struct store *store, const char *host, const struct ip_prefix *prefix)
{
	uint32_t end;
	for (uint32_t i = seek_prefix(&store->dips, prefix, &end); i < end; i++)
		if (!dip_info_involves(store_dip(store, i), host) && store_dip(store, i)->move.number == 0)
			return false;
	for (uint32_t i = 0; i < store->grants.n; i++) {
		const struct grant *g = store_at(&store->grants, i);
		for (uint32_t k = 0; g->who.role == IDENTITY_AGENT && k < g->n_dips; k++)
			if (ip_prefixes_cover(prefix, 1, &g->dips[k]) && strcmp(g->who.name, host) != 0)
				return false;
	}
	return true;
}

// ---- usage ----

static uint64_t count_objects(const struct store *store, const struct ip_prefix *prefix)
{
	const struct paged_array *const arrays[] = { &store->dips, &store->stopped, &store->vips };
	uint64_t n = 0;
	for (size_t i = 0; i < 3; i++) {
		uint32_t end;
		const uint32_t first = seek_prefix(arrays[i], prefix, &end);
		n += end - first;
	}
	return n;
}

// Counts the vias and locators that the host's VMs have in the prefix.
static uint64_t count_tunnel_ends(const struct cluster_state *s, const char *host, const struct ip_prefix *prefix)
{
	uint64_t n = 0;
	uint32_t i = 0;
	for (const struct dip_info *dip; (dip = cluster_state_next_address(s, host, &i)) != nullptr;)
		n += (uint64_t)ip_prefix_contains(prefix, &dip->via) + ip_prefix_contains(prefix, &dip->locator) +
		     ip_prefix_contains(prefix, &dip->move.other_locator) +
		     ip_prefix_contains(prefix, &dip->move.first_locator);
	return n;
}

static bool is_nearly_full(uint64_t n_used, uint64_t n_addrs)
{
	return n_used >= n_addrs * PREFIX_NEARLY_FULL_PERCENT / 100 && n_used > 0;
}

static void add_usage(const struct cluster_state *s, const struct node_info *host, bool wants_all,
                      struct query_page *page)
{
	const struct host_prefixes list = list_prefixes(&s->store, host);
	const uint32_t n_involved = addr_index_count(&s->index.attached, addr_index_key_of_name(host->name));
	for (const struct ip_prefix *p = list.items; p < list.items + list.n && page->n_prefixes < QUERY_PREFIXES_MAX;
	     p++) {
		struct prefix_usage u = { .prefix = *p, .n_addrs = count_usable(p), .n_used = count_objects(&s->store, p) };
		if (!wants_all && !is_nearly_full(u.n_used + n_involved, u.n_addrs)) // this spares most hosts the walk
			continue;
		u.n_used += count_tunnel_ends(s, host->name, p);
		u.n_used = u.n_used < u.n_addrs ? u.n_used : u.n_addrs;
		memcpy(u.host, host->name, sizeof u.host);
		if ((wants_all || is_nearly_full(u.n_used, u.n_addrs)) &&
		    (!list.is_of_grant || is_exclusive(&s->store, host->name, p)))
			page->prefixes[page->n_prefixes++] = u;
	}
}

void plain_rules_fill_usage(const struct cluster_state *s, const char *host, struct query_page *page)
{
	const struct node_info *named = store_lookup_host(&s->store, host);
	if (named != nullptr)
		add_usage(s, named, true, page);
	for (uint32_t i = 0; host[0] == '\0' && i < s->store.hosts.n && page->n_prefixes < QUERY_PREFIXES_MAX; i++)
		add_usage(s, store_host(&s->store, i), false, page);
}

// ---- free addresses ----

// A VIP may still list the address of a deleted VM, and the next VM must not get its clients by chance.
static bool find_free(const struct cluster_state *s, const struct ip_prefix *prefix, struct ip_addr *ret_dip)
{
	const struct network_facts facts = state_index_network_facts(&s->index, &s->store);
	const struct addr_range range = addr_range_of_prefix(prefix);
	for (uint64_t i = 0; i < count_usable(prefix) && i < SEARCH_MAX; i++) {
		*ret_dip = addr_range_at(&range, FIRST_OFFSET + i);
		if (store_lookup_address(&s->store, ret_dip) != nullptr || member_rules_find_holder(&facts, ret_dip) != nullptr)
			continue;
		const int code = rules_check_unused(s, ret_dip, &(struct error){});
		if (code == 0 || code == ERR_LIMIT) // the attachment reports a full site
			return true;
	}
	return false;
}

static int allocate_family(const struct cluster_state *s, const char *host, const struct host_prefixes *list,
                           bool is_v4, struct addr_list *dips, struct error *err)
{
	bool has_family = false;
	for (const struct ip_prefix *p = list->items; p < list->items + list->n; p++) {
		struct ip_addr dip;
		if (ip_addr_is_v4(&p->addr) != is_v4 || (list->is_of_grant && !is_exclusive(&s->store, host, p)))
			continue;
		has_family = true;
		if (find_free(s, p, &dip))
			return addr_list_append(dips, &dip) == 0 ? 0 : error_set(err, ERR_NO_MEMORY, "out of memory");
	}
	if (!has_family)
		return 0;
	return error_set(err, ERR_LIMIT,
	                 "dip: the prefixes of host \"%s\" have no free IPv%d address; add one with `anantactl host prefix "
	                 "add`, or delete a VM",
	                 host, is_v4 ? 4 : 6);
}

static int allocate_addresses(const struct cluster_state *s, const char *name, struct addr_list *dips,
                              struct error *err)
{
	const struct node_info *host = store_lookup_host(&s->store, name);
	if (host == nullptr)
		return error_set(err, ERR_NOT_FOUND, "host: no host \"%s\" is known; a host appears when its agent connects",
		                 name);
	const struct host_prefixes list = list_prefixes(&s->store, host);
	TRY(allocate_family(s, name, &list, true, dips, err));
	TRY(allocate_family(s, name, &list, false, dips, err));
	if (dips->n > 0)
		return 0;
	return error_set(err, ERR_CONFLICT,
	                 "dip: host \"%s\" has no prefix of its own; name the VM's address or network, or give the host a "
	                 "prefix with `anantactl host prefix add`",
	                 name);
}

// ---- the addresses of a VM ----

// Iterates over the plain addresses of the request's VM, starting with *cursor = 0. A VM with an id keeps them when it
// changes its tenant. The ids of an orchestrator that adopts by name are unique only on each host.
static const struct dip_info *next_of_vm(const struct cluster_state *s, const struct dip_info *request,
                                         const char *tenant, uint32_t *cursor)
{
	const uint64_t key = addr_index_key_of_name(request->vm);
	for (const struct ip_addr *addr; (addr = addr_index_at(&s->index.vms, key, (*cursor)++)) != nullptr;) {
		const struct dip_info *dip = store_lookup_address(&s->store, addr);
		if (strcmp(dip->vm, request->vm) != 0 || dip_info_is_shared(dip) || dip_info_is_machine(dip) ||
		    network_prefixes_contain(&s->store.settings, addr) ||
		    !vm_origin_may_use(&request->origin, &dip->origin, request->move.adopts))
			continue;
		const bool has_id = vm_origin_is_same_vm(&request->origin, &dip->origin) &&
		                    (!request->move.adopts || strcmp(dip->host, request->host) == 0);
		if (tenant[0] == '\0' || has_id || strcmp(store_owner(&s->store, addr), tenant) == 0)
			return dip;
	}
	return nullptr;
}

static bool is_at_interface(const struct dip_info *dip, const struct dip_info *request)
{
	return strcmp(dip_info_interface_on(dip, request->host), request->interface) == 0 && !dip->is_stopped;
}

// Rates how well an address matches the request's NIC, or returns 0 if it belongs to another NIC that still runs. A new
// MAC replaces the NIC at the same interface, or else one that has ended, as in a private network.
static uint64_t rate_match(const struct store *store, const struct dip_info *dip, const struct dip_info *request)
{
	const bool may_be_same = request_is_of_nic(dip->vm, leftovers_last_mac(dip), request);
	const bool is_same_mac = may_be_same && dip_info_has_mac(request) && leftovers_last_mac(dip) != 0;
	const bool has_ended =
		run_rules_may_replace_nic(store, dip, request) &&
		(dip->is_stopped || (strcmp(dip->host, request->host) != 0 && run_rules_is_stale(store, dip)));
	if (request->move.step == MOVE_PREPARE ? !may_be_same || dip->is_stopped
	                                       : !may_be_same && !has_ended && !is_at_interface(dip, request))
		return 0;
	return (uint64_t)is_same_mac << 35 | (uint64_t)is_at_interface(dip, request) << 34 | (uint64_t)may_be_same << 33 |
	       ((1ull << 32) - dip->rank);
}

static bool is_on_same_nic(const struct dip_info *a, const struct dip_info *b)
{
	return strcmp(a->host, b->host) == 0 && leftovers_last_mac(a) == leftovers_last_mac(b) &&
	       (leftovers_last_mac(a) != 0 || strcmp(a->interface, b->interface) == 0);
}

// Finds an address of the request's NIC. *ret_dip is nullptr if the NIC has none.
static int find_nic(const struct cluster_state *s, const struct dip_info *request, const char *tenant,
                    const struct dip_info **ret_dip, struct error *err)
{
	const struct dip_info *best = nullptr;
	const char *owner = nullptr;
	bool has_namesakes = false;
	uint32_t cursor = 0;
	for (const struct dip_info *dip; (dip = next_of_vm(s, request, tenant, &cursor)) != nullptr;) {
		has_namesakes |= owner != nullptr && strcmp(owner, store_owner(&s->store, &dip->dip)) != 0;
		owner = store_owner(&s->store, &dip->dip);
		if (rate_match(&s->store, dip, request) > (best != nullptr ? rate_match(&s->store, best, request) : 0))
			best = dip;
	}
	if (has_namesakes && best != nullptr &&
	    (!dip_info_has_mac(request) || leftovers_last_mac(best) != leftovers_last_mac(request)))
		return error_set(err, ERR_CONFLICT, "vm: several tenants have a VM \"%s\"; name its tenant or its address",
		                 request->vm);
	*ret_dip = best;
	return 0;
}

// A stop names no tenant, so it must not hit the namesakes of other tenants on this host.
static int list_stopping(const struct cluster_state *s, const struct dip_info *request, struct addr_list *dips,
                         struct error *err)
{
	uint32_t cursor = 0;
	for (const struct dip_info *dip; (dip = next_of_vm(s, request, "", &cursor)) != nullptr;) {
		const bool is_here = strcmp(dip->host, request->host) == 0 || strcmp(dip->move.other_host, request->host) == 0;
		if (!is_here || (dip->is_stopped && !request->move.frees_address) ||
		    !request_is_of_nic(dip->vm, leftovers_last_mac(dip), request))
			continue;
		if (dips->n > 0 && strcmp(store_owner(&s->store, dips->items), store_owner(&s->store, &dip->dip)) != 0)
			return error_set(err, ERR_CONFLICT, "vm: several tenants have a VM \"%s\" on this host; name its address",
			                 request->vm);
		if (addr_list_append(dips, &dip->dip) != 0)
			return error_set(err, ERR_NO_MEMORY, "out of memory");
	}
	return 0;
}

// A start by hand that omits the network of a stopped member must not give that VM an address outside it.
static int check_is_no_member(const struct cluster_state *s, const struct dip_info *request, const char *tenant,
                              struct error *err)
{
	const uint64_t key = addr_index_key_of_name(request->vm);
	const struct ip_addr *addr;
	for (uint32_t i = 0;
	     !vm_origin_is_set(&request->origin) && (addr = addr_index_at(&s->index.vms, key, i)) != nullptr; i++) {
		const struct dip_info *dip = store_lookup_address(&s->store, addr);
		if (dip->is_stopped && strcmp(dip->vm, request->vm) == 0 &&
		    network_prefixes_contain(&s->store.settings, addr) &&
		    (tenant[0] == '\0' || strcmp(tenant, store_owner(&s->store, addr)) == 0))
			return error_set(err, ERR_CONFLICT, "vm: \"%s\" is a member of a network; name that network, or an address",
			                 request->vm);
	}
	return 0;
}

int plain_rules_list(const struct cluster_state *s, const struct dip_info *request, const char *tenant,
                     struct addr_list *dips, struct error *err)
{
	const struct dip_info *nic = nullptr;
	if (request->move.step == MOVE_STOP)
		return list_stopping(s, request, dips, err);
	TRY(find_nic(s, request, tenant, &nic, err));
	if (nic == nullptr && request->move.step != MOVE_NONE && request->move.step != MOVE_START)
		return error_set(err, ERR_NOT_FOUND, "vm: no plain VM \"%s\"%s runs, so it cannot move", request->vm,
		                 dip_info_has_mac(request) ? " with this MAC" : "");
	if (nic == nullptr) {
		TRY(check_is_no_member(s, request, tenant, err));
		return allocate_addresses(s, request->host, dips, err);
	}
	uint32_t cursor = 0;
	for (const struct dip_info *dip; (dip = next_of_vm(s, request, tenant, &cursor)) != nullptr;)
		if (is_on_same_nic(dip, nic) &&
		    strcmp(store_owner(&s->store, &dip->dip), store_owner(&s->store, &nic->dip)) == 0 &&
		    addr_list_append(dips, &dip->dip) != 0)
			return error_set(err, ERR_NO_MEMORY, "out of memory");
	return 0;
}

const struct dip_info *plain_rules_find(const struct cluster_state *s, const struct dip_info *request, bool is_v4)
{
	const struct dip_info *oldest = nullptr;
	uint32_t cursor = 0;
	for (const struct dip_info *dip; (dip = next_of_vm(s, request, "", &cursor)) != nullptr;) {
		const bool is_meant =
			request->move.step == MOVE_STOP ? strcmp(dip->host, request->host) == 0 : is_at_interface(dip, request);
		if (is_meant && ip_addr_is_v4(&dip->dip) == is_v4 && (oldest == nullptr || dip->rank < oldest->rank))
			oldest = dip;
	}
	return oldest;
}
