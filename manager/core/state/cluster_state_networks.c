// Changes of networks, and requests that name a network instead of a DIP. The rules are in manager/core/networks.
#include "common/base/scope.h"
#include "common/model/event_object.h"
#include "common/model/networks/member_name.h"
#include "common/model/networks/network_map.h"
#include "common/model/replay/old_schemas.h"
#include "common/model/schema.h"
#include "common/model/value_text.h"
#include "manager/core/networks/leftovers.h"
#include "manager/core/networks/member_rules.h"
#include "manager/core/networks/network_rules.h"
#include "manager/core/state/cluster_state_parts.h"
#include "manager/core/state/plain_rules.h"
#include "manager/core/state/run_rules.h"
#include "manager/core/trust/rights.h"

// Lets the n oldest idle blocks of a family count as never used.
static int release_idle_blocks(struct cluster_state *s, bool is_v4, uint32_t n, struct progress *p, struct error *err)
{
	const struct network_facts facts = state_index_network_facts(&s->index, &s->store);
	const struct block_rest *oldest;
	while (n-- > 0 && (oldest = network_rules_find_oldest_idle(&facts, is_v4)) != nullptr) {
		struct change end = { .key = object_key_of(OBJECT_BLOCK_REST, oldest), .is_delete = true };
		TRY(cluster_state_put(s, &end, p, err));
	}
	return 0;
}

// Allocates the block of the i-th subnet, and releases idle blocks until it fits. A large subnet may need many of them,
// so their number doubles with each try, which keeps the searches few.
static int allocate_block(struct cluster_state *s, struct network *network, uint32_t i, struct progress *p,
                          struct error *err)
{
	const struct network_facts facts = state_index_network_facts(&s->index, &s->store);
	const bool is_v4 = ip_addr_is_v4(&network->subnets[i].addr);
	for (uint32_t n = 1; network_rules_find_oldest_idle(&facts, is_v4) != nullptr; n *= 2) {
		if (network_rules_allocate(&facts, network, i, nullptr) == 0)
			return 0;
		TRY(release_idle_blocks(s, is_v4, n, p, err));
	}
	return network_rules_allocate(&facts, network, i, err);
}

int cluster_state_end_block_rest(struct cluster_state *s, struct change *c, struct progress *p, struct error *err)
{
	const struct block_rest *rest = store_lookup(&s->store, &c->key);
	if (rest == nullptr || rest->block.bits == 0 || replays_before(&s->store, SCHEMA_SEAMS))
		return cluster_state_put(s, c, p, err);
	struct change idle = { .key = c->key, .block_rest = { .block = rest->block, .version = s->store.version + 1 } };
	TRY(cluster_state_put(s, &idle, p, err));
	if (addr_index_size(&s->index.idle_blocks) <= IDLE_BLOCKS_MAX)
		return 0;
	const struct addr_pair *median = addr_index_pair(&s->index.idle_blocks, IDLE_BLOCKS_MAX / 2);
	return release_idle_blocks(s, ip_addr_is_v4(&median->addr), 1, p, err); // of the family that has more
}

int cluster_state_take_network(struct cluster_state *s, struct change *c, struct progress *p, struct error *err)
{
	const struct network_facts facts = state_index_network_facts(&s->index, &s->store);
	struct block_rest rests[LIMIT_SUBNETS];
	TRY(network_rules_check(&facts, c, p->author.role == IDENTITY_TENANT, err));
	for (uint32_t i = 0; !c->is_delete && i < c->network->n_blocks; i++)
		if (c->network->blocks[i].bits == 0)
			TRY(allocate_block(s, c->network, i, p, err));
	const uint32_t n = network_rules_list_freed(&s->store, c, rests);
	TRY(cluster_state_put(s, c, p, err));
	for (uint32_t i = 0; i < n; i++) {
		struct change put = { .key = object_key_of(OBJECT_BLOCK_REST, &rests[i]), .block_rest = rests[i] };
		TRY(cluster_state_put(s, &put, p, err));
	}
	return 0;
}

int cluster_state_put_member_policy(struct cluster_state *s, const struct ip_addr *dip, struct progress *p,
                                    struct error *err)
{
	const struct network_facts facts = state_index_network_facts(&s->index, &s->store);
	const struct network *network = block_index_lookup(facts.blocks, dip);
	if (network == nullptr || strcmp(store_owner(&s->store, dip), network->tenant) == 0)
		return 0;
	SCOPED(change_fini) struct change policy = { .key = object_key_of_addr(OBJECT_DIP_POLICY, dip), .is_delete = true };
	TRY(member_rules_complete_policy(&facts, &policy, err));
	return cluster_state_put(s, &policy, p, err);
}

// ---- requests that name a network ----

static bool is_at_interface(const struct dip_info *member, const struct dip_info *request)
{
	return strcmp(member->host, request->host) == 0 && strcmp(member->interface, request->interface) == 0;
}

// Returns true if the request attaches a NIC that has no address in the network, and lets the managers choose one.
static bool is_unknown_nic(const struct network_facts *f, const struct network *network, const struct dip_info *request)
{
	const bool is_attachment = request->move.step == MOVE_NONE || request->move.step == MOVE_START;
	if (!is_attachment || !ip_addr_is_unspecified(&request->dip))
		return false;
	return member_rules_next_of_vm(f, network, request, &(struct ip_addr){ { 0 } }) == nullptr;
}

// Returns true if the member's NIC no longer runs. On the request's own host, a port without a VM does not prove that,
// since it may belong to a NIC that was started a moment ago.
static bool has_ended(const struct store *store, const struct dip_info *member, const struct dip_info *request)
{
	if (!run_rules_may_replace_nic(store, member, request))
		return false;
	if (member->is_stopped)
		return true;
	if (request->move.step != MOVE_START || member->move.other_interface[0] != '\0')
		return false;
	return strcmp(member->host, request->host) != 0 && run_rules_is_stale(store, member);
}

// Returns a member of the NIC that the request replaces, or NULL. A rebuilt VM has new MACs. Each new NIC replaces the
// VM's NIC at the same interface, or else the oldest NIC that has ended.
static const struct dip_info *find_replaced_nic(const struct network_facts *f, const struct network *network,
                                                const struct dip_info *request)
{
	if (!member_rules_follow_rebuilds(f->store) || !is_unknown_nic(f, network, request))
		return nullptr;
	const struct dip_info any = member_rules_any_nic(request);
	const struct dip_info *oldest = nullptr;
	struct ip_addr dip = { { 0 } };
	for (const struct dip_info *member; (member = member_rules_next_of_vm(f, network, &any, &dip)) != nullptr;) {
		if (is_at_interface(member, request))
			return member;
		if (has_ended(f->store, member, request) && (oldest == nullptr || member->rank < oldest->rank))
			oldest = member;
	}
	return oldest;
}

// Returns a copy of the request with the MAC by which the state knows its NIC.
static struct dip_info with_known_mac(const struct network_facts *f, const struct network *network,
                                      const struct dip_info *request)
{
	const struct dip_info *replaced = find_replaced_nic(f, network, request);
	struct dip_info known = *request;
	for (size_t i = 0; replaced != nullptr && i < sizeof known.mac; i++)
		known.mac[i] = (uint8_t)(leftovers_last_mac(replaced) >> 8 * (sizeof known.mac - 1 - i));
	return known;
}

// Lists the DIPs to which a request without an address applies. A VM that starts gets a DIP of each family.
static int list_vm_members(const struct network_facts *f, const struct network *network, const struct dip_info *request,
                           struct addr_list *dips, struct error *err)
{
	const enum move_step step = request->move.step;
	const bool is_attachment = step == MOVE_NONE || step == MOVE_START;
	const struct dip_info known = with_known_mac(f, network, request);
	const struct dip_info *member;
	struct ip_addr dip = { { 0 } };
	while (!is_attachment && (member = member_rules_next_of_vm(f, network, request, &dip)) != nullptr)
		if ((step == MOVE_STOP || !member->is_stopped) && addr_list_append(dips, &dip) != 0)
			return error_set(err, ERR_NO_MEMORY, "out of memory");
	for (int family = 0; is_attachment && family < 2; family++) {
		struct error why = {};
		member = member_rules_find(f, network, &known, family == 0);
		if (member != nullptr)
			dip = member->dip;
		else if (member_rules_allocate(f, network, request, family == 0, &dip, &why) == ERR_LIMIT)
			return error_copy(err, &why);
		if (why.code == 0 && addr_list_append(dips, &dip) != 0)
			return error_set(err, ERR_NO_MEMORY, "out of memory");
	}
	if (dips->n > 0 || step == MOVE_STOP)
		return 0;
	return error_set(err, ERR_NOT_FOUND, "network: no VM \"%s\"%s runs in network \"%s\", so it cannot move",
	                 request->vm, dip_info_has_mac(request) ? " with this MAC" : "", network->name);
}

static int list_members(const struct network_facts *f, const struct network *network, const struct dip_info *request,
                        struct addr_list *dips, struct error *err)
{
	struct ip_addr dip;
	if (ip_addr_is_unspecified(&request->dip))
		return list_vm_members(f, network, request, dips, err);
	if (!network_to_dip(network, &request->dip, &dip))
		return error_set(err, ERR_INVALID, "address: %s%%%s lies in none of the network's subnets",
		                 IP_ADDR_TEXT(&request->dip), network->name);
	return addr_list_append(dips, &dip) == 0 ? 0 : error_set(err, ERR_NO_MEMORY, "out of memory");
}

// Applies a copy of the request to one DIP, followed by a copy of `policy` unless that is NULL.
static int take_for_member(struct cluster_state *s, const struct change *request, const struct change *policy,
                           const struct ip_addr *dip, struct progress *p, struct error *err)
{
	const struct dip_info *old = store_lookup_dip(&s->store, dip);
	struct change copies[2] = { *request };
	struct change_list list = { .n = policy != nullptr ? 2 : 1, .items = copies };
	struct dip_info *member = &copies[0].dip;
	if (policy != nullptr && change_copy(policy, &copies[1]) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	copies[0].key.addr = copies[1].key.addr = member->dip = *dip;
	if (policy != nullptr && !policy->is_delete)
		copies[1].policy->dip = *dip;
	member->move.network = (struct ip_addr){ { 0 } };
	// A VM that is attached once more keeps the MAC that its host has seen. For plain DIPs, the clients do this.
	if (old != nullptr && !dip_info_has_mac(member) && strcmp(old->vm, member->vm) == 0 && is_at_interface(old, member))
		memcpy(member->mac, old->mac, sizeof old->mac);
	if (!run_rules_replicas_free(&s->store) && run_rules_stop_frees(&s->store, &p->author, &copies[0]))
		change_stop_to_deletion(&copies[0]);
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < list.n; i++)
		code = cluster_state_take_change(s, &list, i, p, err);
	change_fini(&copies[1]);
	if (code == 0 && change_list_append(&p->members, &copies[0]) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	return code;
}

// Applies a request that leaves its plain addresses to the managers.
static int take_plain(struct cluster_state *s, const struct change *request, const struct change *policy,
                      struct progress *p, struct error *err)
{
	const char *tenant = policy != nullptr && !policy->is_delete ? policy->policy->tenant : "";
	SCOPED(addr_list_fini) struct addr_list dips = {};
	if (p->author.role == IDENTITY_TENANT)
		return error_set(err, ERR_DENIED, "a tenant may not attach or stop VMs; that needs the role placer");
	TRY(plain_rules_list(s, &request->dip, tenant, &dips, err));
	for (uint32_t i = 0; i < dips.n; i++) {
		const struct dip_info *old = store_lookup_dip(&s->store, &dips.items[i]);
		struct change step = *request;
		dip_info_keep_options_of_family(&step.dip, &dips.items[i]);
		if (old != nullptr && is_at_interface(old, &step.dip)) // the NIC's other addresses may still have an old MAC
			step.dip.move.takes_interface = true;
		TRY(take_for_member(s, &step, policy, &dips.items[i], p, err));
	}
	return 0;
}

int cluster_state_take_members(struct cluster_state *s, const struct change *request, const struct change *policy,
                               struct progress *p, struct error *err)
{
	if (dip_info_asks_for_plain(&request->dip) && s->store.schema >= SCHEMA_VM_LISTS)
		return take_plain(s, request, policy, p, err);
	const struct network_facts facts = state_index_network_facts(&s->index, &s->store);
	const struct network *network = store_lookup_network(&s->store, &request->dip.move.network);
	const struct identity *author = &p->author;
	// A host may stop the VMs that an operator has given it. Others must not learn which networks there are.
	const bool is_own_stop = author->role == IDENTITY_AGENT && request->dip.move.step == MOVE_STOP;
	const bool is_granted = network != nullptr && rights_has_network(&s->store, author, network->tenant);
	const bool has_address = !ip_addr_is_unspecified(&request->dip.dip);
	if (is_own_stop && (network == nullptr || (has_address && network_find_subnet(network, &request->dip.dip) < 0)))
		return 0; // libvirt's hook remembers a VM for longer than its subnet may last
	if (network == nullptr && rights_has_network(&s->store, author, ""))
		return error_set(err, ERR_NOT_FOUND, "network: the tenant has no such network; see `anantactl network list`");
	if (network == nullptr || (!is_granted && !is_own_stop))
		return rights_deny_network(author, err);
	if (cluster_state_has_origin(s, request))
		TRY(member_rules_check_name(&facts, network, &request->dip, err));
	const struct dip_info *replaced = find_replaced_nic(&facts, network, &request->dip);
	struct change step = *request;
	if (replaced != nullptr && is_at_interface(replaced, &request->dip))
		step.dip.move.takes_interface = true; // from the NIC's other addresses, which still have the old MAC
	SCOPED(addr_list_fini) struct addr_list dips = {};
	TRY(list_members(&facts, network, &request->dip, &dips, err));
	for (uint32_t i = 0; i < dips.n; i++)
		TRY(take_for_member(s, &step, policy, &dips.items[i], p, err));
	return 0;
}

// A host names only itself in a request, so it sees no other host's addresses.
static bool may_see_plain(const struct store *store, const struct identity *reader, const struct dip_info *dip)
{
	const struct change detach = { .key = object_key_of(OBJECT_DIP, dip), .is_delete = true };
	return reader->role == IDENTITY_AGENT || rights_check_change(store, reader, &detach, &(struct error){}) == 0;
}

void cluster_state_get_members(const struct cluster_state *s, const struct identity *reader,
                               const struct dip_info *request, struct member_address ret_members[2])
{
	const struct network_facts facts = state_index_network_facts(&s->index, &s->store);
	const struct network *network = store_lookup_network(&s->store, &request->move.network);
	memset(ret_members, 0, 2 * sizeof *ret_members);
	for (int family = 0; dip_info_asks_for_plain(request) && family < 2; family++) {
		const struct dip_info *dip = plain_rules_find(s, request, family == 0);
		if (dip != nullptr && may_see_plain(&s->store, reader, dip))
			ret_members[family].dip = ret_members[family].address = dip->dip;
	}
	for (int family = 0; network != nullptr && family < 2; family++) {
		const struct dip_info *member = member_rules_find(&facts, network, request, family == 0);
		if (member == nullptr || !(rights_has_network(&s->store, reader, network->tenant) ||
		                           (reader->role == IDENTITY_AGENT && dip_info_involves(member, reader->name))))
			continue;
		if (network_to_address(network, &member->dip, &ret_members[family].address))
			ret_members[family].dip = member->dip;
	}
}

bool cluster_state_is_new_nic(const struct cluster_state *s, const struct dip_info *request)
{
	const struct network_facts facts = state_index_network_facts(&s->index, &s->store);
	const struct network *network = store_lookup_network(&s->store, &request->move.network);
	if (network == nullptr || !is_unknown_nic(&facts, network, request))
		return false;
	return find_replaced_nic(&facts, network, request) == nullptr;
}

void cluster_state_explain_members(const struct cluster_state *s, struct member_address members[2])
{
	const struct network_facts facts = state_index_network_facts(&s->index, &s->store);
	for (struct member_address *m = members; m < members + 2; m++) {
		const struct dip_info *member = store_lookup_dip(&s->store, &m->dip);
		if (member != nullptr)
			member_rules_explain(&facts, block_index_lookup(facts.blocks, &m->dip), member, m->warning);
	}
}

// ---- private addresses in sentences ----

struct naming {
	const struct cluster_state *state;
	const struct identity *reader; // of a refusal
	const struct network_map *former; // instead: the networks before the command, of which only freed blocks count
};

// Formats a DIP as its private address and network, or returns NULL if the text is to keep the DIP. An operator needs
// the tenant, too, if several tenants have a network of this name.
static const char *format_member(const struct naming *n, const struct ip_addr *addr, char buf[MEMBER_TEXT_BYTES])
{
	const struct cluster_state *s = n->state;
	const struct network *network = block_index_lookup(&s->index.blocks, addr);
	if (n->former != nullptr) {
		const struct network *former = network == nullptr ? network_map_lookup(n->former, addr) : nullptr;
		return former != nullptr ? network_format_dip(former, addr, true, buf) : nullptr;
	}
	if (network == nullptr || !rights_has_network(&s->store, n->reader, network->tenant))
		return nullptr;
	const struct ip_addr name = network_id("", network->name);
	const bool is_ambiguous = addr_index_count(&s->index.named_networks, addr_index_key_of_addr(&name)) > 1;
	return network_format_dip(network, addr, is_ambiguous && rights_has_network(&s->store, n->reader, ""), buf);
}

// Replaces the DIPs of members in `text` with their private addresses, and truncates the text if it no longer fits.
// `size` is at most ERROR_TEXT_BYTES.
static void name_members(const struct naming *n, char *text, size_t size)
{
	char member[MEMBER_TEXT_BYTES];
	char rest[ERROR_TEXT_BYTES];
	struct text_part part;
	struct ip_addr addr;
	for (char *at = text; text_find_plain_addr(at, &part, &addr);) {
		at += part.at;
		if (format_member(n, &addr, member) != nullptr) {
			text_copy(rest, sizeof rest, at + part.n);
			text_format(at, size - (size_t)(at - text), "%s%s", member, rest);
			part.n = strnlen(at, strlen(member));
		}
		at += part.n;
	}
}

void cluster_state_name_members(const struct cluster_state *s, const struct identity *reader, struct error *err)
{
	if (err != nullptr && s->store.networks.n > 0)
		name_members(&(struct naming){ .state = s, .reader = reader }, err->text, sizeof err->text);
}

int cluster_state_name_former_members(struct cluster_state *s, const struct progress *p)
{
	SCOPED(paged_array_fini) struct paged_array networks = {};
	bool has_rest = false;
	for (uint32_t i = 0; i < p->undo.n; i++) {
		const struct change *old = &p->undo.items[i];
		has_rest |= old->key.kind == OBJECT_BLOCK_REST && old->is_delete;
		if (old->key.kind == OBJECT_NETWORK && !old->is_delete)
			TRY(paged_array_insert(&networks, networks.n, old->network));
	}
	if (!has_rest)
		return 0;
	SCOPED(network_map_fini) struct network_map former = {};
	TRY(network_map_fill(&former, &networks));
	const struct naming naming = { .state = s, .former = &former };
	for (uint32_t i = 0; i < s->events.n; i++) {
		struct cluster_event *e = &s->events.items[i];
		const struct event_object object = event_object_of_replicated(e, s->store.schema);
		if (!event_object_is_name(&object))
			name_members(&naming, e->object, sizeof e->object);
		name_members(&naming, e->cause, sizeof e->cause);
	}
	return 0;
}
